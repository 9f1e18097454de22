package storage

import (
	"context"
	"time"
)

const (
	// maxUnmergedParts is the backlog of merges at which moves and imports pause. It is above maxImportedParts, so that a single
	// day or month is merged before then.
	maxUnmergedParts = 2 * maxImportedParts
	// backlogInterval is how often a paused move checks the backlog.
	backlogInterval = time.Second
)

// WaitForMerges waits while too many parts await merging and a rewrite is in progress. A move or an import calls it before each request,
// since it can add parts faster than they are merged, and each costs memory and slows queries. It never waits for merges that are
// not due or that fail. The caller must not hold up deletions meanwhile.
func (db *DB) WaitForMerges(ctx context.Context) error {
	for db.rewriting.locked() && unmergedParts(db.parts.snapshot()) > maxUnmergedParts {
		select {
		case <-time.After(backlogInterval):
			db.metrics.mergeWait.Add(backlogInterval.Seconds())
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// unmergedParts counts the parts that start on the same day as the previous one.
func unmergedParts(parts []*part) (n int) {
	dayOf := func(p *part) int64 { return floor(p.Meta().Part.Start, dayMillis) }
	for i := 1; i < len(parts); i++ {
		if dayOf(parts[i]) == dayOf(parts[i-1]) && !isOverflow(parts, i) {
			n++
		}
	}
	return n
}
