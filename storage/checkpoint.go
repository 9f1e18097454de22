package storage

import (
	"context"
	"fmt"

	"github.com/klauspost/compress/zstd"

	"github.com/barograph-db/barograph/storage/base/zstdpool"
	"github.com/barograph-db/barograph/storage/head"
)

// checkpointer replaces the beginning of the log with a checkpoint of the head, which bounds the size of the log and the duration
// of a replay.
type checkpointer struct {
	db *DB

	segment  uint64 // of the last checkpoint; the log begins there
	bytes    int64  // size of the last checkpoint
	staleLog bool   // Open has found a log that may still have flushed samples
	line     line   // zero if there is none
}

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
func (c *checkpointer) drawLine(before int64) error {
	segment, err := c.db.cut()
	if err != nil {
		return err
	}
	c.setLine(line{before: before, segment: segment})
	return nil
}

// ensureLine makes the cut of a flush the line, unless one was drawn for the same slots and no checkpoint has passed it since.
func (c *checkpointer) ensureLine(cut line) {
	if c.line.before != cut.before || c.line.segment < c.segment {
		c.setLine(cut)
	}
}

func (c *checkpointer) setLine(l line) {
	c.db.head.DrawLine(l.before)
	c.line = l
}

// checkpoint writes a checkpoint of the head and removes the log before it.
func (c *checkpointer) checkpoint(ctx context.Context) error {
	segment, err := c.db.cut()
	if err != nil {
		return err
	}
	return c.write(ctx, segment, c.db.head.Checkpoint)
}

// checkpointFromLine is checkpoint after the flush of the slots before the line.
func (c *checkpointer) checkpointFromLine(ctx context.Context) error {
	l := c.line
	c.line = line{}
	return c.write(ctx, l.segment, c.db.head.CheckpointFromLine)
}

// write writes records that replace the log before a segment.
func (c *checkpointer) write(ctx context.Context, segment uint64, records func(emit func([]byte) error) error) error {
	size := int64(0)
	var packed []byte
	interrupted := c.db.interruption(ctx)
	err := c.db.wal.Checkpoint(segment, func(emit func([]byte) error) error {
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
		return c.db.checkpointJournal(emit)
	})
	if err != nil {
		return fmt.Errorf("checkpoint at segment %d: %w", segment, err)
	}

	c.bytes, c.segment = size, segment
	c.staleLog = false
	return nil
}

// settleLog ensures that the log has no samples that are in these parts, so that no replay needs their marks.
func (c *checkpointer) settleLog(ctx context.Context, parts []*part) error {
	for _, p := range parts {
		if p.Meta().FlushedSegment > c.segment {
			return c.checkpoint(ctx)
		}
	}
	return nil
}
