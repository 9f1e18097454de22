package chunk

import (
	"math"

	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/storage/series"
)

// All histograms in a chunk of tsdb/chunkenc have the same buckets. When one arrives with other buckets, the library recodes the chunk
// to the union of both layouts, without any limit. A Builder begins a new chunk instead if the union would be too large.
//
// Releases up to 0.8.0 did not, and their checkpoints, parts and backups may have overgrown chunks: with more buckets than a
// histogram may have, or with offsets that have overflowed. Readers get the original samples back by dropping the empty buckets.

const (
	// MaxBuckets limits the buckets of a histogram on each side, far above what clients send.
	MaxBuckets = 1 << 16
	// maxOvergrownBuckets limits those of a chunk. None has more, since a chunk is closed at maxChunkBytes, and each of its buckets
	// takes a bit in each sample.
	maxOvergrownBuckets = 1 << 18

	// maxUnionBuckets limits the buckets of a chunk that has more than any of its samples. It is the default limit for new
	// histograms, so that remote write can pass each sample on to another cluster.
	maxUnionBuckets = 10_000
	// maxUnionCells limits the buckets of all samples of a chunk that is recoded, as maxChunkBytes does for one that is not.
	maxUnionCells = 8 * maxChunkBytes
)

// shape is what a Builder remembers of a layout.
type shape struct {
	buckets int32
	// distant says that an index is out of range, so that the distance to another may not fit into an offset.
	distant bool
}

// spansOf returns the spans of a histogram of either kind.
func spansOf(s series.Sample) (positive, negative []histogram.Span) {
	if s.H != nil {
		return s.H.PositiveSpans, s.H.NegativeSpans
	}
	return s.FH.PositiveSpans, s.FH.NegativeSpans
}

func shapeOf(s series.Sample) (sh shape) {
	positive, negative := spansOf(s)
	for _, spans := range [2][]histogram.Span{positive, negative} {
		end := int64(0)
		for _, span := range spans {
			begin := end + int64(span.Offset)
			end = begin + int64(span.Length)
			sh.buckets += int32(span.Length)
			sh.distant = sh.distant || begin < series.MinBucketIndex || end-1 > series.MaxBucketIndex
		}
	}
	return sh
}

// outgrows reports whether the open chunk would become too large if it took the buckets of a histogram, which is no stale marker.
func (b *Builder) outgrows(s series.Sample) bool {
	own, open, samples := shapeOf(s), b.shape(), b.Len()+1
	fits := func(buckets int) bool { return buckets <= maxUnionBuckets && buckets*samples <= maxUnionCells }
	if !own.distant && !open.distant && fits(int(own.buckets+open.buckets)) {
		return false
	}

	reader := bitReader{b: b.open.Bytes()[libraryHeaderBytes:]}
	l := reader.layout()
	positive, negative := spansOf(s)
	union := int(own.buckets+open.buckets) - sharedBuckets(l.positive, positive) - sharedBuckets(l.negative, negative)
	switch {
	case union == int(own.buckets) && union == int(open.buckets):
		return false
	case own.distant || open.distant:
		return true
	case union == int(open.buckets):
		return false
	case union == int(own.buckets):
		return union*samples > maxUnionCells
	}
	return !fits(union)
}

// sharedBuckets returns the number of buckets that two lists of spans have in common.
func sharedBuckets(a, b []histogram.Span) (shared int) {
	var aEnd, bEnd int64 // of the spans before the first ones
	for len(a) > 0 && len(b) > 0 {
		aFrom, bFrom := aEnd+int64(a[0].Offset), bEnd+int64(b[0].Offset)
		aTo, bTo := aFrom+int64(a[0].Length), bFrom+int64(b[0].Length)
		shared += int(max(min(aTo, bTo)-max(aFrom, bFrom), 0))
		if aTo < bTo {
			a, aEnd = a[1:], aTo
		} else {
			b, bEnd = b[1:], bTo
		}
	}
	return shared
}

// overgrownSpans reports whether spans have more buckets than a histogram may have, or offsets that have overflowed.
func overgrownSpans(spans []histogram.Span) bool {
	var buckets, end int64
	for i, span := range spans {
		if i > 0 && span.Offset < 0 {
			return true
		}
		buckets += int64(span.Length)
		end += int64(span.Offset) + int64(span.Length)
	}
	return buckets > MaxBuckets || end > math.MaxInt32
}

// overgrown reports whether c is a chunk of tsdb/chunkenc whose layout no Builder would make.
func (c Chunk) overgrown() bool {
	if _, isHistograms := packedKind(c.Enc); !isHistograms {
		return false
	}
	if _, err := libraryChunk(c); err != nil {
		return false // Whoever decodes it reports that.
	}
	reader := bitReader{b: c.Data[libraryHeaderBytes:]}
	l := reader.layout()
	return overgrownSpans(l.positive) || overgrownSpans(l.negative)
}

// asAppended drops the empty buckets of a sample from an overgrown chunk, and returns the sample.
func asAppended(s series.Sample) series.Sample {
	if s.Kind() == series.Float {
		return s
	}
	if positive, negative := spansOf(s); overgrownSpans(positive) || overgrownSpans(negative) {
		s.Compact()
	}
	return s
}
