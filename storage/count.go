package storage

import (
	"context"
	"iter"
	"math"
	"sync"

	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Cardinality counts the series in the selector's shards, for a ranking of up to Limit entries: those in the time range or,
// if Mint and Maxt are equal, those in the head.
func (db *DB) Cardinality(ctx context.Context, sel series.Selector) (*cardinality.Counts, error) {
	if sel.Mint == sel.Maxt && len(sel.Matchers) == 0 {
		return db.head.Count(sel.Shards, sel.Limit, sel.Take)
	}
	return db.countSelected(ctx, sel)
}

// countRun is the number of series selected at a time for counting.
const countRun = 1 << 16

// countSelected selects labels for some shards at a time, so that its memory does not grow with the number of series.
func (db *DB) countSelected(ctx context.Context, sel series.Selector) (*cardinality.Counts, error) {
	counter := cardinality.NewCounter(cardinality.Of(sel.Limit))
	counted := rising{take: sel.Take}
	selected := rising{take: sel.Take}
	sel.Limit, sel.SkipChunks = 0, true
	if sel.Take != nil {
		sel.Take = selected.add
	}
	var pieces uint8
	for many := db.mostSeries(sel) / countRun; many > 0 && pieces < maxPieces; many /= 2 {
		pieces++
	}
	for sel.Shards = range piecesOf(sel.Shards, pieces) {
		selected.now = 0
		set, err := db.selectLabels(ctx, sel)
		if err != nil {
			return nil, err
		}
		for set.Next() {
			counter.Add(set.At().Labels.All())
		}
		if err := counted.to(counter.Held()); err != nil {
			return nil, err
		}
	}
	c := counter.Counts()
	switch {
	case c.Series == 0:
		c.MinTime, c.MaxTime = math.MaxInt64, math.MinInt64
	case sel.Mint == sel.Maxt:
		c.MinTime, c.MaxTime = db.head.OldestSample(), db.head.Stats().MaxTime
	default:
		c.MinTime, c.MaxTime = sel.Mint, sel.Maxt
	}
	return c, nil
}

// selectLabels selects from the head only, or, for a time range, from head and parts.
func (db *DB) selectLabels(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	if sel.Mint < sel.Maxt {
		return db.Select(ctx, sel)
	}
	sel.Mint, sel.Maxt = math.MinInt64, math.MaxInt64
	found, err := db.head.Select(sel)
	return chunk.SetOf(found), err
}

// mostSeries returns the maximum number of series of a selection, not counting series in both head and parts twice.
func (db *DB) mostSeries(sel series.Selector) int64 {
	n := int64(db.head.Active())
	for _, p := range db.parts.overlapping(sel.Mint, sel.Maxt) {
		n = max(n, p.Meta().Series)
	}
	return n
}

// maxPieces is the maximum number of bits for numbering pieces.
const maxPieces = 12

// piecesOf splits a set of shards, nil being all, into 1<<n disjoint sets or fewer.
func piecesOf(all *series.ShardSet, n uint8) iter.Seq[*series.ShardSet] {
	fine := n
	if all != nil {
		fine = max(fine, all.Bits)
	}
	return func(yield func(*series.ShardSet) bool) {
		each := 1 << (fine - n)
		for from := 0; from < 1<<fine; from += each {
			piece := &series.ShardSet{Bits: fine}
			for s := from; s < from+each; s++ {
				if first, _ := series.Shard(s).Fingerprints(fine); all.Has(first) {
					piece.Add(series.Shard(s))
				}
			}
			if piece.Len() > 0 && !yield(piece) {
				return
			}
		}
	}
}

// rising accounts only for bytes beyond the highest use so far.
type rising struct {
	take      func(int64) error
	mu        sync.Mutex
	now, most int64
}

func (r *rising) add(n int64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.now += n
	more := max(r.now-r.most, 0)
	r.most += more
	if more == 0 && n > 0 {
		return nil
	}
	return r.take(more)
}

func (r *rising) to(n int64) error {
	if r.take == nil {
		return nil
	}
	return r.add(n - r.now)
}
