package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

// Long work reads whole parts, which can take hours. It holds DB.rewriting throughout, but DB.maintenance only to choose its inputs
// and to install its result. Short work goes on in between, and abandons the long work if that is in its way. The package
// documentation lists these cases, and says why no others matter.

// rewriter replaces parts by one for the jobs that need that, and keeps track of the long work in progress.
type rewriter struct {
	db *DB

	running *longWork // nil unless long work has released the maintenance lock
}

// abandonReason is the error of abandoned work, and the label of its metric.
type abandonReason string

const (
	inputRemoved     abandonReason = "input_removed"
	shardsDropped    abandonReason = "shards_dropped"
	samplesCorrected abandonReason = "samples_corrected"
	sizeExceeded     abandonReason = "size_limit"
	spaceNeeded      abandonReason = "disk_space"
)

func (r abandonReason) Error() string {
	return fmt.Sprintf("the rewrite was abandoned (%s)", string(r))
}

// Is makes a lack of space count as ErrFull.
func (r abandonReason) Is(target error) bool { return r == spaceNeeded && target == ErrFull }

// restartable reports whether work was abandoned for a reason that is no failure, so that it may begin again at once.
func restartable(err error) bool {
	reason, ok := errors.AsType[abandonReason](err)
	return ok && reason != spaceNeeded
}

// maxRewriteAttempts is how often a requested rewrite begins before its abandonment is returned as an error.
const maxRewriteAttempts = 8

// longWork is a rewrite, or the inspection that precedes one, while it runs without the maintenance lock.
type longWork struct {
	inputs []*part

	// These are zero for an inspection.
	result keys.Part
	output *mergeResult
	spare  int64 // bytes that must stay free on the disk

	abandoned atomic.Pointer[abandonReason]
	stopped   chan struct{} // closed once it uses neither inputs nor builders
}

// withRewriting calls step with DB.rewriting and DB.maintenance locked, and again if its rewrite is abandoned. A request for many
// rewrites calls it for each of them, so that scheduled ones get their turn.
func (db *DB) withRewriting(ctx context.Context, step func() error) error {
	attempt := func() error {
		if err := db.rewriting.LockContext(ctx); err != nil {
			return err
		}
		defer db.rewriting.Unlock()
		if err := db.beginMaintenance(); err != nil {
			return err
		}
		defer db.maintenance.Unlock()
		return step()
	}

	for n := 1; ; n++ {
		if err := attempt(); !restartable(err) || n == maxRewriteAttempts {
			return err
		}
	}
}

// runUnlocked releases the maintenance lock while run does long work, which must call interrupted often and stop at its error.
// The caller is a step of withRewriting. Afterwards, all that it has read under the lock may be outdated, except that the inputs
// still exist if there is no error. After an error the builders have been discarded.
func (r *rewriter) runUnlocked(ctx context.Context, w *longWork, run func(interrupted func() error) error) error {
	ended := r.db.interruption(ctx)
	interrupted := func() error {
		if reason := w.abandoned.Load(); reason != nil {
			return *reason
		}
		return ended()
	}

	w.stopped = make(chan struct{})
	r.running = w
	err := func() error {
		r.db.maintenance.Unlock()
		defer r.db.maintenance.Lock()
		defer close(w.stopped)

		err := run(interrupted)
		if err != nil {
			w.output.discard() // Not under the lock, whose holder may be waiting for this space.
		}
		return err
	}()
	r.running = nil

	if reason := w.abandoned.Load(); reason != nil {
		return *reason
	}
	return err
}

// abandonIf abandons the long work in progress if a condition holds for it, and reports whether it did. The work has then stopped
// reading its inputs, and its files are removed. The caller holds the maintenance lock.
func (r *rewriter) abandonIf(reason abandonReason, inTheWay func(*longWork) bool) bool {
	w := r.running
	if w == nil || !inTheWay(w) {
		return false
	}

	w.abandoned.Store(&reason)
	<-w.stopped
	w.output.discard() // It may have been complete, and waiting for the lock.
	r.running = nil

	if w.writes() {
		r.db.metrics.abandoned.WithLabelValues(string(reason)).Inc()
	}
	return true
}

// abandonReaderOf abandons the long work that reads a part which is about to be removed.
func (r *rewriter) abandonReaderOf(p *part) {
	r.abandonIf(inputRemoved, func(w *longWork) bool { return slices.Contains(w.inputs, p) })
}

// writes reports whether the work is a rewrite.
func (w *longWork) writes() bool { return w.output != nil }

// escapesDrop reports whether shards that are dropped from the parts before a sequence number would be back in the result.
func (w *longWork) escapesDrop(before uint32) bool {
	affected := func(p *part) bool { return p.Meta().Part.Seq < before }
	return w.writes() && w.result.Seq >= before && slices.ContainsFunc(w.inputs, affected)
}

// downsamples reports whether samples in [mint, maxt] may become windows. Even a downsampled part has the raw samples of sparse series.
func (w *longWork) downsamples(mint, maxt int64) bool {
	overlaps := func(p *part) bool { return p.Meta().MinT <= maxt && p.Meta().MaxT >= mint }
	return w.writes() && w.result.Tier != keys.Raw && slices.ContainsFunc(w.inputs, overlaps)
}

// rewritesOnlyWindows reports whether all inputs of a rewrite are downsampled already.
func (w *longWork) rewritesOnlyWindows() bool {
	raw := func(p *part) bool { return p.Meta().Part.Tier == keys.Raw }
	return w.writes() && !slices.ContainsFunc(w.inputs, raw)
}

// rewriteJob describes the replacement of parts by one.
type rewriteJob struct {
	inputs []*part
	// as has the tier and the start of the new part.
	as keys.Part
	// spare is the free disk space, in bytes, below which the rewrite is abandoned.
	spare int64
	// finish must suit the tier; the default is that of finisherOf.
	finish finisher
	// recodes says that finish also changes series that are in a part of this tier already.
	recodes bool
	// changed has the times in which selections will have other results.
	changed []series.Span
}

// cleanupOf returns the job that frees the space of all that is hidden in a part. It may use the reserve of the disk.
func cleanupOf(p *part) rewriteJob {
	return rewriteJob{inputs: []*part{p}, as: p.Meta().Part, spare: storeMargin}
}

func finisherOf(tier keys.Tier) finisher {
	if tier == keys.Raw {
		return condense
	}
	return downsampleTo(widths[tier], new(int64))
}

// rewrite replaces parts by one with the same samples, without deleted ones and duplicates. It returns that part, without any
// overflow parts, or nil if no sample is left.
// The new part names the old ones, so that after a crash either they or it count: see dropReplaced. The old parts are still on disk
// when rewrite returns; dropInputs deletes them.
//
// The maintenance lock is released meanwhile: see runUnlocked.
func (r *rewriter) rewrite(ctx context.Context, job rewriteJob) (*part, error) {
	// The marks of the inputs go with them, so the log must no longer have their samples.
	if err := r.db.checkpointer.settleLog(ctx, job.inputs); err != nil {
		return nil, err
	}

	// The result is numbered at the same moment at which the merge notes what is hidden. So each deletion is either carried out
	// by the merge, or comes later and applies to the result.
	job.as.Seq = r.db.parts.takeSeq()
	merge := r.db.newMerge(job)

	var built builtParts
	work := &longWork{inputs: job.inputs, result: job.as, output: merge.result, spare: job.spare}
	err := r.runUnlocked(ctx, work, func(interrupted func() error) (err error) {
		built, err = merge.run(interrupted)
		return err
	})
	if err != nil {
		return nil, err
	}

	// The change is not recorded before the merge, since an open entry holds back the stamps of readers.
	if len(job.changed) > 0 {
		end := r.db.beginRewrite(job.changed...)
		defer end()
	}

	// Deleted samples could not be removed from unreadable chunks. Their tombstones must be durable before the result is.
	for _, s := range merge.keptStones {
		s.MaxSeq = job.as.Seq
		if err := r.db.deletes.add(r.db.store, s, 0); err != nil {
			merge.result.discard()
			return nil, err
		}
	}

	// From here on, a restart finds the result and drops the inputs.
	if err := r.db.ingestBuilt(ctx, built); err != nil {
		return nil, err
	}

	// Shards that were dropped during the merge are hidden before any reader can see the result.
	for _, p := range built.parts {
		r.db.hide(p, r.db.reclaimer.dropped.hides(job.as.Seq, r.db.ShardBits()))
	}
	r.db.supersede(job.inputs, built.parts...)
	if len(built.parts) == 0 {
		return nil, nil
	}
	return built.parts[0], nil
}

// dropInputs deletes the obsolete parts after a rewrite. There may be thousands of inputs, each of which takes two syncs, so it
// lets short work in between them.
func (r *rewriter) dropInputs(ctx context.Context) error {
	for r.db.obsolete.count() > 1 {
		if err := r.db.obsolete.dropFirst(ctx); err != nil {
			return err
		}
		r.db.maintenance.Unlock()
		r.db.maintenance.Lock()
	}
	return r.db.obsolete.dropAll(ctx)
}

// room returns an error if rewriting parts could leave less than spare bytes free.
func (r *rewriter) room(old []*part, spare int64) error {
	need := spare
	for _, p := range old {
		need += p.bytes()
	}
	return r.db.room(need)
}
