package ruler_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/assign"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// solo returns a group with these rules, and the metrics of each write. Each expression finds one series, except for
// "none".
func solo(t *testing.T, refuse func([]ruler.Sample) error, lines ...string) (*ruler.Standalone, *[]string) {
	t.Helper()
	g, err := rules.Parse("", rules.Text{Name: "g", YAML: "name: g\nrules:\n" + strings.Join(lines, "\n")}, rules.Options{
		Parser: parser.NewParser(parser.Options{EnableExperimentalFunctions: true}), // For info().
	})
	require.NoError(t, err)
	writes := &[]string{}
	return ruler.NewStandalone(g, labels.EmptyLabels(), ruler.Options{
		RetryTimeout: time.Millisecond,
		Queries: ruler.QueryFunc(func(_ context.Context, expr string, _ int64) (promql.Vector, error) {
			if expr == "none" {
				return nil, nil
			}
			return one(1), nil
		}),
		Append: func(_ context.Context, samples []ruler.Sample) error {
			var names []string
			for _, s := range samples {
				names = append(names, s.Labels.Get("__name__"))
			}
			*writes = append(*writes, strings.Join(names, " "))
			return refuse(samples)
		},
	}), writes
}

func nothingRefused([]ruler.Sample) error { return nil }

// Results of rules are written together, before a rule reads them.
func TestRulesWriteTogether(t *testing.T) {
	for _, c := range []struct {
		rules []string
		want  string // the first write
	}{
		{[]string{"- {record: a, expr: x}", "- {record: b, expr: y}"}, "a b"},
		{[]string{"- {record: a, expr: x}", "- {record: b, expr: 'sum(rate(a[5m]))'}", "- {record: c, expr: y}"}, "a"},
		{[]string{"- {record: a, expr: x}", "- {record: b, expr: '{__name__=~\"a|c\"}'}"}, "a"},
		{[]string{"- {record: a, expr: x}", "- {record: b, expr: '{__name__=~\"b|c\"}'}"}, "a b"},
		{[]string{"- {record: a, expr: x}", "- {record: b, expr: '{job=\"x\"}'}"}, "a"},
		{[]string{"- {record: a, expr: none}", "- {record: b, expr: a}"}, "b"},
		{[]string{"- {alert: A, expr: x}", "- {record: b, expr: ALERTS}"}, "ALERTS ALERTS_FOR_STATE"},
		{[]string{"- {alert: A, expr: x}", "- {alert: B, expr: y}"}, "ALERTS ALERTS_FOR_STATE ALERTS ALERTS_FOR_STATE"},
		{[]string{"- {record: a, expr: x}", "- {alert: A, expr: y, annotations: {s: '{{ query \"a\" }}'}}"}, "a"},
		{[]string{"- {record: target_info, expr: x}", "- {record: b, expr: info(y)}"}, "target_info"},
	} {
		s, writes := solo(t, nothingRefused, c.rules...)
		require.Empty(t, s.Evaluate(t.Context(), 1000), c.rules)
		require.Equal(t, c.want, (*writes)[0], "%v: %v", c.rules, *writes)
	}
}

// If the samples of one rule are rejected, those of the others are written, and its alerts still exist.
func TestRefusedSamplesAreOneRules(t *testing.T) {
	refused := errors.New("refused")
	s, writes := solo(t, func(samples []ruler.Sample) error {
		for _, one := range samples {
			if one.Labels.Get("alertname") == "B" || one.Labels.Get("__name__") == "b" {
				return refused
			}
		}
		return nil
	}, "- {record: a, expr: x}", "- {record: b, expr: x}", "- {alert: A, expr: x}", "- {alert: B, expr: x}")
	failed := s.Evaluate(t.Context(), 1000)
	require.Len(t, failed, 2)
	require.Equal(t, "rule b: refused", failed[0].Error())
	require.Equal(t, "rule B: refused", failed[1].Error())
	require.Len(t, s.Alerts(s.Group().Rules[2].ID), 1)
	require.Len(t, s.Alerts(s.Group().Rules[3].ID), 1)
	require.Equal(t, "a b ALERTS ALERTS_FOR_STATE ALERTS ALERTS_FOR_STATE; a; b; ALERTS ALERTS_FOR_STATE; ALERTS ALERTS_FOR_STATE",
		strings.Join(*writes, "; "))
}

// With many rules and series, not all samples wait until the end.
func TestWaitingSamplesAreBounded(t *testing.T) {
	lines := make([]string, 30)
	for i := range lines {
		lines[i] = fmt.Sprintf("- {record: r%d, expr: x}", i)
	}
	g, err := rules.Parse("", rules.Text{Name: "g", YAML: "name: g\nrules:\n" + strings.Join(lines, "\n")}, rules.Options{})
	require.NoError(t, err)
	many := make(promql.Vector, 1000)
	for i := range many {
		many[i].Metric = labels.FromStrings("i", fmt.Sprint(i))
	}
	var writes []int
	s := ruler.NewStandalone(g, labels.EmptyLabels(), ruler.Options{
		Queries: ruler.QueryFunc(func(context.Context, string, int64) (promql.Vector, error) { return many, nil }),
		Append: func(_ context.Context, samples []ruler.Sample) error {
			writes = append(writes, len(samples))
			return nil
		},
	})
	require.Empty(t, s.Evaluate(t.Context(), 1000))
	require.Equal(t, []int{6000, 6000, 6000, 6000, 6000}, writes)
}

// If an annotation's query fails temporarily, the alert exists without it. If a label's query fails, the rule's alerts stay
// as they were.
func TestTemplatesThatLackAnAnswer(t *testing.T) {
	missing := false
	g, err := rules.Parse("", rules.Text{Name: "g", YAML: `
name: g
rules:
- {alert: A, expr: x, annotations: {owner: '{{ query "owner" | first | label "instance" }}'}}
- {alert: B, expr: x, labels: {owner: '{{ query "owner" | first | label "instance" }}'}}
`}, rules.Options{})
	require.NoError(t, err)
	s := ruler.NewStandalone(g, labels.EmptyLabels(), ruler.Options{
		RetryTimeout: time.Millisecond,
		Queries: ruler.QueryFunc(func(_ context.Context, expr string, _ int64) (promql.Vector, error) {
			if expr == "owner" && missing {
				return nil, &ruler.TemporaryError{Err: errors.New("shards are missing")}
			}
			return one(1), nil
		}),
		Append: func(context.Context, []ruler.Sample) error { return nil },
	})
	require.Empty(t, s.Evaluate(t.Context(), 1000))
	before := s.Alerts(g.Rules[1].ID)
	require.Equal(t, "a", before[0].Labels.Get("owner"))
	missing = true
	failed := s.Evaluate(t.Context(), 2000)
	require.Len(t, failed, 2)
	require.Equal(t, "rule A: shards are missing", failed[0].Error())
	require.Equal(t, "rule B: shards are missing", failed[1].Error())
	require.Contains(t, s.Alerts(g.Rules[0].ID)[0].Annotations.Get("owner"), "shards are missing")
	after := s.Alerts(g.Rules[1].ID)
	require.Len(t, after, 1)
	require.Equal(t, before[0].Labels, after[0].Labels)
	require.Zero(t, after[0].ResolvedAt)
}

// room is an account with so many bytes left.
type room int64

func (r *room) Take(n int64) error {
	if n > int64(*r) {
		return errors.New("the account is full")
	}
	*r -= room(n)
	return nil
}

func (r *room) Give(n int64) { *r += room(n) }

// The alerting rules of a group share one account. A rule that does not fit fails alone, and alerts fire without their annotations.
func TestEvaluationHasOneAccount(t *testing.T) {
	g, err := rules.Parse("", rules.Text{Name: "g", YAML: strings.ReplaceAll(`
name: g
rules:
- {alert: Fits, expr: x, labels: {a: LONG}}
- {alert: Labels, expr: x, labels: {a: LONG}}
- {alert: Annotations, expr: x, annotations: {a: LONG, b: LONG}}
- {alert: Small, expr: x, annotations: {a: b}}`, "LONG", strings.Repeat("x", 60_000))}, rules.Options{})
	require.NoError(t, err)
	const size = 400_000
	left := room(size)
	s := ruler.NewStandalone(g, labels.EmptyLabels(), ruler.Options{
		Queries: ruler.QueryFunc(func(context.Context, string, int64) (promql.Vector, error) { return one(1), nil }),
		Append:  func(context.Context, []ruler.Sample) error { return nil },
		Limits:  limits{alerts: &left},
	})
	var failed []string
	for _, e := range s.Evaluate(t.Context(), 1000) {
		require.ErrorContains(t, e, "the account is full")
		failed = append(failed, e.Rule.Name)
	}
	require.Equal(t, []string{"Labels", "Annotations"}, failed)
	for i, alerts := range []int{1, 0, 1, 1} {
		require.Len(t, s.Alerts(g.Rules[i].ID), alerts, g.Rules[i].Name)
	}
	require.EqualValues(t, size, left)
}

// exprLimit is an account for uploads that rejects the expression "costly".
type exprLimit struct{}

func (exprLimit) Take(int64) error { return nil }

func (exprLimit) CheckExpr(expr string) error {
	if expr == "costly" {
		return errors.New("too complex")
	}
	return nil
}

func TestMirroredGroupsHaveTheLimitsOfQueries(t *testing.T) {
	state := ledger.New()
	o := options{
		Self: "n1", Ledger: state, Members: func() []assign.Member { return nil }, Notify: func([]ruler.Notice) {},
		Propose: func(_ context.Context, command []byte) ([]byte, error) { return state.Apply(command), nil },
		Query:   func(context.Context, string, int64) (promql.Vector, error) { return nil, nil },
		Append:  func(context.Context, []ruler.Sample) error { return nil },
		Limits:  limits{uploads: exprLimit{}},
	}
	r, err := ruler.New(o.build(), ruler.Settings{})
	require.NoError(t, err)
	var all []ledger.Source
	for _, name := range []string{"costly", "cheap"} {
		all = append(all, ledger.Source{Namespace: "n", Name: name, YAML: "{name: " + name + ", rules: [{record: a, expr: " + name + "}]}"})
	}
	require.ErrorContains(t, r.MirrorGroups(t.Context(), all, true), "too complex")
	require.Len(t, r.Managed(""), 1)
	require.Equal(t, "cheap", r.Managed("")[0].Key.Name)
}
