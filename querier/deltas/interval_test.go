package deltas

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/util/annotations"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const second, minute, hour = 1000, 60_000, 3_600_000

// points returns adjacent deltas that begin at the first hour, and have these lengths.
func points(lengths ...int64) []series.Sample {
	var samples []series.Sample
	t := int64(hour)
	for _, length := range lengths {
		samples = append(samples, series.Sample{ST: t, T: t + length, V: 1})
		t += length
	}
	return samples
}

func repeated(n int, lengths ...int64) []series.Sample { return points(slices.Repeat(lengths, n)...) }

func withStart(st int64, samples []series.Sample) []series.Sample {
	for i := range samples {
		samples[i].ST = st
	}
	return samples
}

// idle leaves out most points, as a sender does that has nothing to report.
func idle(samples []series.Sample) []series.Sample {
	var kept []series.Sample
	for i, s := range samples {
		if i%7 == 0 || i%7 == 1 || i%7 == 4 {
			kept = append(kept, s)
		}
	}
	return kept
}

func encode(t *testing.T, samples []series.Sample) []chunk.Chunk {
	var b chunk.Builder
	for _, s := range samples {
		require.NoError(t, b.Append(s))
	}
	return b.Close(nil)
}

func TestRangeCheck(t *testing.T) {
	for name, c := range map[string]struct {
		samples  []series.Sample
		length   int64
		interval int64 // that the info names; 0 if there is none
	}{
		"shorter than the interval": {repeated(200, minute), 30 * second, minute},
		"Grafana's default":         {repeated(200, minute), 75 * second, minute},
		"just under ten intervals":  {repeated(200, minute), 570 * second, minute},
		"over ten intervals":        {repeated(200, minute), 630 * second, 0},
		"one interval":              {repeated(200, minute), minute, 0},
		"five intervals":            {repeated(200, minute), 5 * minute, 0},
		"nearly five intervals":     {repeated(200, minute), 305 * second, 0},
		"fractions of a second":     {repeated(200, 7500), 30 * second, 0},

		"jitter":                   {repeated(50, 60_004, 59_991, 60_020), 75 * second, minute},
		"jitter and a multiple":    {repeated(50, 60_004, 59_991, 60_020), 2 * minute, 0},
		"a sender that drifts":     {repeated(200, 60_400), 5 * minute, 0},
		"an irregular sender":      {repeated(20, 11_000, 47_000, 23_000, 71_000, 37_000, 101_000), 75 * second, 0},
		"a short last point":       {points(minute, minute, minute, 47_000), 5 * minute, 0},
		"only a short point":       {points(47_300), 5 * minute, 0},
		"only a whole point":       {points(60_003), 75 * second, minute},
		"an idle sender":           {idle(repeated(200, minute)), 2 * minute, 0},
		"an idle sender, too":      {idle(repeated(200, minute)), 75 * second, minute},
		"no starts":                {withStart(0, repeated(200, minute)), 75 * second, minute},
		"no starts, and idle":      {withStart(0, idle(repeated(200, minute))), 2 * minute, 0},
		"a start that never moves": {withStart(1, repeated(200, minute)), 2 * minute, 0},

		"slow at first":         {points(slices.Concat(slices.Repeat([]int64{minute}, 130), slices.Repeat([]int64{5 * second}, 300))...), 75 * second, minute},
		"slower within a chunk": {points(slices.Concat(slices.Repeat([]int64{10 * second}, 60), slices.Repeat([]int64{minute}, 25))...), 30 * second, minute},
		"slow at last":          {points(slices.Concat(slices.Repeat([]int64{5 * second}, 240), slices.Repeat([]int64{minute}, 30))...), 75 * second, minute},
	} {
		check := RangeCheck{Range: c.length, Mint: 0, Maxt: 24 * hour}
		require.Equal(t, c.interval != 0, check.Add(encode(t, c.samples)), name)
		if c.interval == 0 {
			require.NoError(t, check.Info(), name)
		} else {
			require.Equal(t, rangeInfo(c.length, c.interval), check.Info(), name)
		}
	}
}

// A chunk may have points from long before the query, when its sender had another interval.
func TestRangeCheckIgnoresEarlierIntervals(t *testing.T) {
	samples := points(slices.Concat(slices.Repeat([]int64{minute}, 60), slices.Repeat([]int64{15 * second}, 60))...)
	check := RangeCheck{Range: 75 * second, Mint: 2*hour + 5*minute, Maxt: 3 * hour}
	require.False(t, check.Add(encode(t, samples)))
}

func TestRangeCheckIgnoresWindows(t *testing.T) {
	windows, err := chunk.Downsample(nil, encode(t, withStart(0, repeated(500, 15*second))), (5 * time.Minute).Milliseconds())
	require.NoError(t, err)
	require.True(t, windows[0].Downsampled())

	check := RangeCheck{Range: 7 * minute, Mint: 0, Maxt: 24 * hour}
	require.False(t, check.Add(windows))
}

func TestMergeRangeInfos(t *testing.T) {
	other := errors.New("another annotation")
	var all annotations.Annotations
	for _, err := range []error{other, rangeInfo(75*second, minute), rangeInfo(75*second, 5*minute), rangeInfo(7*minute, 5*minute), rangeInfo(second, 7500)} {
		all.Add(err)
	}

	require.ElementsMatch(t, []error{other, rangeInfo(75*second, 5*minute)}, MergeRangeInfos(all).AsErrors())
	require.Len(t, all, 5)
}
