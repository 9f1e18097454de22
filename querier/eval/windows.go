package eval

import (
	"math"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
)

func (w *work) last(out []float64) {
	values, lo := w.values, w.lo[:len(w.hi)]
	out = out[:len(lo)]
	for i, hi := range w.hi {
		if hi > lo[i] {
			out[i] = values[hi-1] // A stale marker is Absent by itself.
		} else {
			out[i] = partial.Absent
		}
	}
}

func (w *work) lastTimes(out []float64) {
	for i, hi := range w.hi {
		if out[i] = partial.Absent; hi > w.lo[i] && !partial.IsAbsent(w.values[hi-1]) {
			out[i] = float64(w.at(int(hi)-1)) / 1000
		}
	}
}

func (w *work) first(out []float64) {
	for i, lo := range w.lo {
		if out[i] = partial.Absent; w.hi[i] > lo {
			out[i] = w.values[lo]
		}
	}
}

func (w *work) count(out []float64) {
	for i, hi := range w.hi {
		if out[i] = partial.Absent; hi > w.lo[i] {
			out[i] = float64(hi - w.lo[i])
		}
	}
}

func (w *work) present(out []float64) {
	for i, hi := range w.hi {
		if out[i] = partial.Absent; hi > w.lo[i] {
			out[i] = 1
		}
	}
}

// windowed returns a kernel that calls f with the values of each window that has at least so many.
func windowed(least int, f func(vs []float64) float64) kernel {
	return func(w *work, out []float64) {
		for i, hi := range w.hi {
			seen := w.values[w.lo[i]:hi]
			if w.GivesUp(len(seen)) {
				return
			}
			out[i] = partial.Absent
			if len(seen) >= least {
				out[i] = f(seen)
			}
		}
	}
}

func deviation(vs []float64) float64 { return math.Sqrt(variance(vs)) }

// variance uses Welford's method with compensated sums.
func variance(vs []float64) float64 {
	var count, mean, meanComp, aux, auxComp float64
	for _, v := range vs {
		count++
		delta := v - (mean + meanComp)
		mean, meanComp = chunk.Kahan(delta/count, mean, meanComp)
		aux, auxComp = chunk.Kahan(float64(delta*(v-(mean+meanComp))), aux, auxComp)
	}
	return (aux + auxComp) / count
}

// doubleSmoothing computes Holt's linear smoothing.
func doubleSmoothing(numbers []float64) kernel {
	if len(numbers) != 2 {
		return nil
	}
	smooth, trend := numbers[0], numbers[1]
	if !(smooth > 0 && smooth < 1 && trend > 0 && trend < 1) {
		return nil
	}
	return windowed(2, func(vs []float64) float64 {
		var before float64
		s, b := vs[0], vs[1]-vs[0]
		for i, v := range vs[1:] {
			if i > 0 {
				b = float64(trend*(s-before)) + float64((1-trend)*b)
			}
			before, s = s, float64(smooth*v)+float64((1-smooth)*(s+b))
		}
		return s
	})
}

// extreme computes the least value of each window, or the greatest if sign is -1. w.marks has the candidates: the
// positions of values that are less than all after them.
func (w *work) extreme(out []float64, sign float64) {
	if w.seen < int64(overlapPays*len(w.values)) {
		for i, hi := range w.hi {
			out[i] = extremeOf(w.values[w.lo[i]:hi], sign)
		}
		return
	}

	marks, from, next := w.marks[:0], 0, int32(0)
	for i, hi := range w.hi {
		lo := w.lo[i]
		if hi <= lo {
			out[i] = partial.Absent
			continue
		}
		for next = max(next, lo); next < hi; next++ {
			v := w.values[next] * sign
			if v != v {
				continue
			}
			for len(marks) > from && w.values[marks[len(marks)-1]]*sign > v {
				marks = marks[:len(marks)-1]
			}
			marks = append(marks, next)
		}
		for from < len(marks) && marks[from] < lo {
			from++
		}
		if out[i] = w.values[hi-1]; from < len(marks) { // otherwise all are NaN
			out[i] = w.values[marks[from]]
		}
	}
	w.marks = marks
}

// extremeOf is extreme for a single window, which is faster unless windows overlap much.
func extremeOf(vs []float64, sign float64) float64 {
	if len(vs) == 0 {
		return partial.Absent
	}
	for len(vs) > 1 && math.IsNaN(vs[0]) {
		vs = vs[1:]
	}

	best, bound := vs[0], vs[0]*sign
	for _, v := range vs[1:] {
		if v*sign < bound {
			best, bound = v, v*sign
		}
	}
	return best
}
