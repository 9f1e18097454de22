package storage

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Receive stores the series of a shard that moves to this node. Like Backfill, it stores only what is missing, puts the windows of
// a month that is due into parts of that month, and never reduces the resolution of this node's own samples. Unlike Backfill, it
// leaves raw samples as they are, since the rest of their windows may yet arrive from another replica.
//
// Its memory does not depend on the size of the set, which it closes. When it returns without an error the whole set is on disk;
// after an error part of it may be, and the call can be repeated. History reports its times as copied.
func (db *DB) Receive(ctx context.Context, set chunk.SeriesSet) (ImportInfo, error) {
	info, err := db.receive(ctx, set, nil, backfillRules{cause: changes.Copied, within: series.Always(), keepRaw: true})
	if err != nil {
		return info, fmt.Errorf("receive shards: %w", err)
	}
	return info, nil
}

// Mend is Receive for a repair: it imports the samples of a set that are missing here, and those that win over the samples here
// (series.Resolve), whatever their resolution. It ignores what is outside of the selector's shards and time range. The caller must
// ensure that the set's source has carried out the same deletions as this node. sel.Take is called for this node's samples that
// the comparison reads. History reports the times as added.
func (db *DB) Mend(ctx context.Context, set chunk.SeriesSet, sel series.Selector) (ImportInfo, error) {
	info, err := db.receive(ctx, set, sel.Shards, backfillRules{
		cause: changes.Added, within: series.Span{Mint: sel.Mint, Maxt: sel.Maxt}, keepRaw: true, maxWidth: math.MaxInt64, take: sel.Take,
	})
	if err != nil {
		return info, fmt.Errorf("mend: %w", err)
	}
	return info, nil
}

// receive backfills the series of some shards in batches of importBytes, and closes the set.
func (db *DB) receive(ctx context.Context, set chunk.SeriesSet, shards *series.ShardSet, rules backfillRules) (info ImportInfo, err error) {
	defer func() { err = errors.Join(err, set.Close()) }()

	for isFull := true; isFull; {
		var batch []chunk.Series
		batch, isFull = nextBatch(set, shards)
		if err := set.Err(); err != nil || len(batch) == 0 {
			return info, err
		}

		b, err := db.newBackfill(&info, db.opts.Clock.Now(), rules)
		if err != nil {
			return info, err
		}
		if err := b.run(ctx, batch); err != nil {
			return info, err
		}
	}
	return info, nil
}

// nextBatch reads the series of some shards until they take importBytes, or the set ends.
func nextBatch(set chunk.SeriesSet, shards *series.ShardSet) (batch []chunk.Series, isFull bool) {
	var bytes int64
	for bytes < importBytes && set.Next() {
		if s := set.At(); shards.Has(s.Fingerprint) {
			batch = append(batch, s)
			bytes += memoryOf(s)
		}
	}
	return batch, bytes >= importBytes
}

// splitDense separates the raw chunks that downsampling to a width would replace from the others. Samples that are too sparse to
// form windows belong to the others, since a downsampled part has them as they are.
func splitDense(chunks []chunk.Chunk, width int64) (dense, others []chunk.Chunk, err error) {
	isRaw := func(c chunk.Chunk) bool { return !c.Downsampled() }
	if !slices.ContainsFunc(chunks, isRaw) {
		return nil, chunks, nil
	}

	raw, err := chunk.Compact(nil, slices.DeleteFunc(slices.Clone(chunks), chunk.Chunk.Downsampled))
	if err != nil {
		return nil, nil, err
	}
	downsampled, err := chunk.Downsample(nil, raw, width)
	if err != nil {
		return nil, nil, err
	}

	if !slices.ContainsFunc(downsampled, chunk.Chunk.Downsampled) {
		return nil, chunks, nil
	}
	return raw, slices.DeleteFunc(slices.Clone(chunks), isRaw), nil
}
