package partial

import (
	"math"
	"math/bits"
	"slices"
)

func (c *Column) addRow(v Values) {
	c.rows = append(c.rows, Values{From: v.From, Floats: slices.Clone(v.Floats)})
}

// band is how many steps are converted from rows to columns at a time: as many as share a cache line.
const band = 8

// finishRows computes the quantile of all rows at each step. It returns false after an interruption.
func (c *Column) finishRows(interrupted func() error) ([]float64, bool) {
	// A band visits only the rows that reach into it.
	starting := make([][]int32, (c.span.Len()+band-1)/band)
	for i := range c.rows {
		if row := &c.rows[i]; len(row.Floats) > 0 {
			first := (row.From - c.span.From) / band
			starting[first] = append(starting[first], int32(i))
		}
	}

	out := absent(c.span.Len())
	var (
		columns [band][]float64
		active  []int32
	)
	for number, rows := range starting {
		if interrupted() != nil {
			return nil, false
		}
		if len(rows) > 0 {
			active = append(active, rows...)
			slices.Sort(active) // The order of series decides between zeros of different signs.
		}
		from := c.span.From + number*band
		active = c.transpose(&columns, from, active)
		for i, vs := range columns {
			if len(vs) > 0 {
				out[number*band+i] = quantile(c.Params[from+i], vs)
			}
		}
	}
	return out, true
}

// transpose collects the values that some rows have in the band that begins at a step. It returns the rows that go on
// after the band, in the memory of the given ones.
func (c *Column) transpose(columns *[band][]float64, from int, rows []int32) []int32 {
	for i := range columns {
		columns[i] = columns[i][:0]
	}
	remaining := rows[:0]
	for _, number := range rows {
		row := &c.rows[number]
		vs, into := row.Floats[max(from-row.From, 0):], columns[max(row.From-from, 0):]
		if len(vs) > len(into) {
			vs, remaining = vs[:len(into)], append(remaining, number)
		}
		for i, v := range vs {
			if !IsAbsent(v) {
				into[i] = append(into[i], v)
			}
		}
	}
	return remaining
}

// quantile interpolates between the two values next to rank q. It reorders the values.
func quantile(q float64, vs []float64) float64 {
	switch {
	case math.IsNaN(q):
		return math.NaN()
	case q < 0:
		return math.Inf(-1)
	case q > 1:
		return math.Inf(1)
	}
	rank := q * (float64(len(vs)) - 1)
	lower := math.Floor(rank)
	weight := rank - lower
	i := int(lower)
	low := selectAt(vs, i)
	if weight == 0 {
		return low
	}
	high := low
	if i+1 < len(vs) {
		high = selectAt(vs[i+1:], 0)
	}
	return low*(1-weight) + high*weight
}

// selectAt returns the value that vs[k] would have in sorted order, NaN first. It reorders the values so that none
// after k is less than those up to k.
func selectAt(vs []float64, k int) float64 {
	nans := 0
	for i, v := range vs {
		if math.IsNaN(v) {
			vs[i], vs[nans] = vs[nans], v
			nans++
		}
	}
	if k < nans {
		return vs[k]
	}
	lo, hi := nans, len(vs)-1
	for rounds := 2 * bits.Len(uint(len(vs))); lo < hi; rounds-- {
		if rounds == 0 { // The pivots were bad each time.
			slices.Sort(vs[lo : hi+1])
			break
		}
		i, j := partition(vs, lo, hi)
		switch {
		case k <= j:
			hi = j
		case k >= i:
			lo = i
		default:
			return vs[k]
		}
	}
	return vs[k]
}

// partition reorders vs[lo:hi+1] around a pivot and returns i > j: values up to j are not greater than those between,
// and values from i on not less.
func partition(vs []float64, lo, hi int) (i, j int) {
	a, b, c := vs[lo], vs[lo+(hi-lo)/2], vs[hi]
	pivot := max(min(a, b), min(max(a, b), c))
	i, j = lo, hi
	for i <= j {
		for vs[i] < pivot {
			i++
		}
		for vs[j] > pivot {
			j--
		}
		if i <= j {
			vs[i], vs[j] = vs[j], vs[i]
			i++
			j--
		}
	}
	return i, j
}
