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
	f.ofMarkedRanges(w, out)
}

// ofMarkedRanges is ofExtendedRanges once the resets are in w.marks.
func (f *function) ofMarkedRanges(w *work, out []float64) {
	smoothed := w.ahead > 0
	if smoothed {
		w.interpolateBorders(out, f.counter)
	}

	values, resets := w.values, w.marks
	lo, innerLo, innerHi, hi := w.lo[:len(out)], w.innerLo[:len(out)], w.innerHi[:len(out)], w.hi[:len(out)]
	for i := range out {
		first, end := innerLo[i], innerHi[i]
		hasBefore, hasAfter := first > lo[i], end < hi[i]
		if first == end && !(hasBefore && hasAfter) {
			out[i] = partial.Absent
			continue
		}

		left, right := values[first], values[end-1]
		switch {
		case hasBefore && smoothed:
			left = w.lefts[i]
		case hasBefore:
			left = values[first-1]
		}
		if hasAfter {
			right = out[i]
		}
		result := right - left

		if f.counter {
			// Prometheus adds up what resets have lost before it adds that to the difference.
			lost, last := 0.0, left
			if first < end {
				lost, last = fall(left, values[first]), values[end-1]
			}
			for len(resets) > 0 && resets[0] <= first {
				resets = resets[1:]
			}
			for j := 0; j < len(resets) && resets[j] < end; j++ {
				if w.GivesUp(1) {
					return
				}
				lost += values[resets[j]-1]
			}
			result += lost + fall(last, right)
		}
		if f.perSecond {
			result /= w.seconds
		}
		out[i] = result
	}
}

// fall returns what a counter loses from one value to the next.
func fall(previous, v float64) float64 {
	if v < previous {
		return previous
	}
	return 0
}

// interpolateBorders sets w.lefts to the values at the starts of all ranges, and rights to those at their ends. A value is undefined
// unless the window has a sample on both sides of the border.
func (w *work) interpolateBorders(rights []float64, counter bool) {
	w.spell()
	w.interpolate(rights, w.innerHi, w.ahead, counter)

	// If the range is a multiple of the step, as Grafana's mostly are, it begins where an earlier one ends.
	own := len(rights)
	if length := w.window - w.behind - w.ahead; length%w.step == 0 {
		own = int(min(length/w.step, int64(own)))
	}
	w.lefts = resized(w.lefts, len(rights))
	w.interpolate(w.lefts[:own], w.innerLo, w.window-w.behind, counter)
	copy(w.lefts[own:], rights)
}

// interpolate computes, for the first steps, the value at some time before the end of the window. counts has the number of samples up
// to that time. A counter that was reset has risen from zero.
func (w *work) interpolate(dst []float64, counts []int32, before int64, counter bool) {
	values, times, ends := w.values, w.times[:len(w.values)], w.ends[:len(dst)]
	for i, n := range counts[:len(dst)] {
		if n == 0 || int(n) == len(values) {
			continue
		}
		from, v, next := times[n-1], values[n-1], values[n]
		if t := ends[i] - before; t != from {
			if counter && next < v {
				v = 0
			}
			v += (next - v) * float64(t-from) / float64(times[n]-from)
		}
		dst[i] = v
	}
}

// ofExtendedSummary computes the value of the only step from the summary of its range. It replaces the loaded samples by the few that
// matter: those on both sides of the borders, and those before the resets.
func (f *function) ofExtendedSummary(w *work, inner *chunk.Window, out []float64) {
	first, end := int(w.innerLo[0]), int(w.innerHi[0])
	hasBefore, hasAfter := first > int(w.lo[0]), end < int(w.hi[0])
	var before, after series.Sample
	if hasBefore {
		before = series.Sample{T: w.at(first - 1), V: w.values[first-1]}
	}
	if hasAfter {
		after = series.Sample{T: w.at(end), V: w.values[end]}
	}

	w.times, w.values, w.marks = w.times[:0], w.values[:0], w.marks[:0]
	keep := func(t int64, v float64) { w.times, w.values = append(w.times, t), append(w.values, v) }
	if hasBefore {
		keep(before.T, before.V)
	}
	w.lo[0], w.innerLo[0] = 0, int32(len(w.values))
	if inner.Count > 0 {
		keep(inner.FirstT, inner.First)
		for _, drop := range inner.Drops {
			keep(inner.FirstT, drop) // Its time does not matter.
			w.marks = append(w.marks, int32(len(w.values)))
		}
		keep(inner.LastT, inner.Last)
	}
	w.innerHi[0] = int32(len(w.values))
	if hasAfter {
		keep(after.T, after.V)
	}
	w.hi[0] = int32(len(w.values))
	f.ofMarkedRanges(w, out)
}
