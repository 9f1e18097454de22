package rules_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/rules"
)

const file = `
groups:
- name: first
  interval: 15s
  query_offset: 5s
  limit: 7
  labels: {team: a, severity: low}
  rules:
  - record: job:up:sum
    expr: sum by (job) (up)
  - alert: Down
    expr: up == 0
    for: 5m
    keep_firing_for: 10m
    labels: {severity: page}
    annotations: {summary: "{{ $labels.instance }} is down"}
  - alert: Down
    expr: up == 0 and on () vector(1)
    labels: {severity: page}
- name: second
  rules: []
`

func parse(t *testing.T, text string, o rules.Options) []*rules.Group {
	texts, err := rules.File([]byte(text), o)
	require.NoError(t, err)
	var groups []*rules.Group
	for _, text := range texts {
		g, err := rules.Parse("ns", text, o)
		require.NoError(t, err)
		groups = append(groups, g)
	}
	return groups
}

func TestFile(t *testing.T) {
	groups := parse(t, file, rules.Options{Interval: 30 * time.Second, QueryOffset: time.Second})
	require.Len(t, groups, 2)
	g := groups[0]
	require.Equal(t, "ns;first", g.Key.String())
	require.Equal(t, []any{15 * time.Second, 5 * time.Second, 7}, []any{g.Interval, g.QueryOffset, g.Limit})
	require.Equal(t, []rules.Kind{rules.Recording, rules.Alerting, rules.Alerting}, []rules.Kind{g.Rules[0].Kind, g.Rules[1].Kind, g.Rules[2].Kind})
	require.Equal(t, labels.FromStrings("severity", "low", "team", "a"), g.Rules[0].Labels)
	require.Equal(t, labels.FromStrings("severity", "page", "team", "a"), g.Rules[1].Labels)
	require.Equal(t, []time.Duration{5 * time.Minute, 10 * time.Minute}, []time.Duration{g.Rules[1].For, g.Rules[1].KeepFiringFor})
	require.Equal(t, "{{ $labels.instance }} is down", g.Rules[1].Annotations.Get("summary"))
	require.NotEqual(t, g.Rules[1].ID, g.Rules[2].ID, "two equal rules have different IDs")
	require.Equal(t, []any{30 * time.Second, time.Second}, []any{groups[1].Interval, groups[1].QueryOffset})
}

// A rule keeps its ID as long as its kind, name and labels stay the same.
func TestIDs(t *testing.T) {
	before := parse(t, file, rules.Options{})[0].Rules
	after := parse(t, strings.NewReplacer("for: 5m", "for: 6m", "expr: up == 0\n", "expr: up != 1\n").Replace(file), rules.Options{})[0].Rules
	for i := range before {
		require.Equal(t, before[i].ID, after[i].ID)
	}
	other := parse(t, strings.Replace(file, "severity: page", "severity: mail", 1), rules.Options{})[0].Rules
	require.NotEqual(t, before[1].ID, other[1].ID)
}

func TestTimestamps(t *testing.T) {
	g := parse(t, file, rules.Options{})[0]
	const step = 15_000
	first := g.At(1_700_000_000_000)
	for at := first; at < first+3*step; at += 997 {
		last := g.At(at)
		require.Zero(t, (last-first)%step)
		require.LessOrEqual(t, last, at)
		require.Greater(t, last+step, at)
		require.Equal(t, last+step, g.Next(at))
	}
	require.Equal(t, first, g.At(first))
	require.LessOrEqual(t, g.At(-3), int64(-3))
	require.Greater(t, g.Next(-3), int64(-3))
	other := parse(t, strings.Replace(file, "name: first", "name: third", 1), rules.Options{})[0]
	require.NotEqual(t, first%step, other.At(first)%step, "groups are spread over the interval")
}

// Empty entries are ignored, and do not shift the lines in the errors of the others.
func TestEmptyEntries(t *testing.T) {
	const text = "groups:\n-\n- name: a\n  rules:\n  -\n  - {record: b, expr: up}\n"
	groups := parse(t, text, rules.Options{})
	require.Len(t, groups, 1)
	require.Len(t, groups[0].Rules, 1)
	require.Equal(t, "b", groups[0].Rules[0].Name)

	_, err := rules.File([]byte(strings.Replace(text, "expr: up", "expr: sum(", 1)), rules.Options{})
	require.Regexp(t, `^6:\d+: group "a", rule 1, "b": could not parse expression`, err)
}

func TestBadFiles(t *testing.T) {
	long := strings.Repeat("x", 100)
	for name, c := range map[string]struct{ text, err string }{
		"no YAML":              {"groups: [", "1: `groups: [`: a bracket that is opened here is not closed"},
		"an unknown key":       {"groups:\n- name: a\n  foo: 1\n  rules: []", "foo"},
		"an expression":        {"groups:\n- name: a\n  rules:\n  - record: b\n    expr: sum(", "5:11"},
		"in a block":           {"groups:\n- name: a\n  rules:\n  - record: b\n    expr: |\n      up +\n      sum(", `7: group "a", rule 1, "b": could not parse expression`},
		"no expression":        {"groups:\n- name: a\n  rules:\n  - alert: b\n    for: 5m", `4:5: group "a", rule 1, "b": field 'expr' must be set`},
		"neither":              {"groups:\n- name: a\n  rules:\n  - expr: up", "4:5: group \"a\", rule 1, \"\": one of 'record' or 'alert' must be set"},
		"for without a unit":   {"groups:\n- name: a\n  rules:\n  - alert: b\n    expr: up\n    for: 5", `6: "5" is not a duration: a unit is missing (like 15s, 5m or 30d)`},
		"no name":              {"groups:\n- rules: []", "2:3: the group has no name"},
		"in a second document": {"groups: []\n---\ngroups:\n- name: a\n  foo: 1", `5: unknown key "foo" in groups`},
		"both":                 {"groups:\n- name: a\n  rules:\n  - {record: b, alert: c, expr: up}", "only one"},
		"for when recording":   {"groups:\n- name: a\n  rules:\n  - {record: b, expr: up, for: 1m}", "'for'"},
		"a name twice":         {"groups:\n- {name: a, rules: []}\n- {name: a, rules: []}", `3:3: groupname: "a" is repeated in the same file, first in line 2`},
		"a template":           {"groups:\n- name: a\n  rules:\n  - {alert: b, expr: up, annotations: {c: '{{ nosuch }}'}}", `4:40: group "a", rule 1, "b": annotation "c": `},
		"a limit":              {"groups:\n- {name: a, limit: -1, rules: []}", "limit -1 is negative"},
		"too many groups":      {"groups:\n- {name: a, rules: []}\n- {name: b, rules: []}\n- {name: c, rules: []}", "3 groups"},
		"too many rules":       {"groups:\n- name: a\n  rules:\n  - {record: b, expr: up}\n  - {record: c, expr: up}\n  - {record: d, expr: up}", "3 rules"},
		"too long a template":  {"groups:\n- name: a\n  rules:\n  - {alert: b, expr: up, annotations: {c: " + long + "}}", "100 bytes"},
		"too long":             {"groups:\n- {name: a, rules: []}\n# " + strings.Repeat(long, 20), "bytes; the limit is 1000"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := rules.File([]byte(c.text), rules.Options{MaxGroups: 2, MaxRules: 2, MaxTemplate: 50, MaxBytes: 1000})
			require.ErrorContains(t, err, c.err)
			require.Equal(t, 1, strings.Count(err.Error(), c.err), "the error appears once")
		})
	}
}

// Joined templates make files of many documents, some of them empty.
func TestAllDocumentsOfAFile(t *testing.T) {
	groups := parse(t, "---\n# Source: a\n---\ngroups: [{name: a, rules: [{record: x, expr: up}]}]\n---\ngroups: [{name: b, rules: [{alert: Down, expr: up == 0}]}]\n---\n", rules.Options{})
	require.Len(t, groups, 2)
	require.Equal(t, "Down", groups[1].Rules[0].Name)
	_, err := rules.File([]byte("groups: [{name: a, rules: []}]\n---\ngroups: [{name: a, rules: []}]"), rules.Options{})
	require.ErrorContains(t, err, `3:10: groupname: "a" is repeated`)
}

func TestSingle(t *testing.T) {
	text, err := rules.Single([]byte("name: a\ninterval: 1m\nrules:\n- record: b\n  expr: up\n"), rules.Options{})
	require.NoError(t, err)
	require.Equal(t, "a", text.Name)
	g, err := rules.Parse("team", text, rules.Options{})
	require.NoError(t, err)
	require.Equal(t, time.Minute, g.Interval)
	for bad, want := range map[string]string{
		"": "the text is empty; it must have a rule group", "rules: []": "1:1: the group has no name",
		"name: a\nrules:\n  - record: x\n    expr: sum(": "4:11: group \"a\", rule 1, \"x\": could not parse expression",
		"name: a\nrules: [{record: b}]":                  "2:9: group \"a\", rule 1, \"b\": field 'expr' must be set",
		"name: a\nfoo: 1":                                `2: unknown key "foo"`,
		"name: a\n---\nname: b":                          "3: a second YAML document begins here",
		strings.Repeat("#", 5<<20):                       "bytes; the limit",
	} {
		_, err := rules.Single([]byte(bad), rules.Options{})
		require.ErrorContains(t, err, want)
	}
}

func TestLoad(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
		return path
	}
	a, b := write("a.yml", file), write("b.yml", "groups: []")
	got, err := rules.Load(local(filepath.Join(dir, "*.yml"), a), rules.Options{})
	require.NoError(t, err)
	require.Len(t, got, 2)
	require.Equal(t, []string{a, b}, []string{got[0].Path, got[1].Path})
	require.Len(t, got[0].Groups, 2)

	later := filepath.Join(dir, "later")
	require.Equal(t, []string{later}, rules.Missing([]string{a, later, filepath.Join(dir, "*.yaml")}))

	write("c.yml", "groups: [")
	_, err = rules.Load(local(filepath.Join(dir, "*.yml")), rules.Options{})
	require.ErrorContains(t, err, "c.yml:1: `groups: [`")
	_, err = rules.Load(local("["+dir), rules.Options{})
	require.ErrorContains(t, err, "syntax error in pattern")
}

func FuzzFile(f *testing.F) {
	f.Add(file)
	f.Add("groups:\n- {name: a, rules: [{alert: b, expr: up, for: 1m}]}")
	f.Fuzz(func(t *testing.T, text string) {
		texts, err := rules.File([]byte(text), rules.Options{})
		if err != nil {
			return
		}
		for _, text := range texts {
			g, err := rules.Parse("ns", text, rules.Options{})
			require.NoError(t, err)
			require.Greater(t, g.Next(0), int64(0))
		}
	})
}

func local(patterns ...string) []rules.List {
	return []rules.List{{Key: "rule_files", Patterns: patterns}}
}

func TestTextsThatBeginWithWhiteSpace(t *testing.T) {
	texts, err := rules.File([]byte(`
groups:
- name: g
  interval: 15s
  rules:
  - alert: A
    expr: |

      vector(1)
    labels: {code: "404", none: "null"}
    annotations: {tabbed: "\tx\ny", indented: "  x\ny"}
`), rules.Options{})
	require.NoError(t, err)

	g, err := rules.Parse("file", texts[0], rules.Options{})
	require.NoError(t, err)
	require.Equal(t, 15*time.Second, g.Interval)
	require.Equal(t, "vector(1)", g.Rules[0].Expr.String())
	require.Equal(t, labels.FromStrings("code", "404", "none", "null"), g.Rules[0].Labels)
	require.Equal(t, labels.FromStrings("tabbed", "\tx\ny", "indented", "  x\ny"), g.Rules[0].Annotations)
}
