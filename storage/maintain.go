package storage

import (
	"context"
	"errors"
	"time"
)

// Maintain does the maintenance that is due: flush, checkpoint, retention, sealing a day, folding days, freeing the space of
// dropped shards and expired samples. It first waits for a rewrite in progress. Run does the same on a schedule. Errors are reported
// by Options.Events, and retried at the next call.
func (db *DB) Maintain(ctx context.Context, now time.Time) {
	db.maintainAll(ctx, func() time.Time { return now })
}

// maintainAll is Maintain with a clock, since hours may pass between its steps.
func (db *DB) maintainAll(ctx context.Context, now func() time.Time) {
	if db.interrupting.Load() {
		return
	}
	report := func(what string, err error) {
		if ctx.Err() == nil {
			db.background(what, err)
		}
	}

	// This fails only if ctx has ended or the DB is closed.
	_ = db.withRewriting(ctx, func() error {
		if flushed := db.maintainShort(ctx, now()); !flushed {
			return nil // The day may lack samples, and would soon be sealed again.
		}
		report("seal", db.sealer.runDue(ctx, now().UnixMilli()))
		report("fold", db.downsampler.runDue(ctx, now))
		report("fold", db.downsampler.rebuildDays(ctx, now()))
		report("reclaim", db.dropAppliedCorrections(ctx))
		report("reclaim", db.reclaimer.runDue(ctx, now()))
		report("free expired samples", db.sweeper.runDue(ctx, now()))
		return nil
	})
}

// maintainBesideRewrite does the short work that is due while maintainAll is busy with long work, or waits for it.
func (db *DB) maintainBesideRewrite(ctx context.Context) {
	if !db.rewriting.locked() || db.interrupting.Load() || db.beginMaintenance() != nil {
		return
	}
	defer db.maintenance.Unlock()

	// Both have the same interval, so maintainAll may just have done it.
	if time.Since(db.maintainedAt) >= maintainInterval/2 {
		db.maintainShort(ctx, db.opts.Clock.Now())
	}
}

// maintainShort does the short work that is due. It returns false if a flush has failed.
func (db *DB) maintainShort(ctx context.Context, now time.Time) (flushed bool) {
	db.maintainedAt = time.Now()
	// Flushes and imports may have taken the space that a rewrite had counted on.
	db.rewriter.abandonIf(spaceNeeded, func(w *longWork) bool { return db.room(w.spare) != nil })
	db.background("upgrade the log", db.format.upgradeLog())
	db.maintainJournal()

	s := db.flusher.state(now)
	n := decide(s)
	if n.flush || now.Sub(db.flusher.flushedAt) >= settle {
		db.flusher.forgetQuiet(now)
	}
	if n.line {
		db.background("cut", db.checkpointer.drawLine(s.lastEnd()))
	}

	flushed = true
	if n.flush {
		err := db.flusher.flush(ctx, n.before)
		flushed = err == nil
		db.background("flush", err)
		db.flusher.flushedAt = now
	} else if n.checkpoint {
		db.background("checkpoint", db.checkpointer.checkpoint(ctx))
	}

	db.observe(now)
	db.evictSummaries()
	db.background("retention", db.retainer.runDue(ctx, now))
	return flushed
}

// observe reads the clock, and notes which days have received samples since the last call.
func (db *DB) observe(now time.Time) {
	newTrial := db.clockWatch.observe(now)
	db.arrivals.raw = db.arrivals.raw.update(db.arrivals.countRaw(), now.UnixMilli(), newTrial)
	db.arrivals.imports.update(now.UnixMilli())
}

// background reports the failure of background work. An interruption is none, and neither is a rewrite that has to begin again.
func (db *DB) background(what string, err error) {
	if err == nil || errors.Is(err, context.Canceled) || restartable(err) {
		return
	}
	db.metrics.failures.WithLabelValues(what).Inc()
	if f := db.opts.Events.Background; f != nil {
		f(what, err)
	}
}
