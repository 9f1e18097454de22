package eval

import (
	"math"
	"slices"

	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
)

// view is what one step sees of a series.
type view struct {
	begin, end int64           // without begin, with end
	counter    bool            // Resets don't count as a fall.
	ends       bool            // Only the first and the last value count, and resets.
	interval   int64           // the scrape interval: the least mean distance of samples in a window
	parts      []*chunk.Window // in made, or those of the series
	made       []chunk.Window
	count      int64
	x          extrapolation // of the last step, since the next one mostly has the same timing
	inside     bool          // A range began or ended inside a window.
	guessed    bool          // A value is an estimate for another reason.
}

func (v *view) reset(begin, end int64) {
	v.begin, v.end, v.parts, v.made, v.count = begin, end, v.parts[:0], v.made[:0], 0
}

// see collects what lies in the range: of windows what the range has of them, and samples.
func (v *view) see(windows []chunk.Window, w *work, step int) {
	lo, hi := int(w.lo[step]), int(w.hi[step])
	for i := range windows {
		one, from := &windows[i], lo
		for lo < hi && w.at(lo) < one.FirstT {
			lo++
		}
		v.addSamples(w, from, lo)
		if one.FirstT > v.begin && one.LastT <= v.end {
			v.add(one)
			continue
		}
		var previous, next int64
		if len(v.parts) > 0 {
			previous = v.last().LastT
		}
		if i+1 < len(windows) {
			next = windows[i+1].FirstT
		}
		if part, ok := v.cut(one, previous, next); ok {
			v.make(part)
		}
	}
	v.addSamples(w, lo, hi)
}

// addSamples adds samples as the window that they make.
func (v *view) addSamples(w *work, from, to int) {
	if from >= to {
		return
	}
	one := chunk.Window{}
	if values := w.values[from:to]; v.ends {
		one = endsOf(values)
	} else {
		one = chunk.WindowOf(nil, values)
	}
	one.FirstT, one.LastT = w.at(from), w.at(to-1)
	v.make(one)
}

// endsOf is chunk.WindowOf without the sum and the extremes.
func endsOf(values []float64) chunk.Window {
	w := chunk.Window{First: values[0], Last: values[0], Count: int32(len(values))}
	for _, x := range values[1:] {
		if x < w.Last {
			w.Resets++
			w.Drops = append(w.Drops, w.Last)
		}
		w.Last = x
	}
	return w
}

func (v *view) add(w *chunk.Window) {
	v.parts = append(v.parts, w)
	v.count += int64(w.Count)
}

// make adds a window that the series does not have. Earlier ones stay where they are if there is no room for it.
func (v *view) make(w chunk.Window) {
	v.made = append(v.made, w)
	v.add(&v.made[len(v.made)-1])
}

// cut returns what the range has of a window that is not wholly in it. next is the time of the sample after the window, if
// the range has it, and previous that of the sample before; otherwise they are 0.
func (v *view) cut(w *chunk.Window, previous, next int64) (chunk.Window, bool) {
	if w.Count == 1 {
		return chunk.Window{}, false
	}
	late, early := w.FirstT <= v.begin, w.LastT > v.end
	switch { // Of a regular series one sample is known to be alone in the range, as with Grafana's $__rate_interval.
	case late && !early && w.LastT-v.clearance(w, next-w.LastT, next != 0) <= v.begin:
		return sampleWindow(w.LastT, w.Last), true
	case early && !late && w.FirstT+v.clearance(w, w.FirstT-previous, previous != 0) > v.end:
		return sampleWindow(w.FirstT, w.First), true
	}
	v.inside = true
	n, length := int64(w.Count)-1, w.LastT-w.FirstT
	upTo := func(t int64) float64 { return float64(((t-w.FirstT+1)*n - 1) / length) }
	gaps, span := float64(n), float64(length)
	from, to := 0.0, gaps // The first and the last sample in the range, by number.
	if late {
		from = upTo(v.begin) + 1
	}
	if early {
		to = upTo(v.end)
	}
	from = min(from, to) // Nothing says when the samples were due, so a range inside the window has at least one.
	rise := w.Last - w.First
	if v.counter {
		for _, d := range w.Drops {
			rise += d
		}
	}
	share := (to - from + 1) / (gaps + 1)
	part := chunk.Window{
		FirstT: w.FirstT + int64(from/gaps*span), LastT: w.FirstT + int64(to/gaps*span), First: w.First, Last: w.Last,
		Least: w.Least, Most: w.Most, Sum: w.Sum * share, Count: int32(to-from) + 1,
		Changes: int32(math.Round(float64(w.Changes) * share)),
	}
	if !v.counter {
		part.Resets = int32(math.Round(float64(w.Resets) * share))
	}
	if from > 0 {
		part.First = w.Last - rise*(gaps-from)/gaps
	}
	if to < gaps {
		part.Last = part.First + rise*(to-from)/gaps
	}
	return part, true
}

// clearance returns how far the dropped samples of a window are known to be from its first and its last one, in
// milliseconds. That is the scrape interval if the window and the distance to the adjacent sample fit it, with a margin if
// timestamps jitter. Otherwise nothing is known, and it is 1.
func (v *view) clearance(w *chunk.Window, adjacent int64, hasAdjacent bool) int64 {
	interval, span := v.interval, w.LastT-w.FirstT
	switch {
	case w.Count == 2:
		return span
	case interval <= 0:
		return 1
	case adjacent == interval && span == interval*int64(w.Count-1): // The usual case needs no division.
		return interval
	}
	if span%interval == 0 && (!hasAdjacent || adjacent%interval == 0) {
		return interval
	}
	jitter, mean := interval/estimate.Jitter, span/int64(w.Count-1)
	if off := (adjacent+jitter)%interval - jitter; mean-interval <= jitter && (!hasAdjacent || off <= jitter) {
		return interval - jitter
	}
	return 1
}

func sampleWindow(t int64, v float64) chunk.Window {
	return chunk.Window{FirstT: t, LastT: t, First: v, Last: v, Least: v, Most: v, Sum: v, Count: 1}
}

func (v *view) first() *chunk.Window { return v.parts[0] }
func (v *view) last() *chunk.Window  { return v.parts[len(v.parts)-1] }

// extrapolated is as that of samples.
func (v *view) extrapolated(seconds float64) float64 {
	if v.count < 2 {
		return partial.Absent
	}
	first, last := v.first(), v.last()
	diff := last.Last - first.First
	if v.counter {
		before := first.First
		for _, w := range v.parts {
			if w.First < before {
				diff += before
			}
			for _, d := range w.Drops {
				diff += d
			}
			before = w.Last
		}
	}
	x := &v.x
	if t := (timing{first.FirstT - v.begin, last.LastT - first.FirstT, v.end - last.LastT, int(v.count) - 1}); t != x.timing {
		x.timing, x.seconds = t, seconds
		x.extend(seconds)
	}
	factor := x.factor
	if from := first.First; v.counter && diff > 0 && from >= 0 && (from < diff || x.short()) {
		factor = x.clamped(from, diff)
	}
	return diff * factor
}

// lastTwo is irate and idelta. Where the last two samples are not known it takes the mean of the last window.
func (v *view) lastTwo(perSecond bool) float64 {
	last := v.last()
	if v.count < 2 {
		return partial.Absent
	}
	gaps := float64(last.Count - 1)
	rise, span := last.Last-last.First, float64(last.LastT-last.FirstT)/1000
	if last.Count == 1 {
		before := v.parts[len(v.parts)-2]
		gaps, span = 1, float64(last.LastT-before.LastT)/1000
		if rise = last.First - before.Last; perSecond && rise < 0 {
			rise = last.First
		}
	} else if perSecond {
		for _, d := range last.Drops {
			rise += d
		}
	}
	v.guessed = v.guessed || gaps > 1
	if perSecond {
		return rise / span
	}
	return rise / gaps
}

// events counts what happens from one sample to the next: in windows, and between them.
func (v *view) events(in func(w *chunk.Window) int32, between func(before, v float64) bool) float64 {
	n := in(v.first())
	for i := range v.parts[1:] {
		if n += in(v.parts[i+1]); between(v.parts[i].Last, v.parts[i+1].First) {
			n++
		}
	}
	return float64(n)
}

func (v *view) sum() float64 {
	var sum, comp float64
	for i := range v.parts {
		sum, comp = chunk.Kahan(v.parts[i].Sum, sum, comp)
	}
	if !math.IsInf(sum, 0) {
		sum += comp
	}
	if math.IsInf(sum, 0) || math.IsNaN(sum) { // Unless a value is not finite, the sum has overflowed, which the mean would not.
		v.guessed = v.guessed || !slices.ContainsFunc(v.parts, func(w *chunk.Window) bool {
			return math.IsNaN(w.Sum) || math.IsInf(w.Least, 0) || math.IsInf(w.Most, 0)
		})
	}
	return sum
}

// extreme is the least value, or the greatest with a sign of -1. NaN counts if there is nothing else.
func (v *view) extreme(of func(w *chunk.Window) float64, sign float64) float64 {
	best := of(v.first())
	for i := range v.parts[1:] {
		if one := of(v.parts[i+1]); one*sign < best*sign || math.IsNaN(best) {
			best = one
		}
	}
	return best
}
