package export

import (
	"math"
	"time"

	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// aggregates are the series that are derived from the windows of a metric. Plain suffixes such as ":sum" are too common in
// the names of recording rules.
var aggregates = []struct {
	suffix string
	value  func(chunk.Window) float64
}{
	{":window_min", func(w chunk.Window) float64 { return w.Least }},
	{":window_max", func(w chunk.Window) float64 { return w.Most }},
	{":window_sum", func(w chunk.Window) float64 { return w.Sum }},
	{":window_count", func(w chunk.Window) float64 { return float64(w.Count) }},
}

// narrowestWindow is the width of the windows that are computed from raw samples.
const narrowestWindow = 5 * time.Minute

// windowSamples returns the samples that stand for consecutive windows. previous is the value before them, or NaN.
//
// Each window gives its last sample. Its first one is only seconds later than the last of the window before, and Prometheus
// would extrapolate the rate of such a pair by seconds only. So it is added only where an increase would be lost without it.
func windowSamples(windows []chunk.Window, previous float64) []series.Sample {
	var samples []series.Sample
	for _, w := range windows {
		if w.Count == 0 {
			previous = math.Float64frombits(value.StaleNaN)
			samples = append(samples, series.Sample{T: w.LastT, V: previous})
			continue
		}

		if w.FirstT < w.LastT {
			startsAnew := math.IsNaN(previous) || w.First < previous
			fallsFromFirst := len(w.Drops) > 0 && w.Drops[0] == w.First
			if startsAnew || fallsFromFirst {
				samples = append(samples, series.Sample{T: w.FirstT, V: w.First})
			}

			// The times of resets are not stored. Each value needs a millisecond of its own, which only estimated drops can lack.
			length := w.LastT - w.FirstT
			values := resetValues(w)
			values = values[:min(int64(len(values)), length-1)]
			for i, v := range values {
				samples = append(samples, series.Sample{T: w.FirstT + length*int64(i+1)/int64(len(values)+1), V: v})
			}
		}
		samples = append(samples, series.Sample{T: w.LastT, V: w.Last})
		previous = w.Last
	}
	return samples
}

// resetValues returns the values that must lie between the first and the last one of a window, so that they show the same
// resets. Prometheus adds the value before each fall to the increase, however far the counter falls. So each drop is
// followed by the window's minimum, unless the next value is lower than the drop anyway.
func resetValues(w chunk.Window) []float64 {
	var values []float64
	for i, drop := range w.Drops {
		if i > 0 || drop != w.First {
			values = append(values, drop)
		}
		next := w.Last
		if i+1 < len(w.Drops) {
			next = w.Drops[i+1]
		}
		if next >= drop {
			values = append(values, w.Least)
		}
	}
	return values
}

// rawWindows returns the windows of the floats that raw chunks have in a time range. Downsampling keeps samples raw where
// windows would be no smaller, and their aggregates would otherwise have holes.
func rawWindows(raw []chunk.Chunk, span series.Span) ([]chunk.Window, error) {
	var (
		windows []chunk.Window
		values  []float64 // of the current window
		lastT   int64
	)
	closeWindow := func() {
		if len(values) > 0 {
			w := chunk.WindowOf(nil, values)
			w.LastT = lastT
			windows, values = append(windows, w), values[:0]
		}
	}

	width := narrowestWindow.Milliseconds()
	it := chunk.NewIterator(raw)
	for kind := it.Seek(span.Mint); kind != chunkenc.ValNone && it.AtT() <= span.Maxt; kind = it.Next() {
		if kind != chunkenc.ValFloat {
			continue
		}
		t, v := it.At()
		if value.IsStaleNaN(v) {
			continue
		}
		if t > chunk.WindowEnd(lastT, width) {
			closeWindow()
		}
		values, lastT = append(values, v), t
	}
	closeWindow()
	return windows, it.Err()
}
