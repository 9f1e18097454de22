package partial

import "math"

// addVariance uses Welford's method: it keeps the mean and the sum of squares of the differences to it.
func (c *Column) addVariance(at int, vs []float64) {
	for i, v := range vs {
		if IsAbsent(v) {
			continue
		}
		i += at
		c.counts[i]++
		if c.counts[i] == 1 {
			c.comp[i], c.values[i] = v, 0
			if math.IsNaN(v) || math.IsInf(v, 0) {
				c.values[i] = math.NaN()
			}
			continue
		}
		delta := v - c.comp[i]
		c.comp[i] += delta / c.counts[i]
		c.values[i] += delta * (v - c.comp[i])
	}
}

// spreadLimit is how many times smaller than the mean the standard deviation may be for a merge. The sum of squares
// loses digits with that ratio, and which ones depends on the order. At this limit, 20,000 values in up to four parts
// gave the same result within 1e-13.
const spreadLimit = 1e3

// mergeVariance uses Chan's method. It returns false if the order of adding decides the result: for values that are not
// finite, and after losing too many digits.
func (c *Column) mergeVariance(other *Column) bool {
	for i, m := range other.counts {
		n := c.counts[i]
		switch {
		case m == 0:
			continue
		case n == 0:
			c.counts[i], c.comp[i], c.values[i] = m, other.comp[i], other.values[i]
			continue
		}
		all := n + m
		delta := other.comp[i] - c.comp[i]
		mean := c.comp[i] + delta*(m/all)
		squares := c.values[i] + other.values[i] + delta*delta*(n*m/all)
		switch {
		case math.IsNaN(squares) || math.IsInf(squares, 0):
			return false
		case squares > 0 && mean*mean > squares/all*(spreadLimit*spreadLimit):
			return false
		}
		c.counts[i], c.comp[i], c.values[i] = all, mean, squares
	}
	return true
}

func (c *Column) finishVariance() {
	for i, v := range c.values {
		if IsAbsent(v) {
			continue
		}
		if v /= c.counts[i]; c.Op == Stddev {
			v = math.Sqrt(v)
		}
		c.values[i] = v
	}
}
