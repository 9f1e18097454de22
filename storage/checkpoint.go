package storage

import (
	"context"
	"fmt"

	"github.com/klauspost/compress/zstd"

	"github.com/barograph-db/barograph/storage/base/zstdpool"
	"github.com/barograph-db/barograph/storage/head"
)

// A record of a checkpoint is a record of the head, compressed with zstd. After a flush it is mostly labels, which shrink to
// a tenth.
var (
	packer   = zstdpool.Encoder(zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(head.MaxRecordBytes))
	unpacker = zstdpool.Decoder(maxUnpacked)
)

// maxUnpacked limits the size of a head record, which exceeds head.MaxRecordBytes only if a single chunk or frame does.
const maxUnpacked = 64 * head.MaxRecordBytes

// UnpackCheckpoint decompresses a record of a checkpoint, and appends the head's record to dst.
func UnpackCheckpoint(dst, packed []byte) ([]byte, error) { return unpacker().DecodeAll(packed, dst) }

// cut begins a new segment of the log. All earlier records are in the head.
func (db *DB) cut() (uint64, error) {
	db.barrier.Lock()
	cut := db.wal.BeginCut()
	db.encoder.Forget() // What follows must be readable without the earlier records.
	db.barrier.Unlock()
	segment, err := cut.Finish()
	if err != nil {
		return 0, fmt.Errorf("cut log: %w", db.writeError(err))
	}
	return segment, nil
}

// line is where the log was cut at the end of a slot, ten minutes before the slot is flushed. Samples of the next slot are
// in the log from there on, so that the checkpoint after the flush need not repeat them.
type line struct {
	before  int64 // end of the slot
	segment uint64
}

// drawLine cuts the log after the slots before a time, except for late samples.
func (db *DB) drawLine(before int64) error {
	segment, err := db.cut()
	if err != nil {
		return err
	}
	db.head.DrawLine(before)
	db.maintenance.line = line{before: before, segment: segment}
	return nil
}

// checkpointLocked writes a checkpoint of the head and removes the log before it.
func (db *DB) checkpointLocked(ctx context.Context) error {
	segment, err := db.cut()
	if err != nil {
		return err
	}
	return db.checkpoint(ctx, segment, db.head.Checkpoint)
}

// checkpointFromLine is checkpointLocked after the flush of the slots before the line.
func (db *DB) checkpointFromLine(ctx context.Context) error {
	l := db.maintenance.line
	db.maintenance.line = line{}
	return db.checkpoint(ctx, l.segment, db.head.CheckpointFromLine)
}

// checkpoint writes records that replace the log before a segment.
func (db *DB) checkpoint(ctx context.Context, segment uint64, records func(emit func([]byte) error) error) error {
	size := int64(0)
	var packed []byte
	interrupted := db.interruption(ctx)
	err := db.wal.Checkpoint(segment, func(emit func([]byte) error) error {
		err := records(func(record []byte) error {
			if err := interrupted(); err != nil {
				return err
			}
			packed = packer().EncodeAll(record, packed[:0])
			size += int64(len(packed))
			return emit(packed)
		})
		if err != nil {
			return err
		}
		return db.checkpointJournal(emit)
	})
	if err != nil {
		return fmt.Errorf("checkpoint at segment %d: %w", segment, err)
	}
	db.maintenance.lastCheckpoint, db.maintenance.checkpointed = size, segment
	db.maintenance.staleLog = false
	return nil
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
