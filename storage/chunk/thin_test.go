//go:build !race

package chunk

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

func readSamples(t *testing.T, chunks []Chunk) (samples []series.Sample) {
	t.Helper()
	it := NewIterator(chunks)
	for it.Next() != chunkenc.ValNone {
		samples = append(samples, it.Sample())
	}
	require.NoError(t, it.Err())
	return samples
}

// rise is what a counter of histograms has gained, as the functions of ranges have it.
func rise(samples []series.Sample) *histogram.FloatHistogram {
	samples = slices.DeleteFunc(slices.Clone(samples), series.Sample.Stale)
	if len(samples) == 0 {
		return nil
	}
	sum := floatsOf(samples[len(samples)-1]).Copy()
	less := floatsOf(samples[0])
	for i, s := range samples[1:] {
		if isReset(samples[i], s) {
			_, _, _, _ = sum.Add(floatsOf(samples[i]))
		}
	}
	out, _, _, _ := sum.Sub(less)
	return out.Compact(0)
}

// Of histograms those are left that the increase over whole windows needs.
func TestThin(t *testing.T) {
	for name, habit := range map[string]histogramHabit{
		"integer": {schema: 3}, "float": {schema: 1, floats: true}, "custom": {custom: true}, "gauge": {schema: 2, gauge: true},
		"with resets": {schema: 5, wild: true},
	} {
		t.Run(name, func(t *testing.T) {
			var b Builder
			samples := habit.random(rand.New(rand.NewPCG(1, 1)), 1000)
			for _, s := range samples {
				require.NoError(t, b.Append(s))
			}
			packed, err := Recode(nil, b.Close(nil))
			require.NoError(t, err)
			folded, err := Downsample(nil, packed, fiveMinutes)
			require.NoError(t, err)
			all, left := readSamples(t, packed), readSamples(t, folded)
			require.Less(t, len(left), len(all)/2)
			for _, c := range folded {
				require.Equal(t, Thinned, c.Enc)
			}
			for from := WindowEnd(all[0].T, fiveMinutes); from < all[len(all)-1].T; from += fiveMinutes {
				for _, width := range []int64{fiveMinutes, 4 * fiveMinutes} {
					within := func(s []series.Sample) []series.Sample {
						return slices.DeleteFunc(slices.Clone(s), func(s series.Sample) bool { return s.T <= from || s.T > from+width })
					}
					raw, thinned := within(all), within(left)
					require.Equal(t, raw[0].T, thinned[0].T)
					require.Equal(t, raw[len(raw)-1].T, thinned[len(thinned)-1].T)
					if a, b := rise(raw), rise(thinned); !habit.gauge && a != nil {
						require.InDelta(t, a.Count, b.Count, 1e-6)
						require.InDelta(t, a.ZeroCount, b.ZeroCount, 1e-6)
						require.Len(t, b.PositiveBuckets, len(a.PositiveBuckets))
					}
				}
			}
			again, err := Downsample(nil, folded, fiveMinutes)
			require.NoError(t, err)
			require.Equal(t, folded, again)

			gone := Interval{left[10].T, left[20].T}
			rest, err := Without(folded, []Interval{gone})
			require.NoError(t, err)
			require.Len(t, readSamples(t, rest), len(left)-11)
			require.False(t, slices.ContainsFunc(rest, func(c Chunk) bool { return c.Enc != Thinned }))
		})
	}
}
