package leaf

import (
	"math"

	"github.com/barograph-db/barograph/storage/series"
)

// batcher walks over all fingerprints in batches, whose width follows the size of their selections.
//
// It begins with an estimate. That is too low if the series are larger than their neighbours, still in the head, or all
// in a small range of fingerprints. So a batch that grows beyond its limit is abandoned, and halved.
type batcher struct {
	// The current batch has the fingerprints whose leading bits are this number.
	number int
	bits   uint8

	minBits, maxBits uint8
	bytes            int64 // the intended size of a selection
	// overhead is what even a selection of hardly any series has taken, such as for many parts. Halving can't save it.
	overhead int64
}

func (b *batcher) done() bool { return b.number >= 1<<b.bits }

// shards returns what the current batch has of some shards; nil stands for all.
func (b *batcher) shards(all *series.ShardSet) *series.ShardSet {
	if b.bits == 0 {
		return all
	}
	batch := &series.ShardSet{Bits: b.bits}
	batch.Add(series.Shard(b.number))
	if all == nil {
		return batch
	}
	return batch.Intersect(all)
}

// limit returns the size beyond which the current batch is halved.
func (b *batcher) limit() int64 {
	if b.bits == b.maxBits {
		return math.MaxInt64
	}
	return b.overhead + 2*b.bytes
}

// halve moves to the first half of the current batch.
func (b *batcher) halve() { b.number, b.bits = 2*b.number, b.bits+1 }

// skip moves past a batch that was not selected.
func (b *batcher) skip() { b.number++ }

// advance moves past a batch with so many series and bytes. If it was small, the next one is twice as wide.
func (b *batcher) advance(seriesCount int, bytes int64) {
	const hardlyAny = 4
	if seriesCount <= hardlyAny {
		b.overhead = max(b.overhead, bytes)
	}

	b.number++
	if b.number%2 == 0 && b.bits > b.minBits && bytes-b.overhead < b.bytes/2 {
		b.number, b.bits = b.number/2, b.bits-1
	}
}
