package storage

import (
	"context"
	"errors"
	"time"
)

// Maintain runs the maintenance jobs that are due, after it has waited for a rewrite in progress. Run does the same on a schedule.
// Errors are reported by Options.Events, and the failed job is retried by a later call. The jobs run in this order:
//
//  1. The flusher and the checkpointer bound the head and the log. They come first, because writes depend on them, and because
//     the other jobs work on parts. If a flush fails, the round ends after the retainer.
//  2. The retainer drops whole parts. That is the cheapest way to free space, and no later job rewrites a part only to have it dropped.
//  3. The sealer merges the parts of one day.
//  4. The downsampler rewrites old days and months with windows.
//  5. The reclaimer frees the space of dropped shards, and the sweeper that of expired samples. They come last, because every
//     rewrite leaves out what is hidden, so the sealer and the downsampler may already have done their work.
//
// The first two steps are short work, which Run also does during a rewrite. The others are long work. Each of those jobs stops
// after one rewrite or a small budget of time, so that the backlog of one does not starve the next.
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

		// The rewrites above may have replaced the last parts to which a correction applies.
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

	// Catch up on the small writes that a full disk or an import has left for later.
	db.background("upgrade the log", db.format.upgradeLog())
	db.maintainJournal()

	flushed = db.flusher.runDue(ctx, now)

	// Retention and long work depend on what is observed here: whether the clock can be trusted, and which days still get samples.
	db.observe(now)
	db.evictSummaries()

	// Retention also runs after a failed flush, since it may free the space that the flush has lacked.
	db.background("retention", db.retainer.runDue(ctx, now))
	return flushed
}

// observe reads the clock, and notes which days have received samples since the last call.
func (db *DB) observe(now time.Time) {
	newTrial := db.clockWatch.observe(now)
	db.arrivals.observe(now.UnixMilli(), newTrial)
}

// reschedule makes the jobs forget the times that they have noted before a jump of the clock, since they might wait months for them.
func (db *DB) reschedule(now time.Time) {
	db.flusher.reschedule(now)
	clear(db.sealer.waits)
	clear(db.downsampler.retryAt)
	db.reclaimer.dueAt = now
	db.sweeper.dueAt = now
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
