package storage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/barograph-db/barograph/storage/series"
)

// Holdings returns the shards that have samples in parts. Samples in the head are in a part after the flush of their slot.
func (db *DB) Holdings(ctx context.Context) (series.Holdings, error) {
	if err := db.beginMaintenance(); err != nil {
		return series.Holdings{}, err
	}
	defer db.maintenance.Unlock()
	h := series.Holdings{Shards: &series.ShardSet{Bits: db.ShardBits()}, Before: db.maintenance.nextSeq}
	for _, p := range db.parts.snapshot() {
		if err := ctx.Err(); err != nil {
			return h, err
		}
		shards, err := p.Shards(db.store)
		if err != nil {
			return h, db.readError("list shards of", p, err)
		}
		hidden := p.Hidden()
		for s := range shards.All() {
			if hidden == nil || !hidden.Contains(s) {
				h.Shards.Add(s)
			}
		}
	}
	return h, nil
}

// DropShards deletes the samples of shards in the parts that existed when Holdings returned before. It takes effect at once
// and is durable. Later samples and those in the head are kept. If the set distinguishes more shards than the DB, a shard of
// the DB is dropped only if the set has all of it.
//
// A single row on disk hides the shards, so a crash leaves them hidden or not. Their space is freed later by Maintain.
func (db *DB) DropShards(ctx context.Context, shards *series.ShardSet, before uint32) error {
	if err := db.beginMaintenance(); err != nil {
		return err
	}
	defer db.maintenance.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	d, n := maps.Clone(db.maintenance.dropped), 0
	for s := range shards.Within(db.ShardBits()).All() {
		if before := min(before, db.maintenance.nextSeq); d[s] < before {
			d[s] = before
			n++
		}
	}
	if n == 0 {
		return nil
	}
	if err := db.storeRoom(); err != nil {
		return fmt.Errorf("drop shards: %w", err)
	}
	db.abandonIf(shardsDropped, func(w *longWork) bool { return w.escapesDrop(before) })
	if err := db.setDropped(d); err != nil {
		return err
	}
	for _, p := range db.parts.snapshot() {
		if hidden := d.hides(p.Meta().Part.Seq, db.ShardBits()); hidden != nil {
			p.use.Lock() // Waits for readers; later ones see what is hidden.
			db.hide(p, hidden)
			p.use.Unlock()
			p.reclaimed = false
		}
	}
	db.metrics.dropped.Add(float64(n))
	return nil
}

const (
	// rewriteShare: a part is rewritten once at least 1/rewriteShare of it are rows of dropped shards. When a fourth node
	// joins three, each gives up a quarter of its shards, so rewriting costs three times the space that it frees.
	rewriteShare = 8
	// reclaimPause is the pause after freeing the space of a part, as a multiple of the time it took.
	reclaimPause = 9
	// reclaimEvery is the interval of checks while there is nothing to free.
	reclaimEvery = time.Minute
)

// DropInfo describes how the space of dropped shards in a part was freed.
type DropInfo struct {
	Part     string
	Freed    int64 // bytes
	Written  int64 // size of the part that replaced it, if any
	Duration time.Duration
}

// reclaim frees the space of dropped shards in one part. Tables that have nothing else are deleted, which costs nothing. For
// rows that share tables with others the part is rewritten if it is worth it, unless its day is yet to be sealed: the seal
// leaves the shards out.
func (db *DB) reclaim(ctx context.Context, now time.Time) error {
	if now.Before(db.maintenance.reclaimAt) || len(db.maintenance.dropped) == 0 {
		return nil
	}
	db.maintenance.reclaimAt = now.Add(reclaimEvery)
	perDay := map[int64]int{}
	all := db.parts.snapshot()
	for _, p := range all {
		perDay[floor(p.Meta().Part.Start, dayMillis)]++
	}
	var errs []error // An error in one part must not stop the others.
	for _, p := range all {
		if p.Hidden() == nil || p.reclaimed || !db.parts.contains(p) { // It may have gone during a rewrite that failed.
			continue
		}
		begin, start := time.Now(), floor(p.Meta().Part.Start, dayMillis)
		settled := perDay[start] == 1 && now.UnixMilli() >= start+dayMillis+db.opts.SealAfter.Milliseconds()
		info, err := db.reclaimPart(ctx, p, settled)
		if restartable(err) {
			return errors.Join(errs...)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("part %s: %w", p.Meta().Part, err))
		}
		if info.Freed > 0 {
			info.Duration = time.Since(begin)
			db.metrics.reclaimed(info)
			if f := db.opts.Events.Dropped; f != nil {
				f(info)
			}
			db.maintenance.reclaimAt = now.Add(reclaimPause * info.Duration)
			return errors.Join(errs...)
		}
	}
	return errors.Join(append(errs, db.forgetDropped())...)
}

// reclaimPart frees what it can; settled says that the part will not be rewritten for another reason.
func (db *DB) reclaimPart(ctx context.Context, p *part, settled bool) (info DropInfo, err error) {
	info.Part = p.Meta().Part.String()
	var left int64
	if info.Freed, left, err = p.Trim(ctx, db.store); err != nil {
		return info, err
	}
	empty, err := db.emptied(p)
	switch {
	case err != nil:
		return info, err
	case !empty && left*rewriteShare < p.Meta().Bytes:
		p.reclaimed = true
		return info, nil
	case !empty && !settled:
		return info, nil
	}
	// This frees space, so it may use the reserve.
	if err := db.rewriteRoom([]*part{p}, storeMargin); err != nil && !empty {
		return info, err
	}
	before := p.bytes()
	successor, err := db.rewrite(ctx, cleanupOf(p))
	if err != nil {
		return info, err
	}
	if successor != nil {
		info.Written = successor.bytes()
	}
	info.Freed += before - info.Written
	return info, db.dropInputs(ctx)
}

// emptied reports whether all samples of the part are hidden.
func (db *DB) emptied(p *part) (bool, error) {
	shards, err := p.Shards(db.store)
	if err != nil {
		return false, db.readError("list shards of", p, err)
	}
	hidden := p.Hidden()
	for s := range shards.All() {
		if !hidden.Contains(s) {
			return false, nil
		}
	}
	return true, nil
}

// forgetDropped removes entries of shards that have nothing left to hide.
func (db *DB) forgetDropped() error {
	if len(db.maintenance.gone) > 0 {
		return nil // The hidden samples would be back after a restart.
	}
	left := dropped{}
	for _, p := range db.parts.snapshot() {
		if p.Hidden() == nil {
			continue
		}
		shards, err := p.Shards(db.store)
		if err != nil {
			return db.readError("list shards of", p, err)
		}
		for s := range shards.All() {
			if before, ok := db.maintenance.dropped[s]; ok && p.Meta().Part.Seq < before {
				left[s] = before
			}
		}
	}
	if len(left) == len(db.maintenance.dropped) {
		return nil
	}
	return db.setDropped(left)
}
