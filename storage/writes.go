package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/diskfull"
	"github.com/barograph-db/barograph/storage/series"
)

// writesFile has the log of writes from a clean stop until the next start.
const writesFile = "writes"

// Writes is like Changes, but reports only the times of samples that Append has accepted, with a resolution of one second.
// Frames with Hint are left out. If a selection has returned a sample that was appended after the stamp since, a later call
// reports the whole frame of that sample.
//
// Writes are recorded from the first call on, so a database whose writes nobody follows does not pay for them. Stamps stay
// valid across Close and Open, but not across a crash.
func (db *DB) Writes(_ context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	if db.closed.Load() {
		return changes.Stamp{}, nil, ErrClosed
	}
	if db.writes.Load() == nil {
		db.barrier.Lock() // Frames that are not recorded must be readable before the first stamp is returned.
		db.writes.CompareAndSwap(nil, changes.NewWriteLog())
		db.barrier.Unlock()
	}
	db.followed.Store(true)
	now, written := db.writes.Load().Since(since)
	return now, written, nil
}

// saveWrites saves the log of writes once the WAL is closed. If that fails, the next start merely looks like one after a crash.
func (db *DB) saveWrites() {
	if !db.followed.Load() {
		return
	}
	db.barrier.Lock()
	defer db.barrier.Unlock()
	f, err := db.opts.FS.Create(db.path(writesFile), vfs.WriteCategoryUnspecified)
	if err == nil {
		_, err = f.Write(db.writes.Load().Save())
		err = errors.Join(err, f.Sync(), f.Close(), diskfull.SyncDir(db.opts.FS, db.dir))
	}
	if err != nil {
		db.background("save the log of writes", err)
	}
}

// resumeWrites continues a saved log of writes. It removes the file for good, since the first write outdates it.
func (db *DB) resumeWrites() error {
	f, err := db.opts.FS.Open(db.path(writesFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	var saved []byte
	if err == nil {
		saved, err = io.ReadAll(io.LimitReader(f, changes.MaxSavedBytes))
		err = errors.Join(err, f.Close())
	}
	log, invalid := changes.ResumeWriteLog(saved, time.Now())
	if err = errors.Join(err, invalid); err != nil {
		db.background("read the log of writes", err)
	}
	db.writes.Store(log)
	if err := errors.Join(db.opts.FS.Remove(db.path(writesFile)), diskfull.SyncDir(db.opts.FS, db.dir)); err != nil {
		return fmt.Errorf("remove the log of writes: %w", err)
	}
	return nil
}
