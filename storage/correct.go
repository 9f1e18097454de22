package storage

import (
	"context"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/storage/chunk"
)

// Correct erases single samples of many series, or replaces their values, in one atomic and durable step. encoded is a result of
// chunk.Corrections.Encode. Samples that are written later are not affected. number is as for DeleteOnce, or 0.
//
// Afterwards, releases before 0.5.0 refuse the data directory.
func (db *DB) Correct(ctx context.Context, number uint64, encoded []byte) error {
	corrections, err := chunk.DecodeCorrections(encoded)
	if err != nil {
		return err
	}
	if len(corrections) == 0 {
		return db.SetDeleted(number)
	}
	span := corrections.Span()
	return db.addTombstone(ctx, number, &tombstone{Mint: span.Mint, Maxt: span.Maxt, Corrections: encoded, corrections: corrections})
}

// dropAppliedCorrections removes the tombstones with corrections whose parts have all been rewritten or have expired. They can be
// large, and no user knows that there is something to clean. No rewrite may be in progress.
func (db *DB) dropAppliedCorrections(ctx context.Context) error {
	applied := slices.DeleteFunc(db.deletes.all(), func(s *tombstone) bool {
		affected := func(p *part) bool { return p.Meta().Part.Seq <= s.MaxSeq }
		reachesMove := s.MaxSeq >= db.parts.pendingSeq()
		return s.corrections == nil || reachesMove || slices.ContainsFunc(db.parts.overlapping(s.Mint, s.Maxt), affected)
	})
	if len(applied) == 0 {
		return nil
	}

	if err := db.storeRoom(); err != nil {
		return fmt.Errorf("remove tombstones: %w", err)
	}
	// Otherwise the old parts would be back after a restart.
	if err := db.obsolete.dropAll(ctx); err != nil {
		return err
	}
	return db.deletes.remove(db.store, applied)
}
