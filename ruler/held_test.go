package ruler_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/assign"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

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
