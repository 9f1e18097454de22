package storage

import (
	"context"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// EstimateBytes returns about how much memory the series, labels and chunks of a selection would take, whatever its shards. It reads
// only the indexes of parts, and leaves out the head.
func (db *DB) EstimateBytes(ctx context.Context, sel series.Selector) (int64, error) {
	if err := db.beginRead(); err != nil {
		return 0, err
	}
	defer db.reading.RUnlock()

	total := int64(0)
	stones, parts, oldest := db.deletes.all(), db.parts.overlapping(sel.Mint, sel.Maxt), db.head.OldestSample()
	for i, listed := range parts {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		p := listed.acquire()
		if p == nil {
			continue
		}

		sel := sel
		sel.Days = sel.Days && alone(parts, i, oldest)
		n, err := db.estimatePart(p, sel, stones)
		p.release()
		if err != nil {
			return 0, err
		}
		total += n
	}
	return total, nil
}

// estimatePart estimates what selectPart returns.
func (db *DB) estimatePart(p *part, sel series.Selector, stones []*tombstone) (int64, error) {
	if !sel.Days || !p.hasDays() {
		return p.EstimateBytes(db.store, sel)
	}

	// Corrections have no matchers, and the index has no fingerprints. So they count for all series, which errs on the safe side.
	for _, s := range reaching(stones, p.Meta()) {
		both := everything(p.days.Meta())
		both.Matchers, both.Take = slices.Concat(sel.Matchers, s.matchers), sel.Take
		deleted, err := p.days.EstimateBytes(db.store, both)
		if err != nil {
			return 0, err
		}
		if deleted > 0 {
			return p.EstimateBytes(db.store, sel)
		}
	}
	return p.days.EstimateBytes(db.store, sel)
}
