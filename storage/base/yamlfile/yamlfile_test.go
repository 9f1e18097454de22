package yamlfile_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
	"golang.org/x/text/encoding/unicode"

	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// rule returns a file with this text as its seventh line.
func rule(seventh string) string {
	return "groups:\n  - name: a\n    rules:\n      - alert: Down\n        expr: up == 0\n        annotations:\n" +
		seventh + "\n          more: x\n          and: y\n"
}

func TestParseNamesLineAndCause(t *testing.T) {
	for _, c := range []struct {
		name, text string
		line       int
		why        string
	}{
		{"template", rule("          a: {{ $labels.x }} is down"), 7, "begins with {{ needs quotes"},
		{"quotes in quotes", rule(`          a: "it is "down""`), 7, "text after the closing quote"},
		{"quote ends early", rule("          a: 'it's down'"), 7, "or write '' for"},
		{"colon", rule("          a: Host: down"), 7, "with a colon and a space in it needs quotes"},
		{"no space", rule("          a:down"), 7, "a space is missing after the colon"},
		{"no-break space", rule("          a:\u00a0down"), 7, "no-break space (U+00A0)"},
		{"zero-width space", rule("          a:\u200bdown"), 7, "can't be seen (U+200B)"},
		{"tab", rule("\t\ta: b"), 7, "by a tab"},
		{"too few spaces", rule("         a: b\n          c: d"), 8, "is indented by 10, and the one above, which has a value already, by 9"},
		{"between two blocks", rule("          a: b\n         c: d"), 8, "is indented by 9, and those above that it may belong to by 8 or 10"},
		{"a quote that stays open", rule(`          a: "down`), 7, "a quote that is opened here is not closed"},
		{"and ends at another", rule("          a: \"down\n          b: \"x\""), 7, "opened here ends in line 8 only"},
		{"far away", rule(`          a: "down`) + strings.Repeat("# it's\n", 500) + "  - name: \"b\"\n", 7, "opened here ends in line 510 only"},
		{"a list beside a list", "a:\n  - b: c\n    d: e\n    - b: c\n", 4, "this entry of a list is indented by 4, and those above by 2"},
		{"an open bracket", rule("          a: [b"), 7, "a bracket that is opened here is not closed"},
		{"a bracket of a line above", "a: {b: 15s\nc: d\ne: f\n", 1, "a bracket that is opened here is not closed"},
		{"a bracket over several lines", "a: b\nc: [\n  \"x:1\",\n  \"y:1\"\nd: e\n", 2, "a bracket that is opened here is not closed"},
		{"quote ends early between braces", rule("          a: {b: 'it's down'}"), 7, "or write '' for"},
		{"quotes in quotes between brackets", rule(`          a: ["it is "down""]`), 7, "text after the closing quote"},
		{"pattern in a list", "rule_files: [*.yml]\nb: c\n", 1, "begins with * or & needs quotes"},
		{"an alias that is none between braces", rule("          a: {severity: *page}"), 7, "begins with * or & needs quotes"},
		{"regular expression", rule(`          regex: "\d+"`), 7, "put the value in single quotes"},
		{"no colon between keys", "a: b\nglobal\nc: d\n", 2, "a colon is missing"},
		{"no colon", "global\n  a: b\n", 1, "a colon is missing"},
		{"at sign", rule("          a: @team"), 7, "begins with @ needs quotes"},
		{"backquote", rule("          a: `team`"), 7, "begins with ` needs quotes"},
		{"percent", rule("          a: %d"), 7, "begins with % needs quotes"},
		{"an alias that is none", rule("          a: *all"), 7, "begins with * needs quotes"},
		{"greater", rule("          a: > 5 hosts"), 7, "begins with > needs quotes"},
		{"selector", strings.Replace(rule("          a: b"), "up == 0", `{job="x"} == 0`, 1), 5, "begins with { needs quotes"},
		{"fence", "```yaml\ngroups: []\n```\n", 1, "Markdown"},
		{"fence at the end", "groups: []\n```\n", 2, "Markdown"},
		{"Windows-1252", "a: b\nc: Z\xfcrich\n", 2, "`c: Zürich`: the byte 0xFC is not UTF-8"},
		{"control character", "a: b\r\nc: \x01\r\n", 2, "control character U+0001"},
		{"a comment between", "a:down\n# a comment\n\nb: c\n", 1, "a space is missing"},
		{"carriage returns", strings.ReplaceAll(rule("          a: {{ b }} c"), "\n", "\r"), 7, "begins with {{"},
		{"Windows' line ends", strings.ReplaceAll(rule("          a: {{ b }} c"), "\n", "\r\n"), 7, "begins with {{"},
		{"a long file", strings.Repeat("- {a: b}\n", 300) + "- {{ x }} y\n" + strings.Repeat("- {a: b}\n", 300), 301, "begins with {{"},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, err := yamlfile.Parse([]byte(c.text))
			var at *yamlfile.Error
			require.ErrorAs(t, err, &at)
			require.Equal(t, c.line, at.Line, err)
			require.Contains(t, at.Text, c.why)
		})
	}
}

// Errors are logged, so they must not quote secrets.
func TestErrorsKeepSecrets(t *testing.T) {
	for _, text := range []string{
		"a: b\nbasic_auth:\n  password: @hunter2\n",
		"a: b\nhttp_headers:\n  X-Auth:\n    values:\n      - @hunter2\n",
		"url: https://me:hunter2@example.org: x\n",
		"basic_auth_users:\n  me: hunter2: x\n",
		"a: {authorization: {credentials: @hunter2}}\n",
	} {
		_, err := yamlfile.Parse([]byte(text))
		require.Error(t, err)
		require.NotContains(t, err.Error(), "hunter2")
	}
	f, err := yamlfile.Parse([]byte("password: hunter2"))
	require.NoError(t, err)
	err = f.Decode(f.Documents[0], &struct{ Password int }{})
	require.EqualError(t, err, "1: a whole number belongs here")
}

func TestDocuments(t *testing.T) {
	for text, n := range map[string]int{
		"": 0, "# nothing\n": 0, "---\n": 0, "a: 1\n---\n": 1, "---\n# Source: x\n---\na: 1\n...\n": 1, "a: 1\n---\na: 2\n": 2, "null\n---\n~\n": 0,
	} {
		f, err := yamlfile.Parse([]byte(text))
		require.NoError(t, err, text)
		require.Len(t, f.Documents, n, text)
		_, err = f.Single()
		require.Equal(t, n > 1, err != nil, text)
	}
	f, err := yamlfile.Parse([]byte("a: 1\n---\nb: 2\n"))
	require.NoError(t, err)
	_, err = f.Single()
	require.ErrorContains(t, err, "3: a second YAML document begins here")

	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("a: ü\n")
	require.NoError(t, err)
	for _, text := range []string{"\ufeffa: ü\n", utf16} {
		f, err := yamlfile.Parse([]byte(text))
		require.NoError(t, err)
		require.Equal(t, "ü", f.Documents[0].Content[1].Value)
	}
}

type sample struct {
	Name  string            `yaml:"name"`
	Wait  model.Duration    `yaml:"wait"`
	Count int               `yaml:"count"`
	On    *bool             `yaml:"on"`
	More  []sample          `yaml:"more"`
	Texts map[string]string `yaml:"texts"`
}

func TestDecode(t *testing.T) {
	for text, want := range map[string]string{
		"name: a\nwait: 5m\ncount: 3\non: yes\nmore: [{name: b}]\ntexts: {a: b}": "",
		"base: &b {count: 3}":                               `1: unknown key "base"`,
		"more:\n- &b {count: 3}\n- <<: *b\n  name: x\n- *b": "",
		"more:\n- &b {cuont: 3}\n- <<: *b\n- *b":            `2: unknown key "cuont" in more`,
		"name: a\nname: b":                                  `2: key "name" is given twice, first in line 1`,
		"wait: 5\ncount: many\nmore:\n- wait: 30days":       "1: \"5\" is not a duration: a unit is missing (like 15s, 5m or 30d)\n2: \"many\" is not a whole number\n4: \"30days\" is not a duration: write 30d",
		"on: perhaps":                                       `1: "perhaps" is not true or false`,
		`count: "3"`:                                        `1: expected a whole number; remove the quotes around 3`,
		"more: a":                                           `1: "a" is not a list`,
		"more:\n- name:a":                                   "2: `- name:a`: a space is missing after the colon",
		"texts:\n  a: {{ $value }}":                         "2: `a: {{ $value }}`: a value that begins with { or [ needs quotes around it",
		"texts:\n  a:\n    b: c":                            "3: text belongs here, not a mapping (key: value)",
		"- a":                                               "1: a mapping (key: value) belongs here, not a list",
		"more: &m\n- name: a\n  more: *m":                   `1: anchor 'm' value contains itself`,
	} {
		f, err := yamlfile.Parse([]byte(text))
		require.NoError(t, err, text)
		err = f.Decode(f.Documents[0], &sample{})
		if want == "" {
			require.NoError(t, err, text)
			continue
		}
		require.EqualError(t, err, want, text)
	}
}

func TestPaths(t *testing.T) {
	err := yamlfile.In("a.yml", errors.Join(&yamlfile.Error{Line: 3, Column: 4, Text: "x"}, &yamlfile.Error{Text: "3 groups"}, errors.New("y"), errors.New("a.yml: z")))
	require.EqualError(t, err, "a.yml:3:4: x\na.yml: 3 groups\na.yml: y\na.yml: z")
	require.Len(t, yamlfile.List(err), 4)
	require.NoError(t, yamlfile.In("a.yml", nil))

	var doc yaml.Node
	require.NoError(t, yaml.Unmarshal([]byte("a:\n  b:\n    c: 1\n"), &doc))
	root := doc.Content[0]
	require.Equal(t, 3, yamlfile.Find(root, "a", "b", "c").Line)
	require.Equal(t, 2, yamlfile.Find(root, "a", "b", "d").Line)
	require.Equal(t, 3, yamlfile.Find(root, "a", "b", "c", "d").Line)
	require.Nil(t, yamlfile.Find(root, "b"))
	require.Nil(t, yamlfile.Find(nil, "b"))
}

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]string{
		"1M": "m is a minute, and a month is 30d", "1M2d": "a month is 30d", "1 month": "a month is 30d", "5Min": "write 5m",
		"30days": "write 30d", "5 m": "write 5m", "1.5m": "write 1m30s", "5min": "write 5m", "1h 30m": "write 1h30m",
		"2 Hours, 5 minutes": "write 2h5m", "1 week": "write 1w",
		"5": "a unit is missing", "300y": "too long: the maximum is 292y", "99999999999999y": "too long", "1e30y": "(like",
		"-5m": "(like", "": "a duration is missing", "0.0001s": "(like", "a": "(like",
	} {
		_, err := yamlfile.ParseDuration(text)
		require.ErrorContains(t, err, want, text)
	}
	d, err := yamlfile.ParseDuration("1h30m")
	require.NoError(t, err)
	require.Equal(t, 90*time.Minute, d)
}

func FuzzParse(f *testing.F) {
	f.Add(rule("          a: {{ b }} c"))
	f.Add(rule("\t\"a\": 'b' c"))
	f.Add("a: &a [*a]\nb: {<<: *a}\n---\n- !x {a: b}\r\n\u2028x: \x85")
	f.Fuzz(func(t *testing.T, text string) {
		file, err := yamlfile.Parse([]byte(text))
		if err == nil {
			for _, doc := range file.Documents {
				_ = file.Decode(doc, &sample{})
			}
			return
		}
		var at *yamlfile.Error
		require.ErrorAs(t, err, &at)
		require.Positive(t, at.Line)
		require.NotEmpty(t, at.Text)
	})
}

func TestErrorsAreLimited(t *testing.T) {
	f, err := yamlfile.Parse([]byte("[" + strings.Repeat("x, ", 1000) + "]"))
	require.NoError(t, err)
	errs := yamlfile.List(f.Decode(f.Documents[0], new([]int)))
	require.NotEmpty(t, errs)
	require.LessOrEqual(t, len(errs), 100)
}
