package api

import (
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/prometheus/model/histogram"
)

// nativeHistogram converts a histogram to protobuf.
func nativeHistogram(h *histogram.FloatHistogram) *dto.Histogram {
	// Only an empty span tells a native histogram without buckets from a classic one, unless its zero bucket has a width.
	positive := h.PositiveSpans
	if len(positive)+len(h.NegativeSpans) == 0 && h.ZeroThreshold == 0 {
		positive = []histogram.Span{{}}
	}
	return &dto.Histogram{
		SampleCountFloat: new(h.Count),
		SampleSum:        new(h.Sum),
		Schema:           new(h.Schema),
		ZeroThreshold:    new(h.ZeroThreshold),
		ZeroCountFloat:   new(h.ZeroCount),
		PositiveSpan:     bucketSpans(positive),
		PositiveCount:    h.PositiveBuckets,
		NegativeSpan:     bucketSpans(h.NegativeSpans),
		NegativeCount:    h.NegativeBuckets,
	}
}

func bucketSpans(spans []histogram.Span) []*dto.BucketSpan {
	var out []*dto.BucketSpan
	for _, s := range spans {
		out = append(out, &dto.BucketSpan{Offset: new(s.Offset), Length: new(s.Length)})
	}
	return out
}

// classicHistogram converts a histogram with custom buckets to one with cumulative buckets, which every format
// supports. The encoder adds the bucket for +Inf.
func classicHistogram(h *histogram.FloatHistogram) *dto.Histogram {
	// Buckets outside of the spans are empty.
	counts := make([]float64, len(h.CustomValues)+1)
	for it := h.PositiveBucketIterator(); it.Next(); {
		if b := it.At(); b.Index >= 0 && int(b.Index) < len(counts) {
			counts[b.Index] = b.Count
		}
	}
	out := &dto.Histogram{SampleSum: new(h.Sum)}
	sum := 0.0
	for i, le := range h.CustomValues {
		sum += counts[i]
		out.Bucket = append(out.Bucket, &dto.Bucket{UpperBound: new(le), CumulativeCountFloat: new(sum)})
	}

	// In the result of a rule, rounding may have left the count below the total of the buckets. The scraper derives the bucket
	// for +Inf from the count, and rejects a histogram in which that bucket is negative.
	count := h.Count
	if total := sum + counts[len(h.CustomValues)]; total > count {
		count = total
	}
	out.SampleCountFloat = new(count)
	return out
}
