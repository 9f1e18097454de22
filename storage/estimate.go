package storage

import (
	"context"

	"github.com/barograph-db/barograph/storage/series"
)

// EstimateBytes returns about how much memory the chunks of a selection would take, whatever its shards. It reads only the
// indexes of parts, and leaves out the head.
func (db *DB) EstimateBytes(ctx context.Context, sel series.Selector) (int64, error) {
	if err := db.beginRead(); err != nil {
		return 0, err
	}
	defer db.reading.RUnlock()

	total := int64(0)
	for _, listed := range db.parts.overlapping(sel.Mint, sel.Maxt) {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		p := listed.acquire()
		if p == nil {
			continue
		}

		source := p.Part
		if sel.Days && p.days != nil {
			source = p.days
		}
		n, err := source.EstimateBytes(db.store, sel)
		p.release()
		if err != nil {
			return 0, err
		}
		total += n
	}
	return total, nil
}
