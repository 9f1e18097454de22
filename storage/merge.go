package storage

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
)

// finisher turns the chunks of a series from several parts into those of one, and returns the windows of a day that belong to
// them, if any. It may be called concurrently.
type finisher func(chunk.Series) (chunks, days []chunk.Chunk, err error)

// merge appends the series of all parts to the first builder, without deleted and expired samples, and reports whether there are any.
// A second builder gets the same as windows of a day. It works on a few series at a time, so its memory is that of the scan and the builders.
func (db *DB) merge(ctx context.Context, builders []*block.Builder, parts []*part, finish finisher) (any bool, err error) {
	stones, scanned := db.deletes.all(), make([]*block.Part, len(parts))
	expired := make([]expiry.History, len(parts))
	maxSeries := 0
	for i, p := range parts {
		maxSeries = max(maxSeries, int(p.Meta().Series))
		scanned[i], expired[i] = p.Part, db.policies.Load().hiding(p)
	}
	interrupted := db.interruption(ctx)
	for _, b := range builders {
		b.InterruptWith(interrupted)
	}
	checkpointIfDue := db.checkpointsDuringMerge(ctx)

	batch := &mergeBatch{db: db, builders: builders, finish: finish, workers: encodingWorkers(maxSeries, runtime.GOMAXPROCS(0))}
	var chunks []chunk.Chunk
	err = block.Scan(db.store, scanned, func(pieces []block.Piece) error {
		if err := interrupted(); err != nil {
			return err
		}
		checkpointIfDue()

		chunks = chunks[:0]
		for _, piece := range pieces {
			p := parts[piece.Part]
			left, err := hideDeleted([]chunk.Series{piece.Series}, p.Meta().Part.Seq, stones)
			if err == nil {
				left, err = hideExpired(left, expired[piece.Part])
			}
			if err != nil {
				return db.readError("merge", p, err)
			}
			if len(left) > 0 {
				chunks = append(chunks, left[0].Chunks...)
			}
		}
		if len(chunks) == 0 {
			return nil
		}
		s := pieces[0].Series
		s.Chunks = chunks
		slices.SortStableFunc(chunks, func(a, b chunk.Chunk) int { return cmp.Compare(a.MinT, b.MinT) })
		return batch.add(s)
	})
	if failed, ok := errors.AsType[*block.ScanError](err); ok {
		err = db.readError("merge", parts[failed.Part], failed.Err)
	}
	if err == nil {
		err = batch.write()
	}
	return batch.written, err
}

// checkpointCheckSeries is the number of merged series between two checks for a checkpoint.
const checkpointCheckSeries = 1024

// checkpointsDuringMerge returns a function that a merge calls for each series. It writes the checkpoints that become due, since
// a merge excludes all other maintenance for minutes, and a restart would have to replay all the log of that time.
func (db *DB) checkpointsDuringMerge(ctx context.Context) func() {
	var merged int
	var failure error // It is likely to repeat, so the next attempt waits for the end of the merge.
	return func() {
		merged++
		if merged%checkpointCheckSeries == 0 && failure == nil && decide(db.state(time.Now())).checkpoint {
			failure = db.checkpointLocked(ctx)
			db.background("checkpoint", failure)
		}
	}
}

// sealedSamples is the size up to which short chunks are joined. Longer chunks save at most 2 % of space, and a read of one
// hour would have to decode the whole day. Chunks of a flush are mostly long enough to be kept, which makes sealing cheap.
const sealedSamples = 512

// condense merges the chunks of a series to a few that have each sample once.
func condense(s chunk.Series) (out, days []chunk.Chunk, err error) {
	compacted, err := chunk.Compact(make([]chunk.Chunk, 0, len(s.Chunks)), s.Chunks)
	if err != nil {
		return nil, nil, err
	}
	out = make([]chunk.Chunk, 0, len(compacted))
	for len(compacted) > 0 {
		n, samples := 1, compacted[0].Samples
		for n < len(compacted) && samples+compacted[n].Samples <= sealedSamples {
			samples += compacted[n].Samples
			n++
		}
		if out, err = chunk.Recode(out, compacted[:n]); err != nil {
			return nil, nil, err
		}
		compacted = compacted[n:]
	}
	return out, nil, nil
}
