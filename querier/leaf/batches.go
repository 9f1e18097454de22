package leaf

import (
	"context"
	"math/bits"
	"sync"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// A selection holds all its chunks, and 30 days of a series take about 100 kB. So a node evaluates a long range over a
// batch of its series at a time, and merges the partial results as if they came from several nodes. A batch is a range
// of fingerprints: storage selects those as it does shards, and they follow each other in the order of series.

const (
	// These bound the estimated size of a batch's chunks. Each batch searches the index of every part again.
	minBatchBytes, maxBatchBytes = 64 << 10, 32 << 20
	// batchesPerQuery is how many batches fit into the memory of a query. That leaves room for concurrent operands, and
	// for series that are larger than estimated.
	batchesPerQuery = 8
	// maxBatchBits allows 4096 batches, which are more bytes than a node reads within the timeout of a query.
	maxBatchBits = 12
)

// Estimator is a store that can tell from its index about how much memory a selection would take.
type Estimator interface {
	EstimateBytes(ctx context.Context, sel series.Selector) (int64, error)
}

// Within returns a Leaf whose batches suit the memory limit of a query.
func (l *Leaf) Within(queryBytes int64) *Leaf {
	return &Leaf{store: l.store, batchBytes: min(max(queryBytes/batchesPerQuery, minBatchBytes), maxBatchBytes)}
}

// BatchBits returns the number of leading bits of a fingerprint by which the series of a divisible expression should be
// split into batches. It is 0 if they can be read at once.
func (l *Leaf) BatchBits(ctx context.Context, x *eval.Expr, p eval.Params) uint8 {
	store, ok := l.store.(Estimator)
	if !ok || !x.ReadsLongRanges(p) {
		return 0
	}
	total := int64(0)
	for _, s := range x.Selections(p) {
		sel := series.Selector{Matchers: s.Matchers, Mint: s.Mint, Maxt: s.Maxt, Days: s.Days}
		n, err := store.EstimateBytes(ctx, bounded(ctx, sel))
		if err != nil {
			return 0 // The selection reports it.
		}
		total += n
	}
	return uint8(min(bits.Len64(uint64(total/l.batchBytes)), maxBatchBits))
}

// OverBatches is Over for 1<<batchBits batches, one after the other. It takes the memory of the largest batch and of
// the merged result.
func OverBatches(
	ctx context.Context, read func(context.Context, series.Selector) (chunk.SeriesSet, error), sel series.Selector, req Request, batchBits uint8,
) (*Partial, error) {
	if batchBits == 0 || sel.Shards != nil && sel.Shards.Len() == 0 {
		return Over(ctx, read, sel, req)
	}

	var merged *eval.Part
	memory := &peakMemory{take: sel.Take}
	for number := range 1 << batchBits {
		batch := sel
		batch.Take, batch.Shards = memory.add, &series.ShardSet{Bits: batchBits}
		batch.Shards.Add(series.Shard(number))
		if sel.Shards != nil {
			batch.Shards = batch.Shards.Intersect(sel.Shards)
		}
		if batch.Shards.Len() == 0 {
			continue
		}

		part, err := Over(ctx, read, batch, req)
		if err != nil {
			return nil, err
		}
		if merged == nil {
			merged = part.Part
		} else if merged, err = eval.Together(merged, part.Part); err != nil {
			return nil, err
		}

		memory.reset()
		if err := memory.add(merged.Set.Size()); err != nil {
			return nil, err
		}
	}
	return &Partial{Part: merged, batched: true}, nil
}

// peakMemory takes only the memory that exceeds what was in use at some earlier time.
type peakMemory struct {
	take func(bytes int64) error

	mu struct {
		sync.Mutex
		used, peak int64
	}
}

func (m *peakMemory) add(n int64) error {
	m.mu.Lock()
	m.mu.used += n
	more := max(m.mu.used-m.mu.peak, 0)
	m.mu.peak += more
	m.mu.Unlock()

	if more == 0 {
		return nil
	}
	return m.take(more)
}

// reset records that nothing is in use.
func (m *peakMemory) reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.used = 0
}
