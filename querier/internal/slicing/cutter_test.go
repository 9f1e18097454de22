package slicing

import (
	"math/rand/v2"
	"testing"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/cache"
)

const (
	hour = 3_600_000
	day  = 24 * hour
)

// Whatever the estimates are, and whichever slices are too large, the slices have all steps and keep their bounds.
func TestSlicesKeepTheirBounds(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 2000 {
		key := &cache.Key{Step: 1 + rng.Int64N(hour<<rng.IntN(8))}
		key.Phase = rng.Int64N(key.Step)
		first, reach, bytesPerStep := rng.Int64N(2000)-1000, rng.Int64N(hour<<rng.IntN(8)), int64(1)<<rng.IntN(26)
		q := Query{
			Selectors: []cache.Selector{{From: -reach}}, Overlap: rng.IntN(2) == 0, PreferWhole: rng.IntN(4) == 0,
			Key: key, Steps: cache.Steps{First: first, Last: first + 1 + rng.Int64N(300)},
		}
		estimates := []Estimate{nil, func(s cache.Steps) int64 { return bytesPerStep * s.Len() }}
		c := NewCutter(q, SizesWithin(1<<30), estimates[rng.IntN(2)])

		var slice cache.Steps
		for next := first; !c.Done(); {
			slice = c.Next()
			if c.CanHalve(slice) && rng.IntN(4) == 0 {
				c.Halve(slice)
				require.Less(t, c.Next().Last, slice.Last)
				continue
			}

			require.Equal(t, next, slice.First)
			if slice != q.Steps {
				require.GreaterOrEqual(t, c.length(slice), max(key.Step, 4*reach))
			}
			if slice.Last != q.Steps.Last {
				days := cache.Key{Step: day}
				require.Less(t, days.Number(key.Time(slice.Last)), days.Number(key.Time(slice.Last+1)))
			}

			c.Advance(slice, bytesPerStep*slice.Len())
			next = slice.Last + 1
			if q.Overlap {
				next--
			}
		}
		require.Equal(t, q.Steps.Last, slice.Last)
	}
}

func TestLengthsOfSlices(t *testing.T) {
	const budget = 240
	for name, tc := range map[string]struct {
		estimate Estimate
		measured int64 // bytes per step
		days     []int64
	}{
		"small":               {estimate: func(cache.Steps) int64 { return budget }, days: []int64{45}},
		"long-lived series":   {estimate: func(s cache.Steps) int64 { return 100*budget + s.Len() }, days: []int64{45}},
		"churn":               {estimate: cache.Steps.Len, days: []int64{9, 9, 9, 9, 9}},
		"no estimate, sparse": {days: []int64{7, 30, 8}},
		"no estimate, dense":  {measured: 1, days: []int64{7, 9, 9, 9, 7, 4}},
	} {
		q := Query{Key: &cache.Key{Step: hour}, Steps: cache.Steps{Last: 45*24 - 1}}
		var days []int64
		for c := NewCutter(q, Sizes{Day: day, Bytes: budget}, tc.estimate); !c.Done(); {
			slice := c.Next()
			c.Advance(slice, tc.measured*slice.Len())
			days = append(days, slice.Len()/24)
		}
		require.Equal(t, tc.days, days, name)
	}
}

func TestAnalyse(t *testing.T) {
	type outcome struct {
		sliced, overlap, preferWhole bool
		reach                        int64
	}
	for text, want := range map[string]outcome{
		"rate(a[2h]) / rate(a[1h] offset 1y)": {sliced: true, reach: 2 * hour},
		"max_over_time(rate(a[1h])[1d:5m])":   {sliced: true, reach: day + hour},
		"max_over_time(a[1h:5m])":             {sliced: true, overlap: true, reach: hour},
		"topk(3, a)":                          {sliced: true},
		"limitk(3, a)":                        {sliced: true, preferWhole: true},
		"quantile(time(), a)":                 {sliced: true, preferWhole: true},
		"a - a @ start()":                     {},
		"a @ 1000":                            {},
	} {
		expr, err := parser.NewParser(parser.Options{EnableExperimentalFunctions: true}).ParseExpr(text)
		require.NoError(t, err)
		a, ok := Analyse(expr, &cache.Key{Step: 12 * hour})
		moving, fixed := a.reach()
		require.Equal(t, want, outcome{ok, a.Overlap, a.PreferWhole, max(moving, fixed)}, text)
	}
}
