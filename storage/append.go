package storage

import (
	"context"
	"errors"
	"fmt"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/wal"
)

// Refs appends to dst the reference of each label set, creating missing series. New series are logged before they become
// visible, and are durable once any later Append is.
func (db *DB) Refs(_ context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error) {
	if err := db.writable(); err != nil {
		return dst, err
	}
	db.barrier.RLock()
	defer db.barrier.RUnlock()
	dst, err := db.head.Refs(dst, sets, func(defs []frame.SeriesDef) error {
		_, err := db.log(&frame.Frame{Series: defs})
		return err
	})
	if err != nil {
		return dst, fmt.Errorf("create series: %w", db.writeError(err))
	}
	return dst, nil
}

// Find appends to dst the reference of each label set, zero if there is no such series.
func (db *DB) Find(dst []series.Ref, sets []series.Labels) []series.Ref {
	return db.head.Find(dst, sets)
}

// AppendLabels appends the labels of a reference to dst. ok is false if the series has been removed from the head, which can
// happen whenever it has no samples there. It never waits for the disk.
func (db *DB) AppendLabels(dst series.Labels, ref series.Ref) (_ series.Labels, ok bool) {
	return db.head.AppendLabels(dst, ref)
}

// Append stores the samples of f and returns when they are durable in the sense of Options.WALSync. Rejected samples are in
// the result. An error concerns the whole frame, which may be retried: samples are idempotent. f may be reused afterwards.
func (db *DB) Append(ctx context.Context, f *frame.Frame) ([]frame.Rejected, error) {
	return db.AppendNotify(ctx, f, func() {})
}

// AppendNotify is Append, and calls applied when only the wait for the disk is left. Frames that are appended from then on
// are ordered after f, so a caller can work on its next frame while f is synced. After an error, applied may not have been
// called.
func (db *DB) AppendNotify(ctx context.Context, f *frame.Frame, applied func()) ([]frame.Rejected, error) {
	if err := db.writable(); err != nil {
		return nil, err
	}
	rejected, err := db.append(ctx, f, applied)
	if err != nil {
		return nil, fmt.Errorf("append frame: %w", db.writeError(err))
	}
	return rejected, nil
}

func (db *DB) append(ctx context.Context, f *frame.Frame, applied func()) ([]frame.Rejected, error) {
	if err := db.wal.Enter(); err != nil {
		return nil, err
	}
	defer db.wal.Leave()

	entry := &changes.Entry{Cause: changes.Written, Spans: timesOf(f, nil)}
	if f.Hint {
		entry.Cause = changes.Added
	}
	pos, rejected, err := db.apply(f, entry)
	if err != nil {
		return nil, err
	}
	db.helpSpill()
	applied()

	if err := db.wal.Wait(ctx, pos); err != nil {
		return nil, err
	}
	db.journal.acknowledge(entry)
	return rejected, nil
}

// apply writes f to the log and to the head, atomically with respect to a cut of the log.
func (db *DB) apply(f *frame.Frame, entry *changes.Entry) (wal.Pos, []frame.Rejected, error) {
	db.barrier.RLock()
	defer db.barrier.RUnlock()
	pos, err := db.logEntry(f, entry)
	if err != nil {
		db.journal.End(entry, nil)
		return pos, nil, err
	}

	rejected := db.head.Append(f)
	stored := entry.Spans
	if len(rejected) > 0 {
		stored = timesOf(f, rejected)
	}
	db.journal.End(entry, stored)
	return pos, rejected, nil
}

// log writes f to the log. The encoder requires frames to be appended in the order of encoding, since a frame is encoded
// relative to the previous ones.
func (db *DB) log(f *frame.Frame) (pos wal.Pos, err error) {
	err = db.encoder.Encode(f, func(record []byte) (err error) {
		pos, err = db.wal.Append(KindFrame, record)
		return err
	})
	return pos, err
}

func (db *DB) writable() error {
	switch {
	case db.closed.Load():
		return ErrClosed
	case db.full.Load():
		db.metrics.refused.Inc()
		return ErrFull
	}
	return nil
}

// writeError converts the log's errors to this package's.
func (db *DB) writeError(err error) error {
	switch {
	case errors.Is(err, wal.ErrFull):
		db.setFull(true, 0)
		return fmt.Errorf("%w: %w", ErrFull, err)
	case errors.Is(err, wal.ErrFailed):
		return fmt.Errorf("%w: %w", errFailed, err)
	case errors.Is(err, wal.ErrStalled):
		return fmt.Errorf("%w: %w", errStalled, err)
	case errors.Is(err, wal.ErrClosed):
		return fmt.Errorf("%w: %w", ErrClosed, err)
	}
	return err
}
