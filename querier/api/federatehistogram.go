package api

import (
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/prometheus/model/histogram"
	"google.golang.org/protobuf/proto"
)

// nativeHistogram converts a histogram to protobuf.
func nativeHistogram(h *histogram.FloatHistogram) *dto.Histogram {
	// Only an empty span tells a native histogram without buckets from a classic one, unless its zero bucket has a width.
	positive := h.PositiveSpans
	if len(positive)+len(h.NegativeSpans) == 0 && h.ZeroThreshold == 0 {
		positive = []histogram.Span{{}}
	}
	return &dto.Histogram{
		SampleCountFloat: proto.Float64(h.Count),
		SampleSum:        proto.Float64(h.Sum),
		Schema:           proto.Int32(h.Schema),
		ZeroThreshold:    proto.Float64(h.ZeroThreshold),
		ZeroCountFloat:   proto.Float64(h.ZeroCount),
		PositiveSpan:     bucketSpans(positive),
		PositiveCount:    h.PositiveBuckets,
		NegativeSpan:     bucketSpans(h.NegativeSpans),
		NegativeCount:    h.NegativeBuckets,
	}
}

func bucketSpans(spans []histogram.Span) []*dto.BucketSpan {
	var out []*dto.BucketSpan
	for _, s := range spans {
		out = append(out, &dto.BucketSpan{Offset: proto.Int32(s.Offset), Length: proto.Uint32(s.Length)})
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
	out := &dto.Histogram{SampleSum: proto.Float64(h.Sum)}
	sum := 0.0
	for i, le := range h.CustomValues {
		sum += counts[i]
		out.Bucket = append(out.Bucket, &dto.Bucket{UpperBound: proto.Float64(le), CumulativeCountFloat: proto.Float64(sum)})
	}

	// In the result of a rule, rounding may have left the count below the total of the buckets. The scraper derives the bucket
	// for +Inf from the count, and rejects a histogram in which that bucket is negative.
	count := h.Count
	if total := sum + counts[len(h.CustomValues)]; total > count {
		count = total
	}
	out.SampleCountFloat = proto.Float64(count)
	return out
}
