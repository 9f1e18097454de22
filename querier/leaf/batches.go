package leaf

import (
	"context"
	"errors"
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// A selection holds all its chunks, and 30 days of a series take about 100 kB. So a node evaluates a long range over a
// batch of its series at a time, and merges the partial results as if they came from several nodes. A batch is a range
// of fingerprints: storage selects those as it does shards, and they follow each other in the order of series.

const (
	// These bound the estimated size of a batch's labels and chunks. Each batch reads from every part again.
	minBatchBytes, maxBatchBytes = 256 << 10, 32 << 20
	// maxGraphBatchBytes applies to range queries instead. It is the size of a slice of time, which is then selected at once.
	maxGraphBatchBytes = 64 << 20
	// batchesPerQuery is how many batches fit into the memory of a query. That leaves room for concurrent operands, and
	// for series that are larger than estimated.
	batchesPerQuery = 8
	// aheadPerQuery is the same for what the store keeps for the following batches.
	aheadPerQuery = 4
	// maxAheadBytes has room for the labels of some million containers.
	maxAheadBytes = 1 << 30
	// maxBatchBits allows 4096 batches, which are more bytes than a node reads within the timeout of a query.
	maxBatchBits = 12
)

// Estimator is a store that can tell from its index about how much memory a selection would take.
type Estimator interface {
	EstimateBytes(ctx context.Context, sel series.Selector) (int64, error)
}

// Within returns a Leaf whose batches suit the memory limit of a query.
func (l *Leaf) Within(queryBytes int64) *Leaf {
	return &Leaf{
		store:      l.store,
		batchBytes: min(max(queryBytes/batchesPerQuery, minBatchBytes), maxGraphBatchBytes),
		aheadBytes: min(queryBytes/aheadPerQuery, maxAheadBytes),
	}
}

// batchBytesFor returns the intended size of a query's batches.
func (l *Leaf) batchBytesFor(p eval.Params) int64 {
	if p.Grid.Steps > 1 {
		return l.batchBytes
	}
	return min(l.batchBytes, maxBatchBytes)
}

// BatchBits returns the number of leading bits of a fingerprint by which the series of a divisible expression should be
// split into batches. It is 0 if they can be read at once.
func (l *Leaf) BatchBits(ctx context.Context, x *eval.Expr, p eval.Params) uint8 {
	return l.SizeOf(ctx, x, p).BatchBits
}

// Size is the estimated size of what a divisible expression selects from a store.
type Size struct {
	// BatchBits is the result of Leaf.BatchBits.
	BatchBits uint8
	// Shares is among how many cores or nodes the expression is worth dividing.
	Shares int
}

// SizeOf returns zero unless the expression reads long ranges. Other queries are too many and too quick to pay for an estimate.
func (l *Leaf) SizeOf(ctx context.Context, x *eval.Expr, p eval.Params) Size {
	return l.sizeOf(ctx, x, p, series.Selector{Raw: true})
}

// sizeOf estimates the selections with the shards of base. Only the node's own store returns raw chunks, windows of a day and summaries.
func (l *Leaf) sizeOf(ctx context.Context, x *eval.Expr, p eval.Params, base series.Selector) (size Size) {
	store, ok := l.store.(Estimator)
	if !ok || !x.ReadsLongRanges(p) {
		return size
	}
	total := int64(0)
	for _, s := range x.Selections(p) {
		sel := series.Selector{Matchers: s.Matchers, Mint: s.Mint, Maxt: s.Maxt, Shards: base.Shards}
		if base.Raw {
			sel.Days, sel.Summaries = s.Days, s.Summaries
		}
		n, err := store.EstimateBytes(ctx, bounded(ctx, sel))
		if err != nil {
			return size // The selection reports it.
		}
		total += n
	}

	size.BatchBits = uint8(min(bits.Len64(uint64(total/l.batchBytesFor(p))), maxBatchBits))
	if x.Reduces() {
		size.Shares = int(total / min(minShareBytes, l.batchBytes>>maxShareBits))
	}
	return size
}

// OverBatches is Over, but splits a long range into batches by up to maxBits bits of the fingerprints. It takes the memory
// of the largest batch, of what the store reads ahead, and of the merged result.
func (l *Leaf) OverBatches(ctx context.Context, read Select, sel series.Selector, req Request, maxBits uint8) (*Partial, error) {
	return l.overBatches(ctx, read, sel, req, maxBits, 1)
}

// overBatches divides each batch among up to so many workers, which call read concurrently.
func (l *Leaf) overBatches(ctx context.Context, read Select, sel series.Selector, req Request, maxBits uint8, workers int) (*Partial, error) {
	if !req.Expr.ReadsLongRanges(req.Params) || sel.Shards != nil && sel.Shards.Len() == 0 {
		return Over(ctx, read, sel, req)
	}

	selectors := int64(max(len(req.Expr.Selections(req.Params)), 1))
	ahead := &series.ReadAhead{Shards: sel.Shards, Bytes: l.aheadBytes / selectors, Take: sel.Take, State: &sync.Map{}}

	var merged *eval.Part
	memory := &peakMemory{take: sel.Take}
	sel.Take = memory.add
	size := l.sizeOf(ctx, req.Expr, req.Params, sel)
	estimated := min(size.BatchBits, maxBits)
	sharing := newSharing(req, workers, size)
	for b := (batcher{bits: estimated, minBits: estimated, maxBits: maxBits, bytes: l.batchBytesFor(req.Params)}); !b.done(); {
		batch := sel
		batch.Shards = b.shards(sel.Shards)
		if batch.Shards != nil && batch.Shards.Len() == 0 {
			b.skip()
			continue
		}
		if b.bits > 0 {
			batch.ReadAhead = ahead
		}

		limit := selectionLimit{max: b.limit()}
		part, err := sharing.over(ctx, limit.around(read), batch, b.limit())
		switch {
		case limit.exceeded():
			b.halve()
		case errors.Is(err, errUnshared):
		case err != nil || b.bits == 0:
			return part, err
		default:
			b.advance(part.Read, limit.taken.Load())
			if merged == nil {
				merged = part.Part
			} else if merged, err = eval.TogetherLimited(memory.add, merged, part.Part); err != nil {
				return nil, err
			}
		}

		memory.reset()
		if merged != nil {
			if err := memory.add(merged.Set.Size()); err != nil {
				return nil, err
			}
		}
	}
	return &Partial{Part: merged, batched: true}, nil
}

// selectionLimit ends the selections of a batch once they have taken too much memory.
type selectionLimit struct {
	max   int64
	taken atomic.Int64
}

var errBatchTooLarge = errors.New("the batch of series is too large, and is divided")

func (l *selectionLimit) exceeded() bool { return l.taken.Load() > l.max }

func (l *selectionLimit) around(read Select) Select {
	return func(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
		sel.Take = l.before(sel.Take)
		return read(ctx, sel)
	}
}

// before returns a function that applies the limit, and then calls take.
func (l *selectionLimit) before(take func(int64) error) func(int64) error {
	return func(n int64) error {
		if l.taken.Add(n) > l.max {
			return errBatchTooLarge
		}
		return take(n)
	}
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
	defer m.mu.Unlock()
	if more := m.mu.used + n - m.mu.peak; more > 0 {
		if err := m.take(more); err != nil {
			return err
		}
		m.mu.peak += more
	}
	m.mu.used += n
	return nil
}

// reset records that nothing is in use.
func (m *peakMemory) reset() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.used = 0
}
