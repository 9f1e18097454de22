package export

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/tsdbutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// valuesOf returns the floats, or the counts of the histograms, without stale markers.
func valuesOf(samples []series.Sample) (values []float64) {
	for _, s := range samples {
		switch {
		case s.Stale():
		case s.H != nil:
			values = append(values, float64(s.H.Count))
		default:
			values = append(values, s.V)
		}
	}
	return values
}

// increase returns the increase of a counter as Prometheus computes it before extrapolation, and the number of its resets.
func increase(samples []series.Sample) (total float64, resets int) {
	values := valuesOf(samples)
	total = values[len(values)-1] - values[0]
	for i := 1; i < len(values); i++ {
		if values[i] < values[i-1] {
			total += values[i-1]
			resets++
		}
	}
	return total, resets
}

func sum(values []float64) (total float64) {
	for _, v := range values {
		total += v
	}
	return total
}

// Few distinct values, a millisecond apart, give every arrangement of resets in the least room.
func TestWindowSamplesKeepResets(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		var raw []series.Sample
		var windows []chunk.Window
		for range 3 {
			from := len(raw)
			for range 1 + random.IntN(6) {
				raw = append(raw, series.Sample{T: int64(len(raw)), V: float64(random.IntN(4))})
			}
			w := chunk.WindowOf(nil, valuesOf(raw[from:]))
			w.FirstT, w.LastT = raw[from].T, raw[len(raw)-1].T
			windows = append(windows, w)
		}

		got := windowSamples(windows, math.NaN())
		for i := 1; i < len(got); i++ {
			require.Less(t, got[i-1].T, got[i].T, raw)
		}
		wantTotal, wantResets := increase(raw)
		total, resets := increase(got)
		require.Equal(t, wantTotal, total, raw)
		require.Equal(t, wantResets, resets, raw)
	}
}

func TestDownsampledDays(t *testing.T) {
	const interval, days = 15 * time.Second, 2
	random := rand.New(rand.NewPCG(3, 4))
	counter := 0.0
	floats := map[string][]series.Sample{
		"orders_total": every(interval, days*day, func(int) float64 {
			if random.IntN(100) == 0 {
				counter = 0
			}
			counter += float64(random.IntN(10))
			return counter
		}),
		"steady_total":  every(interval, days*day, number),
		"crashes_total": every(interval, days*day, func(i int) float64 { return float64(i % 7) }),
		"degrees":       every(interval, days*day, func(int) float64 { return float64(random.IntN(1000)) }),
		"sparse":        every(time.Hour, days*day, number),
	}
	floats["degrees"][100].V = staleMarker // It ends a window of 5 minutes.
	histograms := every(time.Minute, days*day, func(int) float64 { return 0 })
	for i := range histograms {
		const resetEvery = 333
		histograms[i].T += interval.Milliseconds()
		histograms[i].H = tsdbutil.GenerateTestHistogram(int64(i % resetEvery))
	}

	for name, c := range map[string]struct{ width, blockDuration time.Duration }{
		"daily blocks":             {5 * time.Minute, day},
		"windows cross the blocks": {5 * time.Minute, 8 * time.Hour},
		"hourly windows":           {time.Hour, 8 * time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			data := &store{}
			for name, samples := range floats {
				data.add(t, metric(name), c.width, samples)
			}
			data.add(t, metric("latency"), c.width, histograms)
			s := serve(t, data, days)
			s.opts.BlockDuration = c.blockDuration
			s.user = `{"retention": {"rawSeconds": 86400, "tiers": [{}]}}`
			require.NoError(t, Run(t.Context(), s.opts))
			all := readBlocks(t, s.opts.Dir)
			got := func(name string) []series.Sample { return all[metric(name).String()] }

			for name, raw := range floats {
				values := valuesOf(raw)
				require.Equal(t, slices.Min(values), slices.Min(valuesOf(got(name+":window_min"))), name)
				require.Equal(t, slices.Max(values), slices.Max(valuesOf(got(name+":window_max"))), name)
				require.Equal(t, sum(values), sum(valuesOf(got(name+":window_sum"))), name)
				require.EqualValues(t, len(values), sum(valuesOf(got(name+":window_count"))), name)
			}
			require.Len(t, all, len(floats)*(1+len(aggregates))+1)

			for name, raw := range map[string][]series.Sample{"orders_total": floats["orders_total"], "latency": histograms} {
				wantTotal, wantResets := increase(raw)
				total, resets := increase(got(name))
				require.Equal(t, wantTotal, total, name)
				require.Equal(t, wantResets, resets, name)
				require.Less(t, len(got(name)), len(raw)/2, name)
			}
			want, _ := increase(floats["crashes_total"])
			total, _ := increase(got("crashes_total"))
			require.InEpsilon(t, want, total, 0.25)
			require.Contains(t, s.out.String(), "more than once in 5 minutes: crashes_total.")

			// A steady counter has one sample in each window, also at the start of a block. Midnight is a window of its own.
			require.Len(t, got("steady_total"), int(days*day/c.width)+days)
			if c.width == 5*time.Minute {
				require.True(t, slices.ContainsFunc(got("degrees"), func(s series.Sample) bool { return value.IsStaleNaN(s.V) }))
			}
		})
	}
}

func TestAggregatesAreNotMixedWithStoredMetrics(t *testing.T) {
	data := &store{}
	data.add(t, metric("degrees"), 5*time.Minute, every(15*time.Second, time.Hour, func(i int) float64 { return float64(i * i % 97) }))
	data.add(t, metric("degrees:window_max"), 0, every(time.Hour, time.Hour, number))
	s := serve(t, data, 1)
	require.ErrorContains(t, Run(t.Context(), s.opts), "the aggregates of degrees would be mixed with stored metrics")

	s.opts.Dir, s.opts.SkipAggregates = t.TempDir(), true
	require.NoError(t, Run(t.Context(), s.opts))
	require.Len(t, readBlocks(t, s.opts.Dir), 2)
	require.Contains(t, s.out.String(), "minimum, maximum, sum and count are left out")
}
