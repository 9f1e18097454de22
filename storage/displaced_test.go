package storage

import (
	"math"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest"
)

const (
	displacedWidth    = int64(5 * time.Minute / time.Millisecond)
	displacedInterval = int64(15 * time.Second / time.Millisecond)
	// samplesInWindow is the number of samples in each of the two windows of twoWindows.
	samplesInWindow = int(displacedWidth / displacedInterval)
)

func twoWindows() []series.Sample {
	return floats(midnight+displacedInterval, midnight+2*displacedWidth+1, displacedInterval)
}

// displacedBy imports series one after the other into a downsampled day, and returns the displaced samples of the last one.
func displacedBy(t *testing.T, imports ...chunk.Series) (displaced int64) {
	db, err := Open(t.TempDir(), dueBy(december))
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()

	for _, s := range imports {
		displaced = 0
		_, err := db.Backfill(t.Context(), []chunk.Series{s}, func(fp series.Fingerprint, n chunk.LeftOut) {
			require.Equal(t, s.Fingerprint, fp)
			displaced += n.Displaced
		})
		require.NoError(t, err)
	}
	return displaced
}

func TestBackfillCountsDisplacedSamples(t *testing.T) {
	const holeStart, holeEnd, holeLength = 4, 12, 8
	// A window counts with its first and its last sample.
	const oneWindow = 2
	all := twoWindows()
	hole, withHole := all[holeStart:holeEnd], slices.Concat(all[:holeStart], all[holeEnd:])
	changed := func(index int, value float64) []series.Sample {
		samples := slices.Clone(all)
		samples[index].V = value
		return samples
	}
	raw := func(samples []series.Sample) chunk.Series { return encoded(t, named("m"), samples, 0) }
	windows := func(samples []series.Sample) chunk.Series { return encoded(t, named("m"), samples, displacedWidth) }
	together := func(a, b chunk.Series) chunk.Series {
		a.Chunks = chunk.JoinSorted(a.Chunks, b.Chunks)
		return a
	}

	for name, c := range map[string]struct {
		imports []chunk.Series
		want    int
	}{
		"repeat":                      {[]chunk.Series{raw(all), raw(all)}, 0},
		"repeat with a hole":          {[]chunk.Series{raw(withHole), raw(withHole)}, 0},
		"repeat with NaN":             {[]chunk.Series{raw(changed(0, math.NaN())), raw(changed(0, math.NaN()))}, 0},
		"repeat with infinity":        {[]chunk.Series{raw(changed(3, math.Inf(1))), raw(changed(3, math.Inf(1)))}, 0},
		"repeat as windows":           {[]chunk.Series{raw(all), windows(all)}, 0},
		"repeat of narrower windows":  {[]chunk.Series{encoded(t, named("m"), all, hour), windows(all)}, 0},
		"beginning of a window":       {[]chunk.Series{raw(all), raw(all[:holeEnd])}, 0},
		"end of a window":             {[]chunk.Series{raw(all), raw(all[holeEnd:])}, 0},
		"next to a window":            {[]chunk.Series{raw(all[:holeEnd]), raw(all[holeEnd:])}, 0},
		"more than a window":          {[]chunk.Series{raw(withHole), raw(all)}, 0},
		"hole":                        {[]chunk.Series{raw(withHole), raw(hole)}, holeLength},
		"hole, and what precedes it":  {[]chunk.Series{raw(withHole), raw(all[:holeEnd])}, holeEnd},
		"hole as a window":            {[]chunk.Series{raw(withHole), windows(hole)}, oneWindow},
		"another value":               {[]chunk.Series{raw(all), raw(changed(3, all[3].V+1))}, samplesInWindow},
		"both sides of a window":      {[]chunk.Series{raw(hole), raw(withHole)}, samplesInWindow - holeEnd},
		"hole in the same import":     {[]chunk.Series{together(windows(withHole), raw(hole))}, holeLength},
		"windows of the same import":  {[]chunk.Series{together(windows(withHole), windows(hole))}, oneWindow},
		"replicas in the same import": {[]chunk.Series{together(windows(all), raw(all))}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			require.EqualValues(t, c.want, displacedBy(t, c.imports...))
		})
	}
}

func TestBackfillCountsDisplacedHistogramsOfDeltas(t *testing.T) {
	const holeStart, holeEnd = 4, 12
	ls := series.FromStrings("__name__", "m", series.TemporalityLabel, series.Delta)
	all := twoWindows()
	for i, s := range all {
		all[i] = series.Sample{T: s.T, H: storagetest.Histogram(map[int]int64{1: 1}, 0, 1)}
	}
	withHole := encoded(t, ls, slices.Concat(all[:holeStart], all[holeEnd:]), 0)

	require.Zero(t, displacedBy(t, withHole, withHole))
	require.EqualValues(t, holeEnd-holeStart, displacedBy(t, withHole, encoded(t, ls, all[holeStart:holeEnd], 0)))
}

// Samples that are written one by one meet the windows only when their day is downsampled again.
func TestDownsamplingCountsDisplacedSamples(t *testing.T) {
	const holeStart, holeEnd, holeLength = 4, 12, 8
	all := twoWindows()[:samplesInWindow]
	hole, withHole := all[holeStart:holeEnd], slices.Concat(all[:holeStart], all[holeEnd:])
	shifted := slices.Clone(hole)
	for i := range shifted {
		shifted[i].T += displacedInterval * holeLength / 2
		shifted[i].V = -1
	}

	for name, c := range map[string]struct {
		window, late       []series.Sample
		ignored, displaced int
	}{
		"repeat":                      {all, all, samplesInWindow, 0},
		"repeat of the beginning":     {all, all[:holeEnd], holeEnd, 0},
		"next to the window":          {all[:holeEnd], all[holeEnd:], 0, 0},
		"all samples of the window":   {withHole, all, len(withHole), 0},
		"hole":                        {withHole, hole, holeLength, holeLength},
		"across the window's start":   {all[holeStart:], all[:holeEnd], holeEnd, holeEnd},
		"denser, with other extremes": {shifted, all, holeLength, holeLength},
	} {
		t.Run(name, func(t *testing.T) {
			var folded SealInfo
			opts := dueBy(december)
			opts.Events.Folded = func(info SealInfo) { folded = info }
			db := run(t, vfs.NewMem(), opts).DB

			for _, samples := range [][]series.Sample{c.window, c.late} {
				refs := define(t, db, 1)
				for _, s := range samples {
					put(t, db, row(refs, s.T, s.V))
				}
				require.NoError(t, db.Flush(t.Context()))
				require.NoError(t, db.Downsample(t.Context()))
			}
			require.EqualValues(t, c.ignored, folded.Ignored)
			require.EqualValues(t, c.displaced, folded.Displaced)
		})
	}
}

func TestDownsamplingCountsDisplacedHistogramsOfDeltas(t *testing.T) {
	const holeStart, holeEnd, holeLength = 4, 12, 8
	ls := series.FromStrings("__name__", "m", series.TemporalityLabel, series.Delta)
	all := twoWindows()[:samplesInWindow]
	for i, s := range all {
		all[i] = series.Sample{T: s.T, H: storagetest.Histogram(map[int]int64{1: 1}, 0, 1)}
	}
	hole, withHole := all[holeStart:holeEnd], slices.Concat(all[:holeStart], all[holeEnd:])

	for name, c := range map[string]struct {
		window, late []series.Sample
		displaced    int
	}{
		"repeat":                    {all, all, 0},
		"next to the window":        {all[:holeEnd], all[holeEnd:], 0},
		"hole":                      {withHole, hole, holeLength},
		"all samples of the window": {withHole, all, samplesInWindow},
		"across the window's start": {all[holeStart:], all[:holeEnd], holeLength},
	} {
		t.Run(name, func(t *testing.T) {
			var folded SealInfo
			opts := dueBy(december)
			opts.Events.Folded = func(info SealInfo) { folded = info }
			db := run(t, vfs.NewMem(), opts).DB

			for _, samples := range [][]series.Sample{c.window, c.late} {
				refs, err := db.Refs(t.Context(), nil, []series.Labels{ls})
				require.NoError(t, err)
				for _, s := range samples {
					put(t, db, &frame.Frame{Histograms: []frame.Histogram{{Ref: refs[0], T: s.T, H: s.H}}})
				}
				require.NoError(t, db.Flush(t.Context()))
				require.NoError(t, db.Downsample(t.Context()))
			}
			require.EqualValues(t, c.displaced, folded.Displaced)
		})
	}
}
