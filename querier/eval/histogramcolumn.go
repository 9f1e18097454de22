package eval

import (
	"slices"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/querier/partial"
)

// histogramColumn has a histogram or nil for each step of a series. The next series reuses its memory.
type histogramColumn struct {
	steps []*histogram.FloatHistogram
	owned []histogram.FloatHistogram // see own

	take  func(bytes int64) error
	taken int64
}

// reset empties the column for a series. It takes the memory for an own histogram of some size at each step.
func (c *histogramColumn) reset(steps, ownBytes int) error {
	const pointerBytes = 8
	if growth := int64(steps)*int64(pointerBytes+ownBytes) - c.taken; growth > 0 {
		c.taken += growth
		if err := c.take(growth); err != nil {
			return err
		}
	}
	c.steps = resized(c.steps, steps)
	clear(c.steps)
	return nil
}

// share resets the column to histograms that belong to an operand.
func (c *histogramColumn) share(histograms []*histogram.FloatHistogram) error {
	if err := c.reset(len(histograms), 0); err != nil {
		return err
	}
	copy(c.steps, histograms)
	return nil
}

// own gives a step a histogram that the caller must overwrite, and returns it. Its slices can be reused.
func (c *histogramColumn) own(step int) *histogram.FloatHistogram {
	if len(c.owned) < len(c.steps) {
		c.owned = slices.Grow(c.owned, len(c.steps)-len(c.owned))[:len(c.steps)]
	}
	c.steps[step] = &c.owned[step]
	return c.steps[step]
}

// scale sets a step to the result of an operation on a copy of h, and returns it.
func (c *histogramColumn) scale(step int, h *histogram.FloatHistogram, by scaling, number float64) *histogram.FloatHistogram {
	own := c.own(step)
	h.CopyTo(own)
	by(own, number)
	return own
}

// scaling changes a histogram in place.
type scaling func(h *histogram.FloatHistogram, number float64)

func multiply(h *histogram.FloatHistogram, factor float64) { h.Mul(factor).Compact(0) }

func divide(h *histogram.FloatHistogram, divisor float64) { h.Div(divisor).Compact(0) }

func negate(h *histogram.FloatHistogram, _ float64) { h.Mul(-1) }

// largestSize returns the size of the largest histogram, or 0 if all are nil.
func largestSize(histograms []*histogram.FloatHistogram) int {
	largest := 0
	for _, h := range histograms {
		if h != nil {
			largest = max(largest, h.Size())
		}
	}
	return largest
}

// cloneHistograms copies histograms, with one allocation for each kind of element. It returns nil if all are nil.
func cloneHistograms(histograms []*histogram.FloatHistogram) []*histogram.FloatHistogram {
	var count, spanCount, bucketCount int
	for _, h := range histograms {
		if h != nil {
			count++
			spanCount += len(h.PositiveSpans) + len(h.NegativeSpans)
			bucketCount += len(h.PositiveBuckets) + len(h.NegativeBuckets)
		}
	}
	if count == 0 {
		return nil
	}

	clones := make([]*histogram.FloatHistogram, len(histograms))
	structs := make([]histogram.FloatHistogram, count)
	spans, buckets := make([]histogram.Span, spanCount), make([]float64, bucketCount)
	for i, h := range histograms {
		if h == nil {
			continue
		}
		clone := &structs[0]
		structs = structs[1:]
		*clone = *h // Bounds are never modified.
		clone.PositiveSpans, clone.NegativeSpans = moveInto(&spans, h.PositiveSpans), moveInto(&spans, h.NegativeSpans)
		clone.PositiveBuckets, clone.NegativeBuckets = moveInto(&buckets, h.PositiveBuckets), moveInto(&buckets, h.NegativeBuckets)
		clones[i] = clone
	}
	return clones
}

// moveInto copies elements to the beginning of room, and cuts the copy off.
func moveInto[T any](room *[]T, elements []T) []T {
	if len(elements) == 0 {
		return nil
	}
	n := copy(*room, elements)
	clone := (*room)[:n:n]
	*room = (*room)[n:]
	return clone
}

// hasHistograms reports whether some series of a result may have histograms.
func (r *Result) hasHistograms() bool {
	return slices.ContainsFunc(r.Series, func(s Series) bool { return s.Histograms != nil })
}

// presence returns the series with a float in place of each histogram, for operations that only ask at which steps they have a value.
func (r *Result) presence(take func(bytes int64) error) ([]Series, error) {
	if !r.hasHistograms() {
		return r.Series, nil
	}

	all := slices.Clone(r.Series)
	for i := range all {
		s := &all[i]
		if err := take(groupBytes + floatBytes*int64(len(s.Floats))); err != nil {
			return nil, err
		}
		floats := slices.Clone(s.Floats)
		for step, h := range s.Histograms {
			if h != nil {
				floats[step] = 1
			}
		}
		s.Values = partial.Values{From: s.From, Floats: floats}
	}
	return all, nil
}
