package storage

import (
	"context"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// EstimateBytes returns about how much memory the series, labels and chunks of a selection would take. Its shards only decide which
// summaries are cached. It reads only the indexes of parts, and leaves out the head.
func (db *DB) EstimateBytes(ctx context.Context, sel series.Selector) (int64, error) {
	if err := db.beginRead(); err != nil {
		return 0, err
	}
	defer db.reading.RUnlock()
	s := db.listParts(sel, db.deletes.all(), db.policies.Load())

	total, shares := int64(0), slices.Repeat([]float64{1}, len(s.parts))
	if whole, cached := s.wholeParts(); len(whole) > 0 {
		total = cached.EstimateBytes()
		for number, w := range whole {
			shares[w.index] = cached.ShareToRead(number)
		}
	}

	for i, listed := range s.parts {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		if shares[i] == 0 {
			continue
		}
		for p := range listed.current {
			n, err := db.estimatePart(p, s.selectorFor(i), s.stones)
			if err != nil {
				return 0, err
			}
			total += int64(shares[i] * float64(n))
		}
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
