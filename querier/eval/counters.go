package eval

import (
	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
)

// extrapolated computes rate, increase and delta: the difference of the last and the first sample, plus what a counter
// lost by resets, extrapolated to the borders of the window if samples come close to them. seconds is the divisor, 0
// for none.
func (w *work) extrapolated(out []float64, counter bool, seconds float64) {
	w.marks = w.marks[:0]
	if counter {
		w.findResets()
	}
	x := extrapolation{work: w, counter: counter, seconds: seconds}
	even := w.even
	if len(w.marks) > 0 || even.to-even.from < 2 || w.hi[even.from]-w.lo[even.from] < 2 {
		x.each(out, 0, len(out))
		return
	}
	x.each(out, 0, even.from+1)
	x.extendTo(even.from)
	firsts := w.values[w.lo[even.from]:]
	lasts := w.values[w.hi[even.from]-1:]
	rest, at, factor, short := out[even.from+1:even.to], even.stride, x.factor, x.short()
	for i := range rest {
		first, diff := firsts[at], lasts[at]-firsts[at]
		if counter && diff > 0 && first >= 0 && (first < diff || short) {
			rest[i] = diff * x.clamped(first, diff)
		} else {
			rest[i] = diff * factor
		}
		at += even.stride
	}
	x.each(out, even.to, len(out))
}

// extrapolation computes an extrapolated function step by step.
type extrapolation struct {
	*work
	extension
	counter bool
	seconds float64
	next    int // the first reset after the first sample
}

// each computes steps one by one.
func (x *extrapolation) each(out []float64, from, to int) {
	for i := from; i < to; i++ {
		first, last := int(x.lo[i]), int(x.hi[i])-1
		if last <= first {
			out[i] = partial.Absent
			continue
		}
		diff := x.values[last] - x.values[first]
		for x.next < len(x.marks) && int(x.marks[x.next]) <= first {
			x.next++
		}
		for _, m := range x.marks[x.next:] {
			if int(m) > last {
				break
			}
			if x.GivesUp(1) {
				return
			}
			diff += x.values[m-1]
		}
		if diff == 0 { // Many counters stand still, and the factor takes six divisions if timestamps are irregular.
			out[i] = diff
			continue
		}
		x.extendTo(i)
		factor := x.factor
		if v := x.values[first]; x.counter && diff > 0 && v >= 0 && (v < diff || x.short()) {
			factor = x.clamped(v, diff)
		}
		out[i] = diff * factor
	}
}

// extendTo sets the extension for a step whose window has at least two samples.
func (x *extrapolation) extendTo(step int) {
	first, last, end := int(x.lo[step]), int(x.hi[step])-1, x.ends[step]
	from, to := x.at(first), x.at(last)
	t := timing{from - (end - x.window), to - from, end - to, last - first}
	if t != x.timing {
		x.timing = t
		x.extend(x.seconds)
	}
}

// timing is how samples lie in a window, in milliseconds: the time before the first sample, between the first and the
// last, and after the last, and the number of intervals. In regular series it repeats from window to window, so the
// extension is computed once.
type timing struct {
	before, span, after int64
	gaps                int
}

// extension is how far to extrapolate, which follows from the timing. It is in seconds.
type extension struct {
	timing
	toStart, sampled, toEnd float64
	factor                  float64
}

// extend computes the extension from the timing. It writes into x directly, since irregular series have another timing
// at each step.
func (x *extension) extend(seconds float64) {
	x.sampled = float64(x.span) / 1000
	average := x.sampled / float64(x.gaps)
	near, half := average*1.1, average/2
	x.toStart, x.toEnd = float64(x.before)/1000, float64(x.after)/1000
	if x.toStart >= near {
		x.toStart = half
	}
	if x.toEnd >= near {
		x.toEnd = half
	}
	x.factor = x.from(x.toStart, seconds)
}

// from returns the factor for a difference if the extrapolation begins this long before the first sample.
func (x *extension) from(toStart, seconds float64) float64 {
	factor := (x.sampled + toStart + x.toEnd) / x.sampled
	if seconds != 0 {
		factor /= seconds
	}
	return factor
}

// short reports whether a counter may be extrapolated below zero although it has not doubled.
func (x *extension) short() bool { return x.sampled < x.toStart }

// clamped returns the factor for a counter that grew by diff from first: it can't have been below zero before.
func (x *extrapolation) clamped(first, diff float64) float64 {
	if toZero := x.sampled * (first / diff); toZero < x.toStart {
		return x.from(toZero, x.seconds)
	}
	return x.factor
}

// findResets marks samples in the windows that are less than the one before.
func (w *work) findResets() {
	if len(w.spans) == 0 {
		w.markFalls(1, len(w.values))
	}
	for _, s := range w.spans {
		if w.joins(s) {
			w.markFalls(s.from, s.from+1)
		}
		if !s.rising {
			w.markFalls(s.from+1, s.to)
		}
	}
}

// joins reports whether a window may have both the first sample of the chunk and the one before.
func (w *work) joins(s span) bool {
	last := len(w.hi) - 1
	return s.from > int(w.lo[0]) && s.from < int(w.hi[last])
}

func (w *work) markFalls(from, to int) {
	if from >= to {
		return
	}
	before := w.values[from-1]
	for i, v := range w.values[from:to] {
		if v < before {
			w.marks = append(w.marks, int32(from+i))
		}
		before = v
	}
}

// lastTwo computes irate and idelta.
func (w *work) lastTwo(out []float64, counter bool) {
	for i, hi := range w.hi {
		if hi-w.lo[i] < 2 {
			out[i] = partial.Absent
			continue
		}
		before, v := w.values[hi-2], w.values[hi-1]
		if !counter || !(v < before) {
			v -= before
		}
		if counter {
			v /= float64(w.at(int(hi)-1)-w.at(int(hi)-2)) / 1000
		}
		out[i] = v
	}
}

// resets uses a running count, so that the length of the windows does not matter.
func (w *work) resets(out []float64) {
	w.running(out, fell)
}

func (w *work) changes(out []float64) {
	w.running(out, chunk.Changed)
}

func fell(before, v float64) bool { return v < before }

func (w *work) running(out []float64, event func(before, v float64) bool) {
	w.marks = w.marks[:0]
	n := int32(0)
	for i, v := range w.values {
		if i > 0 && event(w.values[i-1], v) {
			n++
		}
		w.marks = append(w.marks, n)
	}
	for i, hi := range w.hi {
		if out[i] = partial.Absent; hi > w.lo[i] {
			out[i] = float64(w.marks[hi-1] - w.marks[w.lo[i]])
		}
	}
}
