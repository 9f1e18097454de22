package eval

import (
	"math"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
)

// The engine adds the values of each window separately, with compensation. So its sums are nearly always the exact
// ones, rounded. A running sum of plain floats would not be. If windows overlap much, totals has the sum of all values
// up to each one, as two floats with twice the digits. A window's sum is the difference of two totals: again the exact
// one, rounded. This loses digits if the sum is tiny beside the totals. Such windows are added value by value, as are
// all windows of a series with infinite values or NaN.

// total is the sum of the values up to one, with its rounding error.
type total struct{ sum, lost float64 }

// overlapPays is in how many windows a sample must lie on average, so that totals take less time.
const overlapPays = 3

// findTotals sets w.totals, which has one element more than there are values. It returns the least sum for which the
// difference of two totals is exact enough; infinity says that none is.
func (w *work) findTotals() float64 {
	if w.seen < int64(overlapPays*len(w.values)) {
		return math.Inf(1)
	}
	w.totals = append(w.totals[:0], total{})
	var t total
	magnitude := 0.0
	for _, v := range w.values {
		t.sum, t.lost = addExactly(t.sum, v, t.lost)
		magnitude += math.Abs(v)
		w.totals = append(w.totals, t)
	}
	n := float64(len(w.values))
	least := magnitude * n * n * 0x1p-62
	if !(magnitude < math.MaxFloat64/4) {
		return math.Inf(1)
	}
	return least
}

// addExactly adds v to sum, and the rounding error to lost.
func addExactly(sum, v, lost float64) (float64, float64) {
	t := sum + v
	part := t - sum
	return t, lost + ((sum - (t - part)) + (v - part))
}

// sumOf returns the sum of the values from lo up to hi, and whether it is exact enough.
func (w *work) sumOf(lo, hi int32, least float64) (float64, bool) {
	if math.IsInf(least, 1) {
		return 0, false
	}
	a, b := w.totals[lo], w.totals[hi]
	sum, lost := addExactly(b.sum, -a.sum, b.lost-a.lost)
	sum += lost
	return sum, math.Abs(sum) >= least
}

func (w *work) sum(out []float64) {
	w.summed(out, func(sum, _ float64) float64 { return sum }, add)
}

func (w *work) avg(out []float64) {
	w.summed(out, func(sum, n float64) float64 { return sum / n }, mean)
}

// summed computes each window's result from its sum and number of values, or from the values if the sum is not exact
// enough.
func (w *work) summed(out []float64, of func(sum, n float64) float64, exact func(vs []float64) float64) {
	least := w.findTotals()
	for i, hi := range w.hi {
		lo := w.lo[i]
		if hi <= lo {
			out[i] = partial.Absent
		} else if sum, ok := w.sumOf(lo, hi, least); ok {
			out[i] = of(sum, float64(hi-lo))
		} else if w.GivesUp(int(hi - lo)) {
			return
		} else {
			out[i] = exact(w.values[lo:hi])
		}
	}
}

// finiteSum adds values to a sum without a branch. Unless something overflows or is NaN, which ok reports, the sum and
// its rounding error are bit for bit those of chunk.Kahan.
func finiteSum(sum float64, vs []float64) (_, lost float64, ok bool) {
	for _, v := range vs {
		sum, lost = addExactly(sum, v, lost)
	}
	return sum, lost, math.Abs(sum)+math.Abs(lost) <= math.MaxFloat64
}

// add returns the sum, computed as the engine does.
func add(vs []float64) float64 {
	if sum, lost, ok := finiteSum(0, vs); ok {
		return sum + lost
	}

	var sum, comp float64
	for _, v := range vs {
		sum, comp = chunk.Kahan(v, sum, comp)
	}
	if !math.IsInf(sum, 0) {
		sum += comp
	}
	return sum
}

// mean returns the sum divided by the number of values. If the sum exceeds the range of floats, it continues with a
// running mean.
func mean(vs []float64) float64 {
	n := float64(len(vs))
	if sum, lost, ok := finiteSum(vs[0], vs[1:]); ok {
		return float64(sum/n) + float64(lost/n)
	}

	sum, comp := vs[0], 0.0
	for i, v := range vs[1:] {
		next, c := chunk.Kahan(v, sum, comp)
		if math.IsInf(next, 0) {
			return runningMean(sum/float64(i+1), comp/float64(i+1), i+1, vs[i+1:])
		}
		sum, comp = next, c
	}
	return float64(sum/n) + float64(comp/n)
}

// runningMean continues from the mean of n values.
func runningMean(mean, comp float64, n int, vs []float64) float64 {
	for _, v := range vs {
		n++
		count := float64(n)
		q := (count - 1) / count
		mean, comp = chunk.Kahan(v/count, float64(q*mean), float64(q*comp))
	}
	return mean + comp
}
