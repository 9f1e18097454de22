package storage

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/diskfull"
)

// writesFile has the log of writes from a clean stop until the next start, while the journal is volatile.
const writesFile = "writes"

// saveWrites saves the log of writes once the WAL is closed. If that fails, the next start merely looks like one after a crash.
func (db *DB) saveWrites() {
	if !db.journal.followed.Load() || db.journal.durable.Load() {
		return
	}
	db.barrier.Lock()
	defer db.barrier.Unlock()
	f, err := db.opts.FS.Create(db.path(writesFile), vfs.WriteCategoryUnspecified)
	if err == nil {
		_, err = f.Write(db.journal.SaveWrites())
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
	log, invalid := changes.ResumeWrites(saved, time.Now())
	if err = errors.Join(err, invalid); err != nil {
		db.background("read the log of writes", err)
	}
	db.journal.Journal = log
	db.journal.followed.Store(err == nil) // The node may be stopped again before its reader is back.
	if err := errors.Join(db.opts.FS.Remove(db.path(writesFile)), diskfull.SyncDir(db.opts.FS, db.dir)); err != nil {
		return fmt.Errorf("remove the log of writes: %w", err)
	}
	return nil
}
