package series

import (
	"errors"
	"fmt"
	"math"

	"github.com/prometheus/prometheus/model/histogram"
)

// The range of bucket indexes. Prometheus computes the distance between two of them in 32 bits, and panics if that overflows.
// No float64 needs an index beyond ±275,000.
const (
	MinBucketIndex = -1 << 30
	MaxBucketIndex = 1<<30 - 1
)

// ErrTooManyBuckets marks the error of Normalize for a histogram that exceeds the limit.
var ErrTooManyBuckets = errors.New("too many buckets")

// Normalize validates a new histogram, and gives it the form in which it is stored. Every source of new samples calls it before
// anything keeps the histogram.
//
// It refuses what Prometheus refuses, what Prometheus can't query, and more than maxBuckets buckets or custom bounds, unless that
// is 0. It reduces a resolution that is too high, drops empty spans, and replaces a negative zero threshold, with which Go's client
// asks for a width of 0. Empty buckets are dropped only if the limit requires it.
//
// It does not write to a histogram that is normal already, so several goroutines may share one.
func (s Sample) Normalize(maxBuckets int) error {
	if s.H != nil {
		return normalize(intParts(s.H), s.H, maxBuckets)
	}
	return normalize(floatParts(s.FH), s.FH, maxBuckets)
}

// library has the methods that Prometheus' two kinds of histograms share.
type library interface {
	ReduceResolution(schema int32) error
	Validate() error
}

func normalize[T count](h histogramParts[T], lib library, maxBuckets int) error {
	if histogram.IsExponentialSchemaReserved(*h.schema) && *h.schema > histogram.ExponentialSchemaMax {
		// A reduction that fails would leave the histogram without its buckets.
		if !h.positive.consistent() || !h.negative.consistent() {
			return errors.New("its spans are out of order, or don't match its buckets")
		}
		if err := lib.ReduceResolution(histogram.ExponentialSchemaMax); err != nil {
			return err
		}
	}
	if err := lib.Validate(); err != nil {
		return err
	}
	if math.IsNaN(*h.zeroThreshold) {
		return errors.New("the zero threshold is NaN")
	}

	// The result of a query also has the empty buckets that chunks have added.
	if maxBuckets > 0 && h.buckets() > maxBuckets {
		h.compact()
	}
	if n := max(h.buckets(), len(*h.bounds)); maxBuckets > 0 && n > maxBuckets {
		return fmt.Errorf("%w: %d buckets or bounds, the limit is %d", ErrTooManyBuckets, n, maxBuckets)
	}

	for _, one := range [...]side[T]{h.positive, h.negative} {
		if spansWithin(*one.spans, MinBucketIndex, MaxBucketIndex) {
			continue
		}
		for index := range one.all {
			if index < MinBucketIndex || index > MaxBucketIndex {
				return fmt.Errorf("the bucket index %d is not between %d and %d", index, MinBucketIndex, MaxBucketIndex)
			}
		}
		one.confine(MinBucketIndex, MaxBucketIndex)
	}
	if *h.zeroThreshold < 0 {
		*h.zeroThreshold = 0
	}
	return nil
}

// MakeQueryable changes a stored histogram so that PromQL can compute with it. Releases up to 0.8.0 have stored histograms that
// Normalize refuses, and imports of chunks still bring them in.
//
// A zero threshold that is negative or NaN becomes 0, empty spans are dropped, and custom buckets lose their zero bucket.
// Buckets outside the range of indexes are added to the last one inside it, whose bounds are the same: 0 or infinite. The result's
// layout depends only on the original layout. Slices are replaced rather than modified, since iterators share them.
func (s Sample) MakeQueryable() {
	if h := s.H; h != nil && !isOrdinary(h.Schema, h.ZeroThreshold, h.CustomValues, h.PositiveSpans, h.NegativeSpans) {
		makeQueryable(intParts(h))
		if h.UsesCustomBuckets() {
			h.ZeroCount = 0
		}
	}
	if h := s.FH; h != nil && !isOrdinary(h.Schema, h.ZeroThreshold, h.CustomValues, h.PositiveSpans, h.NegativeSpans) {
		makeQueryable(floatParts(h))
		if h.UsesCustomBuckets() {
			h.ZeroCount = 0
		}
	}
}

// isOrdinary is a quick test for exponential histograms that need no change. It runs for each one that a query reads.
func isOrdinary(schema int32, zeroThreshold float64, bounds []float64, positive, negative []histogram.Span) bool {
	isExponential := !histogram.IsCustomBucketsSchema(schema) && bounds == nil
	return isExponential && zeroThreshold >= 0 &&
		spansWithin(positive, MinBucketIndex, MaxBucketIndex) && spansWithin(negative, MinBucketIndex, MaxBucketIndex)
}

func makeQueryable[T count](h histogramParts[T]) {
	lowest, highest := int32(MinBucketIndex), int32(MaxBucketIndex)
	if histogram.IsCustomBucketsSchema(*h.schema) {
		// The last bucket reaches to infinity without a bound of its own.
		if n := len(*h.bounds); n > 0 && math.IsInf((*h.bounds)[n-1], 1) {
			*h.bounds = (*h.bounds)[:n-1]
		}
		lowest, highest = 0, int32(len(*h.bounds))
		*h.zeroThreshold = 0
	} else {
		*h.bounds = nil
	}
	if *h.zeroThreshold < 0 || math.IsNaN(*h.zeroThreshold) {
		*h.zeroThreshold = 0
	}

	for _, one := range [...]side[T]{h.positive, h.negative} {
		if !spansWithin(*one.spans, lowest, highest) {
			one.confine(lowest, highest)
		}
	}
}

// Compact drops the empty buckets and spans of a histogram, whose spans must have as many buckets as it has. Unlike Prometheus'
// method, it takes linear time, and replaces the slices rather than modifying them.
func (s Sample) Compact() {
	if s.H != nil {
		intParts(s.H).compact()
	} else {
		floatParts(s.FH).compact()
	}
}

// histogramParts refers to the fields of a histogram of either kind.
type histogramParts[T count] struct {
	schema             *int32
	zeroThreshold      *float64
	bounds             *[]float64
	positive, negative side[T]
}

func intParts(h *histogram.Histogram) histogramParts[int64] {
	return histogramParts[int64]{
		schema: &h.Schema, zeroThreshold: &h.ZeroThreshold, bounds: &h.CustomValues,
		positive: side[int64]{spans: &h.PositiveSpans, values: &h.PositiveBuckets, isDeltas: true},
		negative: side[int64]{spans: &h.NegativeSpans, values: &h.NegativeBuckets, isDeltas: true},
	}
}

func floatParts(h *histogram.FloatHistogram) histogramParts[float64] {
	return histogramParts[float64]{
		schema: &h.Schema, zeroThreshold: &h.ZeroThreshold, bounds: &h.CustomValues,
		positive: side[float64]{spans: &h.PositiveSpans, values: &h.PositiveBuckets},
		negative: side[float64]{spans: &h.NegativeSpans, values: &h.NegativeBuckets},
	}
}

func (h histogramParts[T]) buckets() int { return len(*h.positive.values) + len(*h.negative.values) }

func (h histogramParts[T]) compact() {
	h.positive.compact()
	h.negative.compact()
}
