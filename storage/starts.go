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

// MayPackStarts is Options.MayPackStarts, but stays true once the data directory has that format.
func (db *DB) MayPackStarts() bool {
	return db.opts.MayPackStarts == nil || db.markedStarts.Load() || db.opts.MayPackStarts()
}

// PackStarts rewrites the parts with floats whose start timestamps are not packed. Where a day is downsampled already, that
// downsamples them too. It returns ErrNoWindows while Options.MayPackStarts forbids it.
func (db *DB) PackStarts(ctx context.Context) error {
	if !db.MayPackStarts() {
		return ErrNoWindows
	}
	done := map[*part]bool{}
	for { // Other maintenance takes its turn between two parts.
		if more, err := db.packNextPart(ctx, done); err != nil || !more {
			return err
		}
	}
}

// packNextPart packs a part that is not done, and reports whether there was one.
func (db *DB) packNextPart(ctx context.Context, done map[*part]bool) (bool, error) {
	if err := db.beginMaintenance(); err != nil {
		return false, err
	}
	defer db.maintenance.Unlock()
	parts := db.parts.snapshot()
	i := slices.IndexFunc(parts, func(p *part) bool { return !done[p] })
	if i < 0 {
		return false, nil
	}
	old, meta := parts[i:i+1], parts[i].Meta()
	done[old[0]] = true
	if found, err := db.hasUnpacked(ctx, old[0]); err != nil || !found {
		return true, err
	}
	if err := errors.Join(db.rewriteRoom(old, db.reserve()), db.mark(withStarts)); err != nil {
		return false, fmt.Errorf("pack start timestamps: %w", err)
	}
	times := chunk.Interval{MinT: meta.MinT, MaxT: meta.MaxT}.Widen(widths[meta.Part.Tier])
	changed := series.Span{Mint: times.MinT, Maxt: times.MaxT}
	finish := finisherOf(meta.Part.Tier)
	packed, err := db.rewriteWith(ctx, old, meta.Part, func(s chunk.Series) (_, _ []chunk.Chunk, err error) {
		if s.Chunks, err = chunk.PackStarts(s.Chunks); err != nil {
			return nil, nil, err
		}
		return finish(s)
	}, changed)
	if err != nil {
		return false, fmt.Errorf("pack start timestamps: %w", err)
	}
	done[packed] = true
	db.changes.Add(changed)
	return true, db.dropGone(ctx)
}

func (db *DB) hasUnpacked(ctx context.Context, p *part) (bool, error) {
	found := errors.New("found")
	err := block.Scan(db.store, []*block.Part{p.Part}, func(pieces []block.Piece) error {
		if slices.ContainsFunc(pieces[0].Series.Chunks, chunk.Chunk.Unpacked) {
			return found
		}
		return ctx.Err()
	})
	if errors.Is(err, found) {
		return true, nil
	}
	return false, err
}
