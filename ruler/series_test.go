package ruler_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestOnlyAlertsHaveAFixedLimit(t *testing.T) {
	const series = 100_001
	g, err := rules.Parse("", rules.Text{Name: "g", YAML: "{name: g, rules: [{record: r, expr: x}, {alert: A, expr: x}]}"}, rules.Options{})
	require.NoError(t, err)
	result, written, stale := sized(series, 1), 0, 0
	s := ruler.NewStandalone(g, labels.EmptyLabels(), ruler.Options{
		Queries: ruler.QueryFunc(func(context.Context, string, int64) (promql.Vector, error) { return result, nil }),
		Append: func(_ context.Context, samples []ruler.Sample) error {
			for _, s := range samples {
				if value.IsStaleNaN(s.Value) {
					stale++
				} else {
					written++
				}
			}
			return nil
		},
	})

	failed := s.Evaluate(t.Context(), 1000)
	require.Len(t, failed, 1)
	require.EqualError(t, failed[0], "rule A: exceeded the limit of 100000 series for an alerting rule with 100001 series")
	require.Equal(t, series, written)

	result = nil
	require.Empty(t, s.Evaluate(t.Context(), 2000))
	require.Equal(t, series, stale)
}

func TestRecordingRulesShareTheMemory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		f := newFleet(t, 1)
		f.edit = func(o *options) { o.MaxRecordedBytes = 15_000 } // Enough for one large result.
		f.answers["large"], f.answers["small"] = always(sized(10, 1000)), always(one(1))
		f.startAll()
		group := func(name, rule string) string {
			return fmt.Sprintf("- {name: %s, interval: 5s, rules: [{record: %s}]}\n", name, rule)
		}
		errorsWith := func(groups ...string) map[string]string {
			f.nodes[0].Apply(ruler.Settings{Files: []rules.Source{{Path: "rules.yml", Groups: f.texts(groups...)}}})
			time.Sleep(time.Minute)
			status, errs := f.nodes[0].Status(), map[string]string{}
			require.Len(t, status, len(groups))
			for _, g := range status {
				if err := g.Rules[0].Err; err != "" {
					errs[g.Name] = err
				}
			}
			return errs
		}
		a, b := group("a", "a, expr: large"), group("b", "b, expr: large")

		require.Empty(t, errorsWith(a))
		errs := errorsWith(a, b)
		require.Len(t, errs, 1, "the earlier rule keeps its memory")
		require.Regexp(t, "^not enough memory to record 10 series .* 15000 bytes, set by barograph.query.max_bytes$", errs["b"])

		require.Empty(t, errorsWith(group("a", "a, expr: small"), b), "a smaller result releases memory")
		require.Empty(t, errorsWith(group("b", "renamed, expr: large")), "so does a removed rule")
		require.Empty(t, errorsWith(a), "and a removed group")

		errs = errorsWith(group("a", "a, expr: large, labels: {added: "+strings.Repeat("x", 1000)+"}"))
		require.Contains(t, errs["a"], "not enough memory", "the labels of the rule count for each series")
	})
}
