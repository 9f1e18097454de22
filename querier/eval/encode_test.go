package eval

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

// aggregationOf returns the largest divisible part of a text.
func aggregationOf(t testing.TB, text string, mode Mode) *Expr {
	t.Helper()
	expr, err := parser.NewParser(parser.Options{EnableExperimentalFunctions: true}).ParseExpr(text)
	require.NoError(t, err, text)
	expr, err = promql.PreprocessExpr(expr, time.UnixMilli(0), time.UnixMilli(60_000), 15*time.Second)
	require.NoError(t, err)
	var found *Expr
	require.NoError(t, Rewrite(&expr, mode, func(x *Expr, at parser.Expr, _ Nesting) (parser.Expr, error) {
		if !x.Divisible() {
			return nil, nil
		}
		found = x
		return at, nil
	}))
	require.NotNil(t, found, text)
	return found
}

// sent has expressions of every kind.
var sent = []string{
	`sum by (job, "a b") (rate(m{a!="x"}[5m]))`,
	"topk without (a) (2 + time() % 3, -m offset 1m30s)",
	"quantile(0.9, predict_linear(m[1h] offset -5m, 4 * 3600) > bool 1)",
	"count(m @ end())",
	"avg(clamp_max(abs(timestamp(m)), 1e300))",
	"stddev(8 != (double_exponential_smoothing(m[1h], 0.5, 0.1)))",
	"histogram_count(sum(m))",
	`sum(rate(m{a="x"}[5m]) / ignoring (a) rate(m{a="x"}[5m] offset 1w))`,
	"(m > bool m offset 5m) ^ ignoring () group_right (a, b) max_over_time(rate(m[1m])[5m:] offset 1m)",
	"min_over_time((m - m)[1h:30s])",
	`count_values by (a) ("b", m)`,
}

// setsOf returns the matchers of all selectors.
func setsOf(x *Expr) [][]*labels.Matcher {
	var sets [][]*labels.Matcher
	for _, s := range x.Selections(Params{Grid: Grid{Start: 5_000_000, Step: 1000, Steps: 3}}) {
		sets = append(sets, s.Matchers)
	}
	return sets
}

func TestGoldenExpressions(t *testing.T) {
	requireGoldenExpressions(t, "testdata/v1/expressions.bin", sent)
	requireGoldenExpressions(t, "testdata/v1/extended-ranges.bin", []string{"sum(delta(m[5m] anchored))", "rate(m[1h] smoothed offset 1m)"})
}

func requireGoldenExpressions(t *testing.T, fixture string, texts []string) {
	var all []byte
	for i, text := range texts {
		mode := Mode{StartTimes: i%2 == 0, DelayedNames: i == 0, SubqueryStep: time.Minute}
		x := aggregationOf(t, text, mode)
		b, ok := x.Append(nil)
		require.True(t, ok)
		all = append(all, b...)
		sets := setsOf(x)
		got, err := Decode(b, sets)
		require.NoError(t, err, text)
		mode.SubqueryStep = 0 // Each subquery has its own.
		require.Equal(t, mode, got.mode)
		if s, ok := x.operator.(*scan); ok {
			require.Equal(t, s.selector.SkipHistogramBuckets, got.operator.(*scan).selector.SkipHistogramBuckets)
		}
		p := Params{Grid: Grid{Start: 5_000_000, Step: 1000, Steps: 3}, Lookback: 300_000}
		require.Equal(t, x.Selections(p), got.Selections(p), text)
		again, ok := got.Append(nil)
		require.True(t, ok)
		require.Equal(t, b, again)
		for n := range b {
			_, err := Decode(b[:n], sets)
			require.Error(t, err, "%s, %d bytes", text, n)
		}
		_, err = Decode(append(b, 0), sets)
		require.ErrorIs(t, err, ErrCorrupt)
	}
	require.Equal(t, golden.Fixture(t, fixture, all), all)
}

// TestUnknownExpressions leaves unknown expressions to the node that asks. Those that no version sends are corrupt.
func TestUnknownExpressions(t *testing.T) {
	x := aggregationOf(t, "sum(rate(m[5m]))", Mode{})
	b, _ := x.Append(nil)
	for old, changed := range map[string]string{"rate": "ratf", "\x03sum": "\x03som", "\x01\x00\x07": "\x02\x00\x07"} {
		_, err := Decode([]byte(strings.Replace(string(b), old, changed, 1)), setsOf(x))
		require.ErrorIs(t, err, ErrFallback, changed)
	}
	for old, changed := range map[string]string{
		"rate\x01": "rate\x02", "rate\x01\x06": "rate\x01\x05", "\x04rate": "\x03abs", "\x03sum\x00": "\x04topk\x00", "\x01\x00\x07": "\x01\x09\x07",
	} {
		_, err := Decode([]byte(strings.Replace(string(b), old, changed, 1)), setsOf(x))
		require.ErrorIs(t, err, ErrCorrupt, changed)
	}
	deep := "sum(" + strings.Repeat("-", maxExprDepth) + "m)"
	_, ok := aggregationOf(t, deep, Mode{}).Append(nil)
	require.False(t, ok)
	require.Error(t, Grid{Start: 0, Step: 1 << 40, Steps: 1 << 20}.Validate())
	require.Error(t, Grid{}.Validate())
	_, ok = aggregationOf(t, "quantile(0.5, m)", Mode{}).Request(Params{Grid: Grid{Step: 1, Steps: few + 1}})
	require.False(t, ok, "the part would be larger than the series")
	_, ok = aggregationOf(t, "topk(NaN, m)", Mode{}).Request(Params{Grid: Grid{Step: 1, Steps: 1}})
	require.False(t, ok, "promql returns the right error")
}

func TestPartsWithTwins(t *testing.T) {
	part := func(dropped string, differ bool) *Part { return &Part{Dropped: []byte(dropped), Differ: differ} }
	none := &Part{}
	require.False(t, mayBeTwins([]*Part{part("a", true)}))
	require.False(t, mayBeTwins([]*Part{part("a", false), none, part("a", false)}))
	require.False(t, mayBeTwins([]*Part{none, part("a", true), none}))
	require.True(t, mayBeTwins([]*Part{part("a", false), part("b", false)}))
	require.True(t, mayBeTwins([]*Part{part("a", false), part("a", true)}))
}

func FuzzDecode(f *testing.F) {
	for _, text := range sent {
		b, _ := aggregationOf(f, text, Mode{}).Append(nil)
		f.Add(b)
	}
	ms := []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "__name__", "b"), labels.MustNewMatcher(labels.MatchEqual, "a", "x")}
	f.Fuzz(func(t *testing.T, b []byte) {
		sets := [][]*labels.Matcher{ms}
		x, err := Decode(b, sets)
		for err != nil && len(sets) < 4 {
			sets = append(sets, ms)
			x, err = Decode(b, sets)
		}
		if err != nil {
			require.True(t, errors.Is(err, ErrCorrupt) || errors.Is(err, ErrFallback), err)
			return
		}
		again, ok := x.Append(nil)
		require.True(t, ok)
		y, err := Decode(again, sets)
		require.NoError(t, err)
		more, _ := y.Append(nil)
		require.Equal(t, again, more)
		g := Grid{Start: farthest, Step: farthest / 2, Steps: 2}
		if s, ok := x.operator.(*scan); ok {
			mint, maxt := s.times(g, longest)
			require.LessOrEqual(t, mint, maxt)
		}
		x.Selections(Params{Grid: g, Lookback: longest})
		if _, ok := x.Request(Params{Grid: Grid{Start: 5, Step: 1, Steps: 2}}); ok {
			for _, node := range x.within() {
				switch op := node.operator.(type) {
				case *scan:
					newWork(&op.windowFunction, g, 5, nil)
				case *subquery:
					newWork(&op.windowFunction, g, 5, nil)
				}
			}
		}
	})
}
