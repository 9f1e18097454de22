package chunk

import (
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// CompareSeries orders series as series.Compare does.
func CompareSeries(a, b Series) int {
	return series.Compare(a.Fingerprint, a.Labels, b.Fingerprint, b.Labels)
}

// JoinSeries sorts series and their chunks in place, and combines series with equal labels.
func JoinSeries(all []Series) []Series {
	slices.SortFunc(all, CompareSeries)
	joined := all[:0]
	for _, s := range all {
		if n := len(joined); n > 0 && CompareSeries(joined[n-1], s) == 0 {
			joined[n-1].Chunks = append(joined[n-1].Chunks, s.Chunks...)
		} else {
			s.Chunks = slices.Clip(s.Chunks) // Its array may be shared with other series.
			joined = append(joined, s)
		}
	}
	for _, s := range joined {
		Sort(s.Chunks)
	}
	return joined
}

// Sort sorts chunks by MinT. Those that begin at the same time keep their order.
func Sort(chunks []Chunk) { slices.SortStableFunc(chunks, byMinT) }

// CountSamples returns the number of samples in the headers of chunks. A negative one, which is invalid, counts as none.
func CountSamples(chunks []Chunk) (n int64) {
	for i := range chunks {
		n += int64(max(chunks[i].Samples, 0))
	}
	return n
}
