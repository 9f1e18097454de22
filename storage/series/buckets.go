package series

import (
	"cmp"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
)

// count is the type of a histogram's buckets.
type count interface{ int64 | float64 }

// side refers to the positive or the negative buckets of a histogram.
type side[T count] struct {
	spans  *[]histogram.Span
	values *[]T
	// isDeltas says that each value is the difference from the count of the bucket before.
	isDeltas bool
}

// all yields the index and the count of each bucket. Indexes wrap around at 32 bits, as they do in Prometheus. That restores them
// where a chunk has joined layouts that are too far apart for an offset.
func (s side[T]) all(yield func(int32, T) bool) {
	var index int32
	var current T
	values := *s.values
	for _, span := range *s.spans {
		index += span.Offset
		for _, v := range values[:span.Length] {
			if s.isDeltas {
				v += current
			}
			current = v
			if !yield(index, current) {
				return
			}
			index++
		}
		values = values[span.Length:]
	}
}

// consistent reports whether the spans ascend, stay within 32 bits, and have as many buckets as there are.
func (s side[T]) consistent() bool {
	var end, buckets int64
	for i, span := range *s.spans {
		end += int64(span.Offset) + int64(span.Length)
		buckets += int64(span.Length)
		if i > 0 && span.Offset < 0 || end-1 > math.MaxInt32 {
			return false
		}
	}
	return buckets == int64(len(*s.values))
}

// spansWithin reports whether spans ascend from lowest to highest at most, and none is empty.
func spansWithin(spans []histogram.Span, lowest, highest int32) bool {
	end, least := int64(0), int64(lowest)
	for _, span := range spans {
		end += int64(span.Offset)
		if span.Length == 0 || end < least {
			return false
		}
		end += int64(span.Length)
		least = end
	}
	return end-1 <= int64(highest)
}

// confine rewrites the buckets so that spansWithin holds. Those outside the range are added to the nearest one inside.
func (s side[T]) confine(lowest, highest int32) {
	type bucket struct {
		index int32
		count T
	}
	buckets := make([]bucket, 0, len(*s.values))
	for index, n := range s.all {
		buckets = append(buckets, bucket{min(max(index, lowest), highest), n})
	}
	slices.SortStableFunc(buckets, func(a, b bucket) int { return cmp.Compare(a.index, b.index) })

	w := s.rewrite()
	for i, b := range buckets {
		if next := i + 1; next < len(buckets) && buckets[next].index == b.index {
			buckets[next].count += b.count
		} else {
			w.add(b.index, b.count)
		}
	}
	*s.spans, *s.values = w.spans, w.values
}

// compact drops the empty buckets and spans.
func (s side[T]) compact() {
	w := s.rewrite()
	for index, n := range s.all {
		if n != 0 {
			w.add(index, n)
		}
	}
	*s.spans, *s.values = w.spans, w.values
}

// rewrite returns a writer with room for the same buckets.
func (s side[T]) rewrite() sideWriter[T] {
	return sideWriter[T]{
		spans:    slices.Grow([]histogram.Span(nil), len(*s.spans)),
		values:   slices.Grow([]T(nil), len(*s.values)),
		isDeltas: s.isDeltas,
	}
}

// sideWriter builds the spans and values of a side.
type sideWriter[T count] struct {
	spans    []histogram.Span
	values   []T
	isDeltas bool

	end  int64 // the index after the last bucket
	last T     // the count of the last bucket
}

// add appends a bucket.
func (w *sideWriter[T]) add(index int32, n T) {
	gap := int64(index) - w.end
	for ; gap > math.MaxInt32; gap -= math.MaxInt32 { // Only an empty span can bridge such a distance.
		w.spans = append(w.spans, histogram.Span{Offset: math.MaxInt32})
	}
	if gap != 0 || len(w.spans) == 0 {
		// A bucket that is out of order gets a negative offset, which is invalid.
		w.spans = append(w.spans, histogram.Span{Offset: int32(max(gap, math.MinInt32))})
	}
	w.spans[len(w.spans)-1].Length++

	value := n
	if w.isDeltas {
		value -= w.last
	}
	w.values = append(w.values, value)
	w.end, w.last = int64(index)+1, n
}
