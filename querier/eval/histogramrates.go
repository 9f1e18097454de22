package eval

import (
	"math/bits"
	"slices"
	"sync"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
)

// histogramRates computes rate and increase of native histograms.
//
// Prometheus' engine builds a histogram for each sample, and walks through all of them in each window. But the increase over a
// window is only
//
//	last - first + the sample before each counter reset
//
// and a reset can only come at the start of a run (chunk.HistogramRun). So the times, counts and sums of a series are columns, like
// those of floats, and histograms are built only for the ends of windows and of runs. If the query reads no buckets, as with
// histogram_count, only those of runs are built.
//
// Series for which the engine would add an annotation or change a resolution are left to mixed: those with gauges, with floats, or
// with several schemas, zero thresholds or sets of bounds.
type histogramRates struct {
	work        *work // has the times, the counts as its values, and the samples that follow a reset as its marks
	take        func(bytes int64) error
	seconds     float64 // the divisor; 0 for increase
	withBuckets bool

	*histogramSamples
	nextBegin, nextEnd int // the first steps whose window may begin, and end, at a later sample
	largest            int // size of the largest histogram of the series
	bytes, taken       int64
	results            histogramColumn

	isThinned bool // The series has downsampled histograms.
	dropped   estimate.Dropped
}

// histogramSamples has what work lacks of the samples of a series. Later queries reuse it.
type histogramSamples struct {
	chunk chunk.HistogramColumns
	sums  []float64
	// weights has, before each sample and after the last, how much all earlier ones count in the engine's statistics.
	weights []int64
	// numbers counts the samples up to each one, including dropped ones. Only a thinned series has them.
	numbers []int64
	// built has the histogram of each sample that needs one, and nil for the others.
	built []*histogram.FloatHistogram
	// spare has the memory for those histograms, of which the series uses the first ones.
	spare []*histogram.FloatHistogram
	used  int
}

var histogramSamplePool = sync.Pool{New: func() any { return new(histogramSamples) }}

// histogramSampleBytes is the memory of a sample in histogramSamples, whose slices grow to twice of what they need.
const histogramSampleBytes = 2 * 3 * 8

func newHistogramRates(e *scanCursor) *histogramRates {
	r := &histogramRates{
		work: e.work, take: e.params.Take, withBuckets: !e.scan.selector.SkipHistogramBuckets,
		histogramSamples: histogramSamplePool.Get().(*histogramSamples), results: histogramColumn{take: e.params.Take},
	}
	if e.scan.call.Func.Name == "rate" {
		r.seconds = e.scan.seconds
	}
	return r
}

// release keeps the memory of an ordinary series for later queries.
func (r *histogramRates) release() {
	const keepBytes = 4 << 20
	if r.taken <= keepBytes {
		histogramSamplePool.Put(r.histogramSamples)
	}
}

// load reads the chunks of a series that its windows touch. It returns false if the series must be left to mixed. filler is
// nil unless the series is thinned.
func (r *histogramRates) load(chunks []chunk.Chunk, want *want, filler *estimate.Filler) (ok bool, err error) {
	w := r.work
	w.times, w.values, w.marks, w.spans, w.rhythm = w.times[:0], w.values[:0], w.marks[:0], w.spans[:0], rhythm{}
	r.sums, r.built, r.weights = r.sums[:0], r.built[:0], append(r.weights[:0], 0)
	r.used, r.nextBegin, r.nextEnd, r.largest, r.bytes = 0, 0, 0, 0, 0

	r.numbers, r.dropped, r.isThinned = r.numbers[:0], estimate.Dropped{}, filler != nil
	if r.isThinned {
		if r.dropped, err = filler.Dropped(chunks); err != nil {
			return false, err
		}
		if chunks, _, err = chunk.SplitMarkers(chunks); err != nil {
			return false, err
		}
	}

	for i := range chunks {
		switch c := &chunks[i]; {
		case want.skips(c):
			continue
		case c.Downsampled() && !c.Sampled():
			return false, nil
		case !want.touchesTimes(estimate.Extent(c)):
			continue
		case c.Enc.Float():
			ok, err = hasOnlyMarkers(c)
		default:
			ok, err = r.addChunk(c, want)
		}
		if !ok || err != nil {
			return false, err
		}
	}
	return true, nil
}

// hasOnlyMarkers reports whether all samples of a chunk of floats are stale markers. Scrapers end series of histograms that way.
func hasOnlyMarkers(c *chunk.Chunk) (bool, error) {
	_, values, err := chunk.Decode(nil, nil, *c)
	return present(values) == 0, err
}

func (r *histogramRates) addChunk(c *chunk.Chunk, want *want) (ok bool, err error) {
	if err := r.chunk.Decode(*c); err != nil {
		return false, err
	}
	if c.Sampled() {
		r.noteMarkers(c, want)
	}
	for i := range r.chunk.Runs {
		if !r.addRun(&r.chunk.Runs[i], c.Sampled()) {
			return false, nil
		}
	}

	// The memory of the largest series is taken once.
	needed := r.bytes + int64(r.chunk.Size()) + int64(len(r.sums))*histogramSampleBytes + int64(len(r.numbers))*2*8
	if growth := needed - r.taken; growth > 0 {
		r.taken = needed
		return true, r.take(growth)
	}
	return true, nil
}

// addRun adds the samples of a run. It returns false if they are no counters of the same kind as those before.
func (r *histogramRates) addRun(run *chunk.HistogramRun, isThinned bool) bool {
	if run.Gauge {
		return false
	}

	first, followsReset := r.build(run, run.From), false
	if n := len(r.built); n > 0 {
		previous := r.built[n-1]
		if !partial.SameBounds(first, previous) {
			return false
		}
		followsReset = first.DetectReset(previous)
		if followsReset {
			r.work.marks = append(r.work.marks, int32(n))
		}
	}

	if !isThinned {
		r.addRaw(run, first)
	} else if !r.addThinned(run, first, followsReset) {
		return false
	}

	// The engine sees no buckets either if the query reads none.
	seen := first
	if !r.withBuckets {
		seen = &histogram.FloatHistogram{}
	}
	r.largest = max(r.largest, seen.Size())
	weight, total := SamplesIn(seen), r.weights[len(r.weights)-1]
	for len(r.weights) <= len(r.sums) {
		total += weight
		r.weights = append(r.weights, total)
	}
	return true
}

// addRaw adds the samples of a run, of which the first is built already.
func (r *histogramRates) addRaw(run *chunk.HistogramRun, first *histogram.FloatHistogram) {
	w, c := r.work, &r.chunk
	r.built = append(r.built, first)
	for i := run.From + 1; i < run.To; i++ {
		var h *histogram.FloatHistogram
		if i == run.To-1 || r.withBuckets && r.bordersWindow(c.Times[i], c.Times[i+1]) {
			h = r.build(run, i)
		}
		r.built = append(r.built, h)
	}
	w.times = append(w.times, c.Times[run.From:run.To]...)
	w.values = append(w.values, c.Counts[run.From:run.To]...)
	r.sums = append(r.sums, c.Sums[run.From:run.To]...)

	for r.isThinned && len(r.numbers) < len(r.sums) {
		r.numbers = append(r.numbers, r.lastNumber()+1)
	}
}

// bordersWindow reports whether a sample may be the first or the last of a window, given its time and that of the next one. It must be
// called in the order of time, and is also true for a window that began or ended at a sample for which it was not called.
func (r *histogramRates) bordersWindow(t, next int64) bool {
	ends, borders := r.work.ends, false
	for ; r.nextBegin < len(ends) && ends[r.nextBegin]-r.work.window < t; r.nextBegin++ {
		borders = true
	}
	for ; r.nextEnd < len(ends) && ends[r.nextEnd] < next; r.nextEnd++ {
		borders = true
	}
	return borders
}

// build returns the histogram of a sample in the current chunk. It stays valid until the next series is loaded.
func (r *histogramRates) build(run *chunk.HistogramRun, i int) *histogram.FloatHistogram {
	h := r.nextSpare()
	r.chunk.At(run, i, h)
	r.bytes += int64(h.Size())
	return h
}

func (r *histogramRates) nextSpare() *histogram.FloatHistogram {
	if r.used == len(r.spare) {
		r.spare = append(r.spare, &histogram.FloatHistogram{})
	}
	r.used++
	return r.spare[r.used-1]
}

// eval returns the result of each step for the loaded series, and adds to its statistics. steps may be empty.
func (r *histogramRates) eval(steps Statistics) ([]*histogram.FloatHistogram, tally, error) {
	w := r.work
	w.place()
	if err := r.results.reset(len(w.ends), r.largest); err != nil {
		return nil, tally{}, err
	}

	var t tally
	x := extrapolation{work: w, counter: true, seconds: r.seconds}
	marks, seenUpTo := w.marks, int32(0)
	for step, hi := range w.hi {
		lo := w.lo[step]
		samples, reads := r.weights[hi]-r.weights[lo], r.weights[hi]-r.weights[max(lo, seenUpTo)]
		t.addWindow(samples, reads)
		steps.addStep(step, samples, reads)
		seenUpTo = hi
		if hi-lo < 2 {
			continue
		}

		// A reset counts if the sample before it is in the window too.
		for len(marks) > 0 && marks[0] <= lo {
			marks = marks[1:]
		}
		within, _ := slices.BinarySearch(marks, hi)
		if w.GivesUp((1 + within) * int(r.weights[hi]-r.weights[hi-1])) {
			return nil, t, w.Stopped
		}
		h := r.results.own(step)
		if err := r.increase(h, lo, hi-1, marks[:within]); err != nil {
			return nil, t, err
		}

		x.extendTo(step)
		if r.isThinned {
			x.gaps = int(r.numbers[hi-1] - r.numbers[lo])
			x.extend(x.seconds)
		}

		// As with floats, the count can't have been below zero before the first sample.
		factor := x.factor
		if first := w.values[lo]; h.Count > 0 && first >= 0 {
			factor = x.clamped(first, h.Count)
		}
		t.points += SamplesIn(h.Mul(factor))
	}
	return r.results.steps, t, nil
}

// increase sets h to the increase between two samples. resets has those samples in between that follow a counter reset.
func (r *histogramRates) increase(h *histogram.FloatHistogram, first, last int32, resets []int32) error {
	// If the second sample follows a reset, the engine neither subtracts the first one nor adds it again.
	subtractsFirst := len(resets) == 0 || resets[0] > first+1
	if !subtractsFirst {
		resets = resets[1:]
	}

	if !r.withBuckets {
		h.CounterResetHint, h.Schema = histogram.GaugeType, r.built[0].Schema
		h.Count = increaseOf(r.work.values, first, last, subtractsFirst, resets)
		h.Sum = increaseOf(r.sums, first, last, subtractsFirst, resets)
		return nil
	}
	if subtractsFirst && len(resets) == 0 && subtractAlike(h, r.built[last], r.built[first]) {
		return nil
	}

	r.built[last].CopyTo(h)
	if subtractsFirst {
		if _, _, _, err := h.Sub(r.built[first]); err != nil {
			return ErrFallback
		}
	}
	for _, reset := range resets {
		if _, _, _, err := h.Add(r.built[reset-1]); err != nil {
			return ErrFallback
		}
	}
	h.CounterResetHint = histogram.GaugeType
	h.Compact(0)
	return nil
}

// increaseOf is histogramRates.increase for one column.
func increaseOf(column []float64, first, last int32, subtractsFirst bool, resets []int32) float64 {
	increase := column[last]
	if subtractsFirst {
		increase -= column[first]
	}
	for _, reset := range resets {
		increase += column[reset-1]
	}
	return increase
}

// subtractAlike sets h to last - first, as a gauge without empty buckets. It returns false unless both have the same buckets, as
// they do within a run.
func subtractAlike(h, last, first *histogram.FloatHistogram) bool {
	alike := slices.Equal(last.PositiveSpans, first.PositiveSpans) && slices.Equal(last.NegativeSpans, first.NegativeSpans)
	if !alike || !partial.ClearOfZeroBucket(first) {
		return false
	}

	h.CounterResetHint = histogram.GaugeType
	h.Schema, h.ZeroThreshold, h.CustomValues = last.Schema, last.ZeroThreshold, last.CustomValues
	h.Count, h.Sum, h.ZeroCount = last.Count-first.Count, last.Sum-first.Sum, last.ZeroCount-first.ZeroCount
	h.PositiveSpans, h.PositiveBuckets = appendIncreases(h.PositiveSpans[:0], h.PositiveBuckets[:0], last.PositiveSpans, last.PositiveBuckets, first.PositiveBuckets)
	h.NegativeSpans, h.NegativeBuckets = appendIncreases(h.NegativeSpans[:0], h.NegativeBuckets[:0], last.NegativeSpans, last.NegativeBuckets, first.NegativeBuckets)
	return true
}

// appendIncreases appends the buckets in which last and first differ, and their spans. Both sides have the spans of layout.
func appendIncreases(spans []histogram.Span, buckets []float64, layout []histogram.Span, last, first []float64) ([]histogram.Span, []float64) {
	const maskBits = 64
	buckets = slices.Grow(buckets, len(last))
	var index, end int32 // of the next bucket of layout, and of the last span
	for _, span := range layout {
		index += span.Offset
		for remaining := int(span.Length); remaining > 0; remaining -= maskBits {
			n := min(remaining, maskBits)
			var mask uint64
			buckets, mask = appendDifferences(buckets, last[:n], first[:n])
			spans, end = appendSpans(spans, end, index, mask)
			last, first, index = last[n:], first[n:], index+int32(n)
		}
	}
	return spans, buckets
}

// appendDifferences appends those of up to 64 differences that are not zero, and returns a bit for each of them. The slice must have
// room for all. Which buckets are empty is unpredictable, so the loop is written to compile without a branch. Inlined, it would run
// out of registers.
//
//go:noinline
func appendDifferences(buckets, last, first []float64) (_ []float64, mask uint64) {
	room, kept := buckets[len(buckets):len(buckets)+len(last)], 0
	for i, count := range last {
		difference := count - first[i]
		keep := 0
		if difference != 0 {
			keep = 1
		}
		room[kept] = difference
		kept += keep
		mask |= uint64(keep) << (i % 64)
	}
	return buckets[:len(buckets)+kept], mask
}

// appendSpans extends spans, which end before the index end, by the bucket index+i for each bit i of a mask. It returns their new end.
func appendSpans(spans []histogram.Span, end, index int32, mask uint64) ([]histogram.Span, int32) {
	for mask != 0 {
		gap := bits.TrailingZeros64(mask)
		length := bits.TrailingZeros64(^(mask >> gap))
		mask >>= gap + length

		index += int32(gap)
		if index != end || len(spans) == 0 {
			spans = append(spans, histogram.Span{Offset: index - end})
		}
		spans[len(spans)-1].Length += uint32(length)
		index += int32(length)
		end = index
	}
	return spans, end
}
