package head

import (
	"math/bits"
	"slices"

	"github.com/barograph-db/barograph/storage/base/tasks"
	"github.com/barograph-db/barograph/storage/chunk"
)

// sorted returns the series of several workers in the order of series.Compare. Fingerprints are evenly distributed, so their
// highest bits put each series into a bucket of a few, which as many workers then sort.
func sorted(pool tasks.Pool, lists [][]chunk.Series) ([]chunk.Series, error) {
	const perBucket = 4
	total := 0
	for _, found := range lists {
		total += len(found)
	}
	shift := 64 - bits.Len(uint(total/perBucket))
	buckets := 1 << (64 - shift)

	starts := make([]uint32, buckets+1)
	for _, found := range lists {
		for i := range found {
			starts[found[i].Fingerprint>>shift+1]++
		}
	}
	for i := range buckets {
		starts[i+1] += starts[i]
	}

	out, next := make([]chunk.Series, total), slices.Clone(starts)
	for _, found := range lists {
		for _, s := range found {
			at := &next[s.Fingerprint>>shift]
			out[*at] = s
			*at++
		}
	}

	workers := len(lists)
	return out, tasks.Run(pool, "sort", workers, func(worker int) error {
		for i := worker * buckets / workers; i < (worker+1)*buckets/workers; i++ {
			slices.SortFunc(out[starts[i]:starts[i+1]], chunk.CompareSeries)
		}
		return nil
	})
}
