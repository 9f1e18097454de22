//go:build !race

package chunk

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// forWindowsAndSteps calls check with chunks of windows around a midnight, and with the times of steps that cover them.
// Some series have gaps, stale markers and NaN.
func forWindowsAndSteps(t *testing.T, check func(c Chunk, steps []int64)) {
	rng := rand.New(rand.NewPCG(8, 1))
	const from, to = dayMillis - 20*fiveMinutes, dayMillis + 20*fiveMinutes
	checked := 0
	for range 200 {
		var ts []int64
		var vs []float64
		odd := []float64{0, staleMark, math.NaN()}[rng.IntN(3)]
		for at := int64(from); at < to; at += 15_000 {
			v := float64(rng.IntN(2000)-1000) / 10
			if rng.IntN(10) == 0 {
				v = odd
			}
			ts, vs = append(ts, at), append(vs, v)
			if rng.IntN(40) == 0 {
				at += 15_000 * rng.Int64N(50)
			}
		}
		chunks, err := Downsample(nil, encoded(ts, vs), fiveMinutes)
		require.NoError(t, err)

		var steps []int64
		step := minuteMillis * (1 + rng.Int64N(40))
		for at := from - step; at < to+step; at += step {
			steps = append(steps, at)
		}
		for _, c := range chunks {
			if c.Enc == Windows {
				check(c, steps)
				checked++
			}
		}
	}
	require.Greater(t, checked, 100)
}

func TestAppendLatest(t *testing.T) {
	forWindowsAndSteps(t, func(c Chunk, steps []int64) {
		ts, vs, err := Decode(nil, nil, c)
		require.NoError(t, err)
		var wantT []int64
		var wantV []float64
		for _, step := range steps {
			if n, _ := slices.BinarySearch(ts, step+1); n > 0 && !slices.Contains(wantT, ts[n-1]) {
				wantT, wantV = append(wantT, ts[n-1]), append(wantV, vs[n-1])
			}
		}

		gotT, gotV, err := AppendLatest(nil, nil, c, steps)
		require.NoError(t, err)
		require.Equal(t, wantT, gotT)
		require.Equal(t, bitsOf(wantV), bitsOf(gotV))
	})
}

func TestAppendExtremes(t *testing.T) {
	summary := func(ws []Window, r TimeRange) []float64 {
		lowest, highest, count := math.Inf(1), math.Inf(-1), 0.0
		for _, w := range ws {
			if w.Count > 0 && w.LastT > r.Begin && w.FirstT <= r.End {
				lowest, highest, count = least(lowest, w.Least), most(highest, w.Most), count+float64(w.Count)
			}
		}
		return []float64{lowest, highest, count}
	}

	forWindowsAndSteps(t, func(c Chunk, steps []int64) {
		var ranges []TimeRange
		for i, end := range steps[1:] {
			if i%3 != 0 {
				ranges = append(ranges, TimeRange{Begin: steps[i], End: end})
			}
		}
		all, err := AppendWindows(nil, c)
		require.NoError(t, err)
		joined, _, err := AppendExtremes(nil, c, ranges)
		require.NoError(t, err)

		require.LessOrEqual(t, len(joined), 3*len(ranges), "a range has one joined window, and one at each border")
		for _, r := range ranges {
			require.Equal(t, summary(all, r), summary(joined, r))
		}
	})
}
