package eval

import (
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// The modifiers anchored and smoothed extend a range by the lookback, so that rate, increase and delta need not extrapolate:
//
//	   lookback         range        lookback, if smoothed
//	(─────────────┼────────────────┼─────────────]
//	lo         innerLo          innerHi         hi
//
// anchored takes the last sample up to each border of the range. smoothed interpolates between the samples on both sides of it. The
// window of a step is the whole extended range, which is also what Prometheus' statistics and limits count.

// extendedFunctions replace range functions whose selector has one of these modifiers.
var extendedFunctions = map[string]*function{
	"rate":     {counter: true, perSecond: true, sees: seesBorders, summary: series.SummarizeCounter},
	"increase": {counter: true, sees: seesBorders, summary: series.SummarizeCounter},
	"delta":    {sees: seesBorders, summary: series.SummarizeEnds},
}

// extend adapts the function to the modifier of its selector. It returns false if only Prometheus' engine can evaluate it.
func (f *windowFunction) extend(s *parser.VectorSelector, mode Mode) bool {
	if f.function.current {
		return false
	}
	extended := extendedFunctions[f.call.Func.Name]
	if extended == nil || extended.counter && mode.StartTimes {
		return false
	}
	f.function, f.smoothed, f.kernel = extended, s.Smoothed, extended.ofExtendedRanges
	return true
}

func (f *windowFunction) isExtended() bool { return f.function.sees == seesBorders }

// margins returns how far a window reaches before the start of its range, and beyond its end.
func (f *windowFunction) margins(lookback int64) (behind, ahead int64) {
	switch {
	case f.smoothed:
		return lookback, lookback
	case f.isExtended():
		return lookback, 0
	}
	return 0, 0
}

// placeInner finds the samples of each range within its window.
func (w *work) placeInner() {
	w.innerLo, w.innerHi = resized(w.innerLo, len(w.ends)), resized(w.innerHi, len(w.ends))
	w.placeInnerBorders(w.innerLo, w.window-w.behind)
	if w.ahead == 0 {
		copy(w.innerHi, w.hi)
		return
	}
	w.placeInnerBorders(w.innerHi, w.ahead)
}

// placeInnerBorders is placeBorders, but needs no timestamps if samples have a constant interval that divides the step.
func (w *work) placeInnerBorders(counts []int32, before int64) {
	distance := w.rhythm.distance
	if distance == 0 || w.step%distance != 0 {
		w.spell()
		w.placeBorders(counts, before)
		return
	}

	count, stride := floorDiv(w.ends[0]-before-w.rhythm.first, distance)+1, w.step/distance
	for i := range counts {
		counts[i] = int32(min(max(count, 0), int64(len(w.values))))
		count += stride
	}
}

// pickBorders picks the samples on both sides of the borders of all ranges.
func (w *work) pickBorders() {
	for i, hi := range w.hi {
		for _, border := range [...]int32{w.innerLo[i], w.innerHi[i]} {
			if border > w.lo[i] {
				w.picks.Set(int(border) - 1)
			}
			if border < hi {
				w.picks.Set(int(border))
			}
		}
	}
}

// ofExtendedRanges is the kernel of the extended functions.
func (f *function) ofExtendedRanges(w *work, out []float64) {
	w.marks = w.marks[:0]
	if f.counter {
		w.findResets()
	}

	resets := w.marks
	for i := range out {
		left, right, ok := w.borderValues(i, f.counter)
		if !ok {
			out[i] = partial.Absent
			continue
		}
		out[i] = right - left

		if f.counter {
			// Prometheus adds up what resets have lost before it adds that to the difference.
			first, end := w.innerLo[i], w.innerHi[i]
			lost, last := 0.0, left
			if first < end {
				lost, last = fall(left, w.values[first]), w.values[end-1]
			}
			for len(resets) > 0 && resets[0] <= first {
				resets = resets[1:]
			}
			for j := 0; j < len(resets) && resets[j] < end; j++ {
				lost += w.values[resets[j]-1]
			}
			out[i] += lost + fall(last, right)
		}
		if f.perSecond {
			out[i] /= w.seconds
		}
	}
}

// fall returns what a counter loses from one value to the next.
func fall(previous, v float64) float64 {
	if v < previous {
		return previous
	}
	return 0
}

// borderValues returns the values at the start and the end of a step's range, or false if the function has no result.
func (w *work) borderValues(step int, counter bool) (left, right float64, ok bool) {
	first, end := int(w.innerLo[step]), int(w.innerHi[step])
	hasBefore, hasAfter := first > int(w.lo[step]), end < int(w.hi[step])
	if first == end && !(hasBefore && hasAfter) {
		return 0, 0, false
	}

	left, right = w.values[first], w.values[end-1]
	if hasBefore {
		left = w.values[first-1]
	}
	if w.ahead == 0 {
		return left, right, true
	}

	if hasBefore {
		left = w.interpolate(first-1, w.ends[step]-w.window+w.behind, counter)
	}
	if hasAfter {
		right = w.interpolate(end-1, w.ends[step]-w.ahead, counter)
	}
	return left, right, true
}

// interpolate returns the value at a time from that of a sample until the next. A counter that was reset has risen from zero.
func (w *work) interpolate(sample int, t int64, counter bool) float64 {
	from, v, next := w.at(sample), w.values[sample], w.values[sample+1]
	if from == t {
		return v
	}
	if counter && next < v {
		v = 0
	}
	return v + (next-v)*float64(t-from)/float64(w.at(sample+1)-from)
}

// extendedOfSummary computes the value of the only step from the summary of its range. It replaces the loaded samples by the few that
// matter for the borders.
func (f *windowFunction) extendedOfSummary(w *work, inner *chunk.Window) float64 {
	var times [4]int64
	var values [4]float64
	n := int32(0)
	keep := func(t int64, v float64) {
		times[n], values[n] = t, v
		n++
	}

	if before := int(w.innerLo[0]) - 1; before >= int(w.lo[0]) {
		keep(w.at(before), w.values[before])
	}
	first := n
	if inner.Count > 0 {
		keep(inner.FirstT, inner.First)
		keep(inner.LastT, inner.Last)
	}
	end := n
	if after := int(w.innerHi[0]); after < int(w.hi[0]) {
		keep(w.at(after), w.values[after])
	}
	w.times, w.values = append(w.times[:0], times[:n]...), append(w.values[:0], values[:n]...)
	w.lo[0], w.innerLo[0], w.innerHi[0], w.hi[0] = 0, first, end, n

	left, right, ok := w.borderValues(0, f.function.counter)
	if !ok {
		return partial.Absent
	}
	result := right - left
	if f.function.counter {
		lost, last := 0.0, left
		if inner.Count > 0 {
			lost, last = fall(left, inner.First), inner.Last
		}
		for _, drop := range inner.Drops {
			lost += drop
		}
		result += lost + fall(last, right)
	}
	if f.function.perSecond {
		result /= w.seconds
	}
	return result
}
