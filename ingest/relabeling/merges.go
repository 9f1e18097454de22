package relabeling

import (
	"hash/maphash"
	"sync/atomic"

	"github.com/barograph-db/barograph/storage/series"
)

// sources has a word for each recent result of the rules: the upper half of its hash, and half the hash of the series that it
// came from. The lower bits of its hash choose the word.
type sources [1 << 18]atomic.Uint64

// Merge is an example of two series that became one.
type Merge struct {
	// From is one of the two.
	From, To string
}

// watch records a result, and notices if it has recently come from another series.
func (r *Rules) watch(from, to series.Labels) {
	if r.merged.Load() != nil {
		return
	}
	const half = 1<<32 - 1
	hash := maphash.Bytes(r.seed, to)
	word, entry := &r.sources[hash%uint64(len(r.sources))], hash&^half|maphash.Bytes(r.seed, from)&half
	if old := word.Swap(entry); old != entry && old != 0 && (old^entry)&^half == 0 {
		r.merged.CompareAndSwap(nil, &Merge{From: from.String(), To: to.String()})
	}
}

// Merged returns the first merge that was noticed, or nil.
func (r *Rules) Merged() *Merge { return r.merged.Load() }
