package storage

import (
	"cmp"
	"context"
	"slices"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/keys"
	"github.com/barograph-db/barograph/storage/series"
)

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

func (db *DB) finisherOf(tier keys.Tier) finisher {
	if tier == keys.Raw {
		return condense
	}
	return db.downsampleTo(widths[tier], new(int64))
}

// rewrite replaces parts by one with the same samples, without deleted ones and duplicates. It returns that part, without any
// overflow parts, or nil if no sample is left.
// The new part names the old ones, so that after a crash either they or it count: see dropReplaced. The old parts are still on disk
// when rewrite returns; dropInputs deletes them.
//
// The maintenance lock is released meanwhile: see runUnlocked.
func (db *DB) rewrite(ctx context.Context, job rewriteJob) (*part, error) {
	if err := db.settleLog(ctx, job.inputs); err != nil {
		return nil, err
	}

	// The result is numbered at the same moment at which the merge notes what is hidden. So each deletion is either carried out
	// by the merge, or comes later and applies to the result.
	job.as.Seq = db.maintenance.nextSeq
	db.maintenance.nextSeq++
	merge := db.newMerge(job)

	var built builtParts
	work := &longWork{inputs: job.inputs, result: job.as, output: merge.result, spare: job.spare}
	err := db.runUnlocked(ctx, work, func(interrupted func() error) (err error) {
		built, err = merge.run(interrupted)
		return err
	})
	if err != nil {
		return nil, err
	}

	if len(job.changed) > 0 { // Not before the merge, since an open entry holds back the stamps of readers.
		end := db.beginRewrite(job.changed...)
		defer end()
	}
	for _, s := range merge.keptStones {
		s.MaxSeq = job.as.Seq
		if err := db.deletes.add(db.store, s, 0); err != nil {
			merge.result.discard()
			return nil, err
		}
	}
	if err := db.ingestBuilt(ctx, built); err != nil {
		return nil, err
	}

	for _, p := range built.parts {
		db.hide(p, db.maintenance.dropped.hides(job.as.Seq, db.ShardBits()))
	}
	db.supersede(job.inputs, built.parts...)
	if len(built.parts) == 0 {
		return nil, nil
	}
	return built.parts[0], nil
}

// dropInputs is dropGone after a rewrite. There may be thousands of inputs, each of which takes two syncs, so it lets short work in
// between them.
func (db *DB) dropInputs(ctx context.Context) error {
	for len(db.maintenance.gone) > 1 {
		if err := db.dropFirstGone(ctx); err != nil {
			return err
		}
		db.maintenance.Unlock()
		db.maintenance.Lock()
	}
	return db.dropGone(ctx)
}

// settleLog ensures that the log has no samples that are in these parts, so that no replay needs their marks.
func (db *DB) settleLog(ctx context.Context, parts []*part) error {
	for _, p := range parts {
		if p.Meta().FlushedSegment > db.maintenance.checkpointed {
			return db.checkpointLocked(ctx)
		}
	}
	return nil
}

// rewriteRoom returns an error if rewriting parts could leave less than spare bytes free.
func (db *DB) rewriteRoom(old []*part, spare int64) error {
	need := spare
	for _, p := range old {
		need += p.bytes()
	}
	return db.room(need)
}

// dropReplaced deletes parts that others have replaced but a crash left on disk, and returns the valid ones. Older parts are
// deleted first: such a part may be the only one that says that an even older one is replaced.
func (db *DB) dropReplaced(ctx context.Context, metas []block.Meta) ([]block.Meta, error) {
	replaced := map[keys.Part]bool{}
	for _, m := range metas {
		for _, p := range m.Replaces {
			replaced[p] = true
		}
	}
	gone := func(m block.Meta) bool { return replaced[m.Part] }
	for _, m := range metas {
		if gone(m) {
			db.maintenance.gone = append(db.maintenance.gone, m.Part)
		}
	}
	slices.SortFunc(db.maintenance.gone, func(a, b keys.Part) int { return cmp.Compare(a.Seq, b.Seq) })
	return slices.DeleteFunc(metas, gone), db.dropGone(ctx)
}
