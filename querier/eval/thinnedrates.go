package eval

import (
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/storage/chunk"
)

// The rate of downsampled histograms is computed like that of raw ones. Dropped histograms are only counted, for the mean interval
// by which Prometheus extrapolates, except where one is the first or the last of a range. That one is interpolated.

// noteMarkers makes the result an estimate if a range has a window of the current chunk with a stale marker. The first histogram
// after it may have been dropped.
func (r *histogramRates) noteMarkers(c *chunk.Chunk, want *want) {
	width := estimate.Width(*c)
	for i, t := range r.chunk.Times {
		if value.IsStaleNaN(r.chunk.Sums[i]) && want.touchesTimes(t, chunk.WindowEnd(t, width)) {
			r.dropped.Inexact = max(r.dropped.Inexact, width)
		}
	}
}

// addThinned adds the samples of a run, of which the first is built already.
func (r *histogramRates) addThinned(run *chunk.HistogramRun, first *histogram.FloatHistogram, followsReset bool) bool {
	w, c := r.work, &r.chunk
	for i := run.From; i < run.To; i++ {
		var h *histogram.FloatHistogram
		switch {
		case i == run.From:
			h = first
		case i == run.To-1 || r.withBuckets && r.bordersWindow(c.Times[i], c.Times[i+1]):
			h = r.build(run, i)
		}

		// Both sides of a reset are kept, so nothing was dropped between them.
		previous, number, intervals := len(w.times)-1, r.lastNumber(), int64(1)
		if previous >= 0 && (i > run.From || !followsReset) {
			intervals = r.dropped.Intervals(w.times[previous], c.Times[i])
		}
		if intervals > 1 {
			for t, since := range r.dropped.Borders() {
				if r.built[previous] == nil { // The last of a run is always built, so it is in this one.
					r.built[previous] = r.build(run, i-1)
				}
				if h == nil {
					h = r.build(run, i)
				}
				between := r.nextSpare()
				if !interpolate(between, r.built[previous], h, float64(since)/float64(intervals)) {
					return false
				}
				r.bytes += int64(between.Size())
				r.addSample(t, number+since, between)
				w.values, r.sums = append(w.values, between.Count), append(r.sums, between.Sum)
			}
		}

		r.addSample(c.Times[i], number+intervals, h)
		w.values, r.sums = append(w.values, c.Counts[i]), append(r.sums, c.Sums[i])
	}
	return true
}

func (r *histogramRates) addSample(t, number int64, h *histogram.FloatHistogram) {
	r.work.times, r.numbers, r.built = append(r.work.times, t), append(r.numbers, number), append(r.built, h)
}

func (r *histogramRates) lastNumber() int64 {
	if len(r.numbers) == 0 {
		return 0
	}
	return r.numbers[len(r.numbers)-1]
}

// interpolate sets h to the histogram at a fraction of the way between two others. It returns false if they can't be subtracted.
func interpolate(h, from, to *histogram.FloatHistogram, fraction float64) bool {
	if !slices.Equal(from.PositiveSpans, to.PositiveSpans) || !slices.Equal(from.NegativeSpans, to.NegativeSpans) {
		rise, _, _, err := to.Copy().Sub(from)
		if err != nil {
			return false
		}
		*h = *from.Copy()
		_, _, _, err = h.Add(rise.Mul(fraction))
		h.CounterResetHint = histogram.UnknownCounterReset
		return err == nil
	}

	between := func(a, b float64) float64 { return a + float64((b-a)*fraction) }
	buckets := func(dst, a, b []float64) []float64 {
		for i := range a {
			dst = append(dst, between(a[i], b[i]))
		}
		return dst
	}
	positive := buckets(h.PositiveBuckets[:0], from.PositiveBuckets, to.PositiveBuckets)
	negative := buckets(h.NegativeBuckets[:0], from.NegativeBuckets, to.NegativeBuckets)

	*h = *from
	h.PositiveBuckets, h.NegativeBuckets = positive, negative
	h.Count, h.Sum, h.ZeroCount = between(from.Count, to.Count), between(from.Sum, to.Sum), between(from.ZeroCount, to.ZeroCount)
	return true
}
