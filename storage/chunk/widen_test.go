//go:build !race

package chunk

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// Days are joined into long chunks, which are kept from then on. Both times, the windows of a day are those of the samples.
func TestDownsampleTwiceKeepsFinalWindows(t *testing.T) {
	const days = 8
	for _, h := range habits {
		t.Run(h.name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(5, 0))
			var daily []Chunk
			var want []Window
			for day := range int64(days) {
				ts, vs := h.samples(r, 30_000, 900)
				for i := range ts {
					ts[i] += day * dayMillis
				}
				want = append(want, naive(ts, vs, dayMillis)...)
				var err error
				daily, err = Downsample(daily, encoded(ts, vs), fiveMinutes)
				require.NoError(t, err)
			}

			merged, wide, err := DownsampleTwice(daily, fiveMinutes, dayMillis)
			require.NoError(t, err)
			require.Len(t, merged, 3)
			got, err := windowsIn(nil, wide)
			require.NoError(t, err)
			requireWindows(t, want, got)
			require.False(t, h.counter && wide[0].LacksDrops())

			kept, wideAgain, err := DownsampleTwice(merged, fiveMinutes, dayMillis)
			require.NoError(t, err)
			require.Equal(t, merged, kept)
			require.Same(t, &merged[0].Data[0], &kept[0].Data[0], "the chunk is not encoded again")
			require.Equal(t, wide, wideAgain)

			hourly, _, err := DownsampleTwice(merged, 60*minuteMillis, dayMillis)
			require.NoError(t, err)
			require.EqualValues(t, 60*minuteMillis, hourly[0].Width())
		})
	}
}

func TestDownsampleTwiceJoinsLongChunksThatShareAWindow(t *testing.T) {
	const step, border = 30_000, 6005 // The border is in the middle of a window.
	var ts []int64
	var vs []float64
	for i := range int64(2 * border) {
		ts, vs = append(ts, 1+i*step), append(vs, float64(i))
	}
	halves, err := Downsample(nil, encoded(ts[:border], vs[:border]), fiveMinutes)
	require.NoError(t, err)
	halves, err = Downsample(halves, encoded(ts[border:], vs[border:]), fiveMinutes)
	require.NoError(t, err)
	require.Greater(t, halves[0].Samples, maxWindows)

	joined, _, err := DownsampleTwice(halves, fiveMinutes, dayMillis)
	require.NoError(t, err)
	requireWindows(t, naive(ts, vs, fiveMinutes), windowsOf(t, joined))
}
