package storage

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/block"
)

// retained is a part as seen by expired and foldable.
type retained struct {
	start, maxT int64
	bytes       int64
	width       int64 // of its windows, in ms; 0 if it has samples
	overflow    bool
}

// retainedOf describes parts, in their order.
func retainedOf(parts []*part) []retained {
	list := make([]retained, len(parts))
	for i, p := range parts {
		m := p.Meta()
		list[i] = retained{start: m.Part.Start, maxT: m.MaxT, bytes: p.bytes(), width: widths[m.Part.Tier], overflow: isOverflow(parts, i)}
	}
	return list
}

// oversize returns by how much parts exceed the limit; 0 means no limit.
func oversize(parts []retained, limit int64) int64 {
	total := int64(0)
	for _, p := range parts {
		total += p.bytes
	}
	if limit == 0 {
		return 0
	}
	return max(total-limit, 0)
}

// expired returns which of the parts, sorted from oldest to newest, must be dropped: those entirely before the time given for their
// width, then as many as it takes to free the excess. The newest part is dropped only for its age.
func expired(parts []retained, before func(width int64) int64, excess int64) (gone []int) {
	for i, p := range parts {
		if p.maxT >= before(p.width) && (excess <= 0 || i == len(parts)-1) {
			continue
		}
		excess -= p.bytes
		gone = append(gone, i)
	}
	return gone
}

func (db *DB) retainLocked(ctx context.Context, now time.Time) error {
	if err := db.dropGone(ctx); err != nil {
		return err
	}
	parts := db.parts.snapshot()
	list := retainedOf(parts)
	before, limit := db.expiryAt(now), db.retention.Load().Bytes
	excess := oversize(list, limit)
	if excess > 0 && db.downsamplesNext(list, now) {
		// Downsampling frees space and loses less. It can wait for the rewrite of a day, but not for that of a month.
		excess = 0
		db.abandonIf(sizeExceeded, (*longWork).rewritesOnlyWindows)
	}

	// A part that is only removed from the list would be back after a restart, so each is deleted at once.
	for _, i := range db.allowed(list, expired(list, before, excess)) {
		p := parts[i]
		db.abandonReaderOf(p)
		db.keptFrom.Store(max(db.keptFrom.Load(), p.Meta().MaxT+1))
		if list[i].maxT >= before(list[i].width) {
			db.recordSizeDrop(sizeDrop{at: db.opts.Clock.Now().UnixMilli(), before: list[i].maxT + 1})
		}
		if list[i].maxT >= db.expiry(now)(list[i].width) {
			db.limitReached.Store(limit)
		}
		db.supersede([]*part{p})
		if err := db.dropGone(ctx); err != nil {
			return err
		}
		if f := db.opts.Events.Retained; f != nil {
			f(p.Meta().Part.String())
		}
		db.metrics.retained.Inc()
	}
	return nil
}

// expiryAt is expiry for a clock that may be wrong.
func (db *DB) expiryAt(now time.Time) func(width int64) int64 {
	if db.clockOnTrial() {
		return func(int64) int64 { return math.MinInt64 }
	}
	return db.expiry(db.opts.Clock.Reached(now))
}

// downsamplesNext reports whether raw samples are due for downsampling.
func (db *DB) downsamplesNext(parts []retained, now time.Time) bool {
	policy := db.downsamplePolicy(parts, now.UnixMilli())
	job, ok := policy.next(parts)
	return ok && job.samples
}

// allowed returns those of the expired parts that Options.MayDrop lets go.
func (db *DB) allowed(parts []retained, expired []int) []int {
	if db.opts.MayDrop == nil || len(expired) == 0 {
		return expired
	}
	maxT := int64(math.MinInt64)
	for _, i := range expired {
		maxT = max(maxT, parts[i].maxT)
	}
	before := db.opts.MayDrop(maxT + 1)
	return slices.DeleteFunc(expired, func(i int) bool { return parts[i].maxT >= before })
}

// OldestRetained returns the time of the oldest sample that retention may drop some day, or math.MaxInt64 if there is none.
func (db *DB) OldestRetained() int64 {
	// Samples pass from the head into parts, so looking in that order misses none.
	oldest := db.head.OldestSample()

	before := db.expiry(db.opts.Clock.Now())
	for _, p := range db.parts.snapshot() {
		if m := p.Meta(); db.retention.Load().Bytes > 0 || before(widths[m.Part.Tier]) != math.MinInt64 {
			oldest = min(oldest, m.MinT)
		}
	}
	return oldest
}

// expiry returns the times before which parts are dropped, by the width of their windows.
func (db *DB) expiry(now time.Time) func(width int64) int64 {
	r := db.retention.Load()
	raw := now.Add(-r.Raw).UnixMilli()
	last := now.Add(-r.longest()).UnixMilli()
	folds := len(r.keeps()) > 0
	return func(width int64) int64 {
		switch {
		case slices.ContainsFunc(r.Tiers, func(t Tier) bool { return t.Width.Milliseconds() == width && t.Retention == 0 }):
			return math.MaxInt64
		case folds:
			return last
		case width == 0:
			return raw
		}
		return math.MinInt64 // Without any tier, windows that exist stay.
	}
}

// KeptFrom returns the time from which on retention has dropped nothing, whether for age or for size. Other nodes may have
// more samples from before it.
func (db *DB) KeptFrom(now time.Time) int64 {
	return max(db.keptFrom.Load(), db.opts.Clock.Reached(now).Add(-db.retention.Load().longest()).UnixMilli())
}

// supersede removes parts from the list. Their successor, if any, has their samples from now on, also for readers that
// already have the old parts in a list.
func (db *DB) supersede(old []*part, successors ...*part) {
	db.parts.replace(old, successors...)
	for _, p := range old {
		p.use.Lock() // Waits for readers; later ones see that the part is gone.
		p.gone, p.successors = true, successors
		p.use.Unlock()
		db.maintenance.gone = append(db.maintenance.gone, p.Meta().Part)
		if p.days != nil {
			db.maintenance.gone = append(db.maintenance.gone, p.days.Meta().Part)
		}
		if len(successors) == 0 {
			db.changes.Add(p.span())
			end := db.beginRewrite(p.span()) // The part is still on disk.
			end()
		}
	}
}

// dropGone deletes parts that were removed from the list, in that order: a part that replaces others must stay until they
// are deleted. After an error the rest is left for the next call.
func (db *DB) dropGone(ctx context.Context) error {
	for len(db.maintenance.gone) > 0 {
		if err := db.dropFirstGone(ctx); err != nil {
			return err
		}
	}
	db.logRewrites()
	return nil
}

func (db *DB) dropFirstGone(ctx context.Context) error {
	if err := block.Drop(ctx, db.store, db.maintenance.gone[0]); err != nil {
		return err
	}
	db.maintenance.gone = db.maintenance.gone[1:]
	return nil
}
