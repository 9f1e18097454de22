package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/prometheus/model/histogram"
)

// histogram converts a classic or a native histogram, or one that is both.
func (m *pushedMetric) histogram() (*dto.Histogram, error) {
	var (
		p       numberParser
		classic = m.ClassicBuckets
		native  []nativeBucket
		err     error
	)
	isNative := bytes.HasPrefix(m.Buckets, []byte("["))
	switch {
	case isNative:
		err = json.Unmarshal(m.Buckets, &native)
	case m.Buckets != nil:
		err = json.Unmarshal(m.Buckets, &classic)
	}
	if err != nil {
		return nil, fmt.Errorf("read the buckets: %w", err)
	}
	count := p.parse(m.Count)
	h := &dto.Histogram{SampleSum: new(p.parse(m.Sum))}
	whole := isCount(count) && !slices.ContainsFunc(native, func(b nativeBucket) bool { return !isCount(b.count) })
	for _, text := range classic {
		whole = whole && isCount(p.parse(text))
	}
	if whole {
		h.SampleCount = new(uint64(count))
	} else {
		h.SampleCountFloat = &count
	}
	for bound, text := range classic {
		b, n := &dto.Bucket{UpperBound: new(p.parse(bound))}, p.parse(text)
		if whole {
			b.CumulativeCount = new(uint64(n))
		} else {
			b.CumulativeCountFloat = &n
		}
		h.Bucket = append(h.Bucket, b)
	}
	slices.SortFunc(h.Bucket, func(a, b *dto.Bucket) int { return cmp.Compare(a.GetUpperBound(), b.GetUpperBound()) })
	if m.ZeroThreshold != "" {
		h.ZeroThreshold = new(p.parse(m.ZeroThreshold))
	}
	if p.err != nil || !isNative {
		return h, p.err
	}
	h.Schema = m.Schema
	return h, addNativeBuckets(h, native)
}

// isCount reports whether an integer histogram can hold a number.
func isCount(v float64) bool { return v >= 0 && v < math.MaxInt64 && v == math.Trunc(v) }

// nativeBucket is a bucket of a native histogram. Its JSON is that of Prometheus' query API: a number that says which
// bounds are inclusive, and then the bounds and the count as strings.
type nativeBucket struct{ lower, upper, count float64 }

// UnmarshalJSON implements json.Unmarshaler.
func (b *nativeBucket) UnmarshalJSON(text []byte) error {
	var (
		inclusive           int
		lower, upper, count string
		p                   numberParser
	)
	if err := json.Unmarshal(text, &[]any{&inclusive, &lower, &upper, &count}); err != nil {
		return err
	}
	*b = nativeBucket{lower: p.parse(lower), upper: p.parse(upper), count: p.parse(count)}
	return p.err
}

// isZero reports whether this is the zero bucket, which is the only one that is symmetric.
func (b nativeBucket) isZero() bool { return b.lower == -b.upper }

// exponents returns the binary logarithms of the absolute values of the bounds, the one closer to zero first.
func (b nativeBucket) exponents() (inner, outer float64) {
	lower, upper := math.Log2(math.Abs(b.lower)), math.Log2(math.Abs(b.upper))
	return min(lower, upper), max(lower, upper)
}

// schemaOf derives the schema, which a Pushgateway does not show, from the width of the buckets. Without buckets it
// returns the highest, since only a change to a lower schema does not count as a counter reset.
func schemaOf(buckets []nativeBucket) int32 {
	schema := float64(histogram.ExponentialSchemaMax)
	for _, b := range buckets {
		if inner, outer := b.exponents(); !b.isZero() && !math.IsInf(inner, 0) && !math.IsInf(outer, 0) && outer > inner {
			schema = min(schema, math.Round(-math.Log2(outer-inner)))
		}
	}
	return int32(schema)
}

// index returns the index of the bucket in a schema.
func (b nativeBucket) index(schema int32) (int32, error) {
	inner, outer := b.exponents()
	index := math.Ldexp(outer, int(schema))
	if math.IsInf(outer, 1) { // The bucket for infinite observations follows the one with the largest float.
		index = math.Ldexp(inner, int(schema)) + 1
	}
	if off := math.Abs(index - math.Round(index)); math.IsNaN(off) || off > 1e-6 || b.lower >= b.upper || b.lower < 0 && b.upper > 0 {
		return 0, fmt.Errorf("the bucket from %s to %s is not one of schema %d",
			strconv.FormatFloat(b.lower, 'g', -1, 64), strconv.FormatFloat(b.upper, 'g', -1, 64), schema)
	}
	return int32(math.Round(index)), nil
}

// addNativeBuckets adds the buckets to h, as integers unless its count is a float.
func addNativeBuckets(h *dto.Histogram, buckets []nativeBucket) error {
	if h.Schema == nil {
		h.Schema = new(schemaOf(buckets))
	}
	if !histogram.IsExponentialSchema(h.GetSchema()) {
		return errors.New("the buckets are not those of an exponential schema")
	}
	var zero float64
	positive, negative := map[int32]float64{}, map[int32]float64{}
	for _, b := range buckets {
		if b.isZero() {
			zero, h.ZeroThreshold = b.count, &b.upper
			continue
		}
		index, err := b.index(h.GetSchema())
		if err != nil {
			return err
		}
		if b.upper > 0 {
			positive[index] += b.count
		} else {
			negative[index] += b.count
		}
	}
	var positiveCounts, negativeCounts []float64
	h.PositiveSpan, positiveCounts = spansOf(positive)
	h.NegativeSpan, negativeCounts = spansOf(negative)
	if len(positive)+len(negative) == 0 { // An empty span marks the histogram as native.
		h.PositiveSpan = []*dto.BucketSpan{{Offset: new(int32(0)), Length: new(uint32(0))}}
	}
	if h.SampleCountFloat != nil {
		h.ZeroCountFloat, h.PositiveCount, h.NegativeCount = &zero, positiveCounts, negativeCounts
	} else {
		h.ZeroCount, h.PositiveDelta, h.NegativeDelta = new(uint64(zero)), deltasOf(positiveCounts), deltasOf(negativeCounts)
	}
	return nil
}

// spansOf encodes counts by index as spans of consecutive indexes, and the counts in their order.
func spansOf(byIndex map[int32]float64) (spans []*dto.BucketSpan, counts []float64) {
	var next int32
	for _, index := range slices.Sorted(maps.Keys(byIndex)) {
		if len(spans) == 0 || index != next {
			spans = append(spans, &dto.BucketSpan{Offset: new(index - next), Length: new(uint32(0))})
		}
		*spans[len(spans)-1].Length++
		counts, next = append(counts, byIndex[index]), index+1
	}
	return spans, counts
}

// deltasOf returns the difference of each count to the one before.
func deltasOf(counts []float64) (deltas []int64) {
	var previous int64
	for _, n := range counts {
		deltas, previous = append(deltas, int64(n)-previous), int64(n)
	}
	return deltas
}
