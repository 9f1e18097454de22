package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Floats with start timestamps are packed when they are flushed or backfilled, and only packed ones are downsampled. Those that
// were stored before that was allowed stay as they are, also through seals, repairs and moves, until PackStarts is called.

// PackStarts rewrites the parts with floats whose start timestamps are not packed. Where a day is downsampled already, that
// downsamples them too.
func (db *DB) PackStarts(ctx context.Context) error {
	if db.closed.Load() {
		return ErrClosed
	}

	// Parts that are flushed or backfilled from now on are packed, but a merge may move the samples of an old part to a new one.
	done := map[*part]bool{}
	for _, listed := range db.parts.snapshot() {
		err := db.withRewriting(ctx, func() error {
			for _, p := range slices.Collect(listed.current) { // The maintenance lock keeps them.
				if done[p] || !db.parts.contains(p) {
					continue
				}
				packed, err := db.packPart(ctx, p)
				if err != nil {
					return err
				}
				done[packed] = true
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("pack start timestamps: %w", err)
		}
	}
	return nil
}

// packPart rewrites a part if it has unpacked start timestamps, and returns the part that has its samples then.
func (db *DB) packPart(ctx context.Context, p *part) (*part, error) {
	found, err := db.hasUnpacked(ctx, p)
	if err != nil {
		return nil, err
	}
	if !found {
		return p, nil
	}

	old, meta := []*part{p}, p.Meta()
	if err := errors.Join(db.rewriter.room(old, db.reserve()), db.format.add(withStarts)); err != nil {
		return nil, err
	}
	times := chunk.Interval{MinT: meta.MinT, MaxT: meta.MaxT}.Widen(widths[meta.Part.Tier])
	changed := series.Span{Mint: times.MinT, Maxt: times.MaxT}
	finish := finisherOf(meta.Part.Tier)
	pack := func(s chunk.Series) (_, _ []chunk.Chunk, err error) {
		if s.Chunks, err = chunk.PackStarts(s.Chunks); err != nil {
			return nil, nil, err
		}
		return finish(s)
	}

	packed, err := db.rewriter.rewrite(ctx, rewriteJob{
		inputs: old, as: meta.Part, spare: db.reserve(), finish: pack, recodes: true, changed: []series.Span{changed},
	})
	if err != nil {
		return nil, err
	}
	db.changes.Add(changed)
	return packed, db.rewriter.dropInputs(ctx)
}

func (db *DB) hasUnpacked(ctx context.Context, p *part) (bool, error) {
	found := errors.New("found")
	err := db.rewriter.runUnlocked(ctx, &longWork{inputs: []*part{p}}, func(interrupted func() error) error {
		return block.Scan(db.store, []*block.Part{p.Part}, func(pieces []block.Piece) error {
			if slices.ContainsFunc(pieces[0].Series.Chunks, chunk.Chunk.Unpacked) {
				return found
			}
			return interrupted()
		})
	})
	if errors.Is(err, found) {
		return true, nil
	}
	return false, err
}
