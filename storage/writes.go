package storage

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/barograph-db/barograph/storage/base/diskfull"
	"github.com/barograph-db/barograph/storage/changes"
)

// writesFile has the log of writes that release 0.4.0 has saved at a clean stop.
const writesFile = "writes"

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
	if err := errors.Join(db.opts.FS.Remove(db.path(writesFile)), diskfull.SyncDir(db.opts.FS, db.dir)); err != nil {
		return fmt.Errorf("remove the log of writes: %w", err)
	}
	return nil
}
