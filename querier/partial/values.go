package partial

import (
	"math"
	"slices"
	"strconv"
)

// MaxCells is the most counts of a group with CountValues: one for each value and step. With more, such as with values
// that hardly ever repeat, only the engine can compute the result.
const MaxCells = 1 << 20

// counted has the counts of CountValues: a row of steps for each value, in the order in which the values first came.
type counted struct {
	values []float64
	rows   [][]float64 // Absent where no series has the value
	index  map[uint64]int
	last   int // the row of the latest value, since most values stay the same for many steps
}

// row returns the row of a value, nil if there are too many values.
func (c *Column) row(v float64) []float64 {
	t := &c.counted
	bits := math.Float64bits(v)
	if math.IsNaN(v) {
		bits = math.Float64bits(math.NaN()) // All NaNs have the same text.
	}
	if t.last < len(t.values) && math.Float64bits(t.values[t.last]) == bits {
		return t.rows[t.last]
	}
	i, ok := t.index[bits]
	if !ok {
		if i = len(t.values); (i+1)*c.Steps > max(MaxCells, c.Steps) {
			return nil
		}
		if t.index == nil {
			t.index = map[uint64]int{}
		}
		t.index[bits] = i
		t.values, t.rows = append(t.values, math.Float64frombits(bits)), append(t.rows, absent(c.span.Len()))
	}
	t.last = i
	return t.rows[i]
}

// addCounts adds one for each value, or the numbers in counts.
func (c *Column) addCounts(at int, vs, counts []float64) {
	for i, v := range vs {
		if IsAbsent(v) || c.refused {
			continue
		}
		row := c.row(v)
		if row == nil {
			c.refused, c.counted = true, counted{}
			return
		}
		n := 1.0
		if counts != nil {
			n = counts[i]
		}
		if IsAbsent(row[at+i]) {
			row[at+i] = 0
		}
		row[at+i] += n
	}
}

func (c *Column) mergeCounts(other *Column) {
	for i, counts := range other.counted.rows {
		vs := slices.Clone(counts)
		for j, n := range counts {
			if !IsAbsent(n) {
				vs[j] = other.counted.values[i]
			}
		}
		c.addCounts(0, vs, counts)
	}
}

// Cells returns how many counts the column has.
func (c *Column) Cells() int64 { return int64(len(c.counted.values)) * int64(c.span.Len()) }

func (c *Column) finishCounts() []Result {
	all := make([]Result, len(c.counted.values))
	for i, v := range c.counted.values {
		all[i] = Result{Value: strconv.FormatFloat(v, 'f', -1, 64), Values: c.spanning(c.counted.rows[i])}
	}
	return all
}
