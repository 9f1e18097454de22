package compare

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"
)

func parse(t *testing.T, query string) parser.Expr {
	t.Helper()
	expr, err := parser.NewParser(parser.Options{}).ParseExpr(query)
	require.NoError(t, err)
	return expr
}

func TestDays(t *testing.T) {
	over := span{day, 2*day + hour}
	require.Equal(t, []span{{2*day + 1, 2*day + hour}, {day + 1, 2 * day}, {day, day}}, slices.Collect(over.days()))
	require.EqualValues(t, 3, over.countDays())
}

func TestSegments(t *testing.T) {
	const width = 10
	require.Equal(t, []span{{11, 30}}, windowed{span{11, 30}, width}.segments(), "whole windows")
	require.Equal(t, []span{{11, 20}}, windowed{span{13, 15}, width}.segments(), "inside one window")
	require.Equal(t, []span{{11, 20}, {31, 40}, {21, 30}}, windowed{span{13, 35}, width}.segments(), "both ends cut")
}

func TestPartitionHasEachValueOnce(t *testing.T) {
	values := []string{"a\x00b", "\n", "a", "a\nb", "a.*", "ab", `"\`, "é", "\U0010ffff"}
	for i := range 3 * maxSampledValues {
		values = append(values, fmt.Sprint("pod-", i))
	}
	for _, known := range [][]string{values[:9], values} {
		sampled := valueSample{label: "l", values: map[string]uint64{}}
		for _, value := range known {
			sampled.add(value)
		}
		parts := sampled.partition(maxParts)

		sizes := make([]int, len(parts))
		for _, value := range append([]string{"unknown", "\x00"}, known...) {
			matches := 0
			for i, part := range parts {
				if (selection{selectors: []selector{part}}).allows("l", value) {
					matches++
					sizes[i]++
				}
			}
			require.Equal(t, 1, matches, "%q", value)
		}
		require.Less(t, slices.Max(sizes), len(known)/2)
	}
}

func TestDiffSamples(t *testing.T) {
	one, two, nan := sample{t: 1000, v: 1}, sample{t: 2000, v: 2}, sample{t: 2000, v: math.NaN()}
	const atTwo = "1 sample at 1970-01-01T00:00:02Z"
	for name, c := range map[string]struct {
		source, barograph []sample
		victoria          bool
		want              verdict
	}{
		"equal":                    {source: []sample{one, nan}, barograph: []sample{one, nan}},
		"either duplicate":         {source: []sample{{t: 1000, v: 7}, one}, barograph: []sample{one}},
		"duplicate and missing":    {source: []sample{one, one, two}, barograph: []sample{one}, want: verdict{problem: "Barograph lacks " + atTwo}},
		"extra":                    {barograph: []sample{two}, want: verdict{problem: "only Barograph has " + atTwo}},
		"other value":              {source: []sample{two}, barograph: []sample{nan}, want: verdict{problem: "the values differ in " + atTwo}},
		"missing NaN":              {source: []sample{nan}, want: verdict{problem: "Barograph lacks " + atTwo}},
		"stale marker":             {source: []sample{nan}, victoria: true, want: verdict{reasons: []Reason{StaleMarkers}}},
		"NaN that the source lost": {barograph: []sample{nan}, victoria: true, want: verdict{reasons: []Reason{NaNValues}}},
		"stale marker stored as NaN": {
			source: []sample{nan}, barograph: []sample{nan}, victoria: true,
			want: verdict{problem: "Barograph has NaN in place of a stale marker in " + atTwo},
		},
	} {
		require.Equal(t, c.want, diffSamples(c.source, c.barograph, c.victoria), name)
	}
}

func TestIdentity(t *testing.T) {
	r := relabeling{set: labels.FromStrings("site", "a"), dropped: []string{"replica"}, external: labels.FromStrings("region", "eu")}
	source := labels.FromStrings("le", "1", "replica", "0")
	moved := labels.FromStrings("le", "1.0", "region", "eu", "site", "a")
	require.Equal(t, r.key(source), r.key(moved))
	require.Equal(t, []Reason{BoundSpelling, ExternalLabels}, r.reasons(source, moved))
	require.NotEqual(t, r.key(source), r.key(labels.FromStrings("le", "1", "region", "us")), "a series of another server")
	require.NotEqual(t, r.key(labels.FromStrings("version", "1")), r.key(labels.FromStrings("version", "1.0")))
}

func TestAnySpelling(t *testing.T) {
	for query, want := range map[string]bool{
		`m{le="1"}`: true, `m{le=~"0.5|1"}`: true, `m{le=~"(1|2)"}`: true, `m{le!="2"}`: true,
		`m{le!="1"}`: false, `m{le!~"1|2"}`: false, `m{le="10"}`: false,
	} {
		s := selection{selectors: []selector{anySpelling(parser.ExtractSelectors(parse(t, query))[0])}}
		require.Equal(t, want, s.allows("le", "1.0"), query)
	}
}

func TestInputs(t *testing.T) {
	const now = 10 * day
	for query, want := range map[string]span{
		`m`:                     {now - lookback, now},
		`rate(m[1h] offset 1d)`: {now - day - hour - lookback, now - day},
		`m @ 3600`:              {hour - lookback, hour},
		`max_over_time(rate(m[1m])[1h:] offset 1h)`: {now - 2*hour - minute - lookback, now - hour},
		`max_over_time((m @ end())[1h:] offset 1d)`: {now - lookback, now},
	} {
		require.Equal(t, want, inputs(parse(t, query), now)[0].span, query)
	}
}

func TestSeparable(t *testing.T) {
	for query, want := range map[string]bool{
		`rate(a[5m]) > 1`: true, `a / b`: true, `sum by (pod) (a) / on (pod) b`: true, `sum without (cpu) (a)`: true,
		`sum(a)`: false, `topk(3, a)`: false, `sum without (pod) (a)`: false, `a / ignoring (pod) b`: false, `a and on () b`: false,
		`a / scalar(b)`: false, `absent(a)`: false, `a or vector(0)`: false,
	} {
		require.Equal(t, want, separable(parse(t, query), "pod"), query)
	}
}

func TestOperands(t *testing.T) {
	for query, want := range map[string][]string{
		"rate(a[1m]) > 1":                       {"rate(a[1m])"},
		"(1 < rate(a[1m])) and rate(b[1m]) > 0": {"rate(a[1m])", "rate(b[1m])"},
		"rate(a[1m]) > 2 * rate(a[1h])":         {"rate(a[1m])", "2 * rate(a[1h])"},
		"count(rate(a[1m]) > 1) > 0":            {"rate(a[1m])"},
		"(sum(rate(a[1m])) or b) > 1":           {"sum(rate(a[1m]))", "b"},
		"absent(rate(a[1m]))":                   {"rate(a[1m])"},
		"max_over_time((rate(a[1m]) > 1)[1h:])": nil,
	} {
		var got []string
		for _, operand := range operands(parse(t, query)) {
			got = append(got, operand.String())
		}
		require.Equal(t, want, got, query)
	}
}

func TestDeviation(t *testing.T) {
	var d deviation
	d.count([]float64{100}, []float64{109})
	d.count([]float64{0}, []float64{0})
	d.count([]float64{100}, []float64{89})
	d.count([]float64{math.Inf(1)}, []float64{1})
	d.count([]float64{1}, nil)
	d.count(nil, []float64{1})
	d.count([]float64{1}, []float64{0})
	require.Equal(t, deviation{points: 7, missing: 1, extra: 1, apart: 3, zero: 1}, d)
}
