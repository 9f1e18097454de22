package chunk

import (
	"cmp"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// FromSamples encodes samples that may be in any order, and sorts them in place. Of those with the same timestamp it keeps the one
// that series.Resolve chooses.
func FromSamples(all []series.Sample) ([]Chunk, error) {
	byTime := func(a, b series.Sample) int { return cmp.Compare(a.T, b.T) }
	if !slices.IsSortedFunc(all, byTime) {
		slices.SortFunc(all, byTime)
	}

	var b Builder
	for i := 0; i < len(all); {
		kept := all[i]
		for i++; i < len(all) && all[i].T == kept.T; i++ {
			kept = series.Resolve(kept, all[i])
		}
		if err := b.Append(kept); err != nil {
			return nil, err
		}
	}
	return b.Close(nil), nil
}
