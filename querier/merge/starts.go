package merge

import (
	"slices"

	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/chunk"
)

// Start timestamps are stored as they were sent, even if they lie after their sample because one clock was a
// millisecond ahead of another. Barograph 0.1 stored those as unknown. The next sample has the same start timestamp, so
// it looks like the first one after a reset, and increase() would add the whole counter again.
//
// So a sample without a start timestamp gets that of the next sample, if it lies just after the sample itself. This
// hides no reset: a counter that was reset so soon after a sample has a smaller value next.

// maxAhead is the most milliseconds by which a start timestamp may be later than its sample.
const maxAhead = 1000

// AtST is the current start timestamp, 0 where it is unknown.
func (it *SampleIterator) AtST() int64 {
	st := it.Iterator.AtST()
	if st != 0 || len(it.chunks) == 0 {
		return st
	}
	if it.ahead == nil {
		it.ahead = startsAhead(it.chunks)
	}
	return it.ahead[it.AtT()]
}

// startsAhead returns the start timestamps that were stored as unknown, by the times of their samples.
func startsAhead(chunks []chunk.Chunk) map[int64]int64 {
	found := map[int64]int64{}
	if !slices.ContainsFunc(chunks, mayHaveStarts) {
		return found
	}
	last, unknown := int64(0), false // the sample before
	samples := chunk.NewIterator(chunks)
	for samples.Next() != chunkenc.ValNone { // The caller gets the same error when it reads the samples.
		t, st := samples.AtT(), samples.AtST()
		if unknown && st > last && st <= last+maxAhead && st < t {
			found[last] = st
		}
		last, unknown = t, st == 0
	}
	return found
}

func mayHaveStarts(c chunk.Chunk) bool {
	switch c.Enc {
	case chunk.XOR, chunk.Raw, chunk.Histogram, chunk.FloatHistogram:
		return false
	case chunk.Decimal, chunk.Windows:
		return c.PackedStarts()
	}
	return true
}
