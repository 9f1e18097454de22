package chunk

import "github.com/barograph-db/barograph/storage/series"

// ShortSamples is the length of the shortest chunks that a head makes when it is short of memory. Shorter ones would save
// little, since most of their memory does not depend on the length.
const ShortSamples = 16

const (
	// BuilderBytes is the memory of a new Builder.
	BuilderBytes = 176
	// closedBytes is that of a place in its list of closed chunks.
	closedBytes = 64
	// ownerBytes is what a head needs to find the Builder of a series.
	ownerBytes = 44
	// shortFloatBytes is the buffer of an Open with ShortSamples floats that have all their digits.
	shortFloatBytes = 160
)

// ShortCost returns about how much more memory a short open chunk needs for samples like s than for plain floats.
func ShortCost(s series.Sample) int {
	// The size of an encoded sample. Integer buckets mostly change by little, and computed ones in all their digits.
	var sampleBytes int
	switch {
	case s.H != nil:
		sampleBytes = 16 + len(s.H.PositiveBuckets) + len(s.H.NegativeBuckets) + len(s.H.CustomValues)/4 // The bounds are encoded once.
	case s.FH != nil:
		sampleBytes = 24 + 8*(len(s.FH.PositiveBuckets)+len(s.FH.NegativeBuckets))
	case s.ST != 0:
		sampleBytes = 10
	default:
		return 0
	}
	return ownerBytes + BuilderBytes + closedBytes + appenderBytes(s) + ShortSamples*sampleBytes - shortFloatBytes
}

// appenderBytes returns the memory of the library's chunk and appender for samples like s, without the encoded data.
func appenderBytes(s series.Sample) int {
	const (
		floatBytes, histogramBytes = 96, 320
		// An appender has the last value of each bucket, and its last change or its window of bits.
		bucketBytes, spanBytes, boundBytes = 16, 8, 8
	)
	switch {
	case s.H != nil:
		h := s.H
		return histogramBytes + bucketBytes*(len(h.PositiveBuckets)+len(h.NegativeBuckets)) +
			spanBytes*(len(h.PositiveSpans)+len(h.NegativeSpans)) + boundBytes*len(h.CustomValues)
	case s.FH != nil:
		h := s.FH
		return histogramBytes + bucketBytes*(len(h.PositiveBuckets)+len(h.NegativeBuckets)) +
			spanBytes*(len(h.PositiveSpans)+len(h.NegativeSpans)) + boundBytes*len(h.CustomValues)
	}
	return floatBytes
}
