package empty

import (
	"context"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"
)

// steady has series with values between 1 and 3 at all times. It notes expressions that are evaluated over a range of
// time.
type steady struct {
	Data
	whole []string
}

func (d *steady) Evaluate(_ context.Context, expr string, w Window, _ int) ([]labels.Labels, []float64, error) {
	if w.End > w.Start {
		d.whole = append(d.whole, expr)
	}
	values := map[string][]float64{"max(load)": {2, 3, 2}, "min(load)": {2, 1, 2}, "count(load)": {5}}[expr]
	if values == nil {
		return nil, nil, nil
	}
	return []labels.Labels{labels.EmptyLabels()}, values, nil
}

func (*steady) Any(context.Context, int64, int64, []*labels.Matcher) (bool, error) { return false, nil }

func (*steady) LabelValues(context.Context, string, int64, int64, []*labels.Matcher) ([]string, error) {
	return nil, nil
}

// If a selector has no samples, the expressions around it are not evaluated.
func TestEmptySelectorIsReadOnce(t *testing.T) {
	const text = "sum(rate(gone[5m])) / sum(load) > 1"
	expr, err := parser.NewParser(parser.Options{}).ParseExpr(text)
	require.NoError(t, err)
	d := &steady{}
	reasons, err := Explain(t.Context(), d, text, expr, Window{Start: 0, End: 100, Step: 50}, 1)
	require.NoError(t, err)
	require.Equal(t, []string{"count(count_over_time(gone[5m]))"}, d.whole)
	require.Len(t, reasons, 1)
	require.Equal(t, NoMetric, reasons[0].Cause)
}

// Explaining an empty comparison takes no longer than the comparison itself.
func TestComparisonIsReadOnce(t *testing.T) {
	for _, c := range []struct {
		expr, text string
		whole      []string
	}{
		{"load > 3", "the highest is 3", []string{"max(load)"}},
		{"sum(load >= 4)", "the highest is 3", []string{"max(load)"}},
		{"0 > load", "the lowest is 1", []string{"min(load)"}},
		{"load == 7", "they lie between 1 and 3", []string{"max(load)", "min(load)"}},
		{"load == 0", "they lie between 1 and 3", []string{"max(load)", "min(load)"}},
		{"load == 2.5", "they lie between 1 and 3", []string{"max(load)", "min(load)", "count(load == 2.5)"}},
		{"load > 2", "", []string{"max(load)"}},
		{"load <= 1", "", []string{"min(load)"}},
	} {
		expr, err := parser.NewParser(parser.Options{}).ParseExpr(c.expr)
		require.NoError(t, err)
		d := &steady{}
		reasons, err := Explain(t.Context(), d, c.expr, expr, Window{Start: 0, End: 100, Step: 50}, 1)
		require.NoError(t, err)
		require.Equal(t, c.whole, d.whole, c.expr)
		if c.text == "" {
			require.Empty(t, reasons, c.expr)
			continue
		}
		require.Len(t, reasons, 1, c.expr)
		require.Equal(t, "No value of load meets the comparison in this time range: "+c.text+".", reasons[0].Text, c.expr)
	}
}

func TestSamplesOfExtendedRangesAreCounted(t *testing.T) {
	for _, text := range []string{"rate(gone[5m] anchored)", "increase(gone[5m] smoothed)"} {
		expr, err := parser.NewParser(parser.Options{}).ParseExpr(text)
		require.NoError(t, err)
		d := &steady{}
		reasons, err := Explain(t.Context(), d, text, expr, Window{Start: 0, End: 100, Step: 50}, 1)
		require.NoError(t, err)
		require.Equal(t, []string{"count(count_over_time(gone[5m]))"}, d.whole)
		require.Equal(t, NoMetric, reasons[0].Cause)
	}
}
