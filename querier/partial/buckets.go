package partial

import (
	"math"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/storage/chunk"
)

// SameBounds reports whether the buckets of two histograms have the same bounds wherever they have the same index.
func SameBounds(a, b *histogram.FloatHistogram) bool {
	return a.Schema == b.Schema && a.ZeroThreshold == b.ZeroThreshold && histogram.CustomBucketBoundsMatch(a.CustomValues, b.CustomValues)
}

// ClearOfZeroBucket reports whether a histogram certainly has no bucket within its zero bucket. Prometheus leaves such buckets out
// when it adds or subtracts the histogram.
func ClearOfZeroBucket(h *histogram.FloatHistogram) bool {
	if h.UsesCustomBuckets() {
		return true
	}

	// The threshold is less than 2^limit, and the upper bound of the bucket with index i is 2^(i / 2^schema).
	const mantissaBits, bias = 52, 1022
	limit := int64(math.Float64bits(h.ZeroThreshold)>>mantissaBits) - bias
	isClear := func(spans []histogram.Span) bool {
		switch {
		case len(spans) == 0:
			return true
		case h.Schema < 0:
			return int64(spans[0].Offset)<<-h.Schema >= limit
		}
		return int64(spans[0].Offset)>>h.Schema >= limit
	}
	return isClear(h.PositiveSpans) && isClear(h.NegativeSpans)
}

// addInPlace adds a histogram to the sum with the same result as KahanAdd, but several times as fast. It returns false and changes
// nothing unless the sum already has all its buckets, as it does after the first few series of a group.
func (t *total) addInPlace(h *histogram.FloatHistogram) bool {
	sum, comp := t.sum, t.comp
	if comp == nil || h.CounterResetHint != sum.CounterResetHint || !SameBounds(h, sum) || !ClearOfZeroBucket(h) {
		return false
	}
	var room [2][32]int32
	positive, ok := locateSpans(room[0][:0], h.PositiveSpans, sum.PositiveSpans)
	if !ok {
		return false
	}
	negative, ok := locateSpans(room[1][:0], h.NegativeSpans, sum.NegativeSpans)
	if !ok {
		return false
	}

	sum.Count, comp.Count = chunk.Kahan(h.Count, sum.Count, comp.Count)
	sum.Sum, comp.Sum = chunk.Kahan(h.Sum, sum.Sum, comp.Sum)
	sum.ZeroCount, comp.ZeroCount = chunk.Kahan(h.ZeroCount, sum.ZeroCount, comp.ZeroCount)
	addSpans(sum.PositiveBuckets, comp.PositiveBuckets, positive, h.PositiveSpans, h.PositiveBuckets)
	addSpans(sum.NegativeBuckets, comp.NegativeBuckets, negative, h.NegativeSpans, h.NegativeBuckets)
	return true
}

// locateSpans appends the position of each span's first bucket among the buckets of other spans. It returns false if these lack one.
func locateSpans(positions []int32, spans, within []histogram.Span) ([]int32, bool) {
	// The other spans have all buckets with an index in [from, to). The one with index to would be at position count.
	var from, to, count, index int32
	begun := false
	for _, span := range spans {
		index += span.Offset
		end := index + int32(span.Length)
		for !begun || to < end {
			if len(within) == 0 {
				return nil, false
			}
			next := within[0]
			if next.Offset != 0 || !begun { // Otherwise it continues the range.
				from = to + next.Offset
			}
			to += next.Offset + int32(next.Length)
			count += int32(next.Length)
			within, begun = within[1:], true
		}
		if index < from {
			return nil, false
		}
		positions = append(positions, count-(to-index))
		index = end
	}
	return positions, true
}

// addSpans adds the buckets of each span to the sums from its position on.
func addSpans(sums, comps []float64, positions []int32, spans []histogram.Span, buckets []float64) {
	for i, span := range spans {
		own := buckets[:span.Length]
		buckets = buckets[len(own):]
		sum, comp := sums[positions[i]:][:len(own)], comps[positions[i]:][:len(own)]
		for j, count := range own {
			sum[j], comp[j] = chunk.Kahan(count, sum[j], comp[j])
		}
	}
}
