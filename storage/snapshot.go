package storage

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/diskfull"
)

// madeFile is a file in the store of a snapshot with the time of the snapshot; Pebble ignores it. So a store that was
// restored from a snapshot is recognized as such.
const madeFile = "snapshot"

// unfinishedPrefix begins the name of a snapshot until it is complete. The dot hides it from a shell's snapshots/*.
const unfinishedPrefix = ".tmp-"

// Snapshot copies all data to a directory below snapshots/ and returns its name. The copy consists of hard links, so it is
// cheap, and Open can use it as a data directory. With skipHead it leaves out samples that are not flushed yet. The directory
// gets its name only when it is complete.
//
// Unless complete is nil, it may add files to the directory before that. It must sync them, and must not call methods of the DB that
// do maintenance.
func (db *DB) Snapshot(ctx context.Context, skipHead bool, complete func(dir string) error) (string, error) {
	if err := db.beginMaintenance(); err != nil {
		return "", err
	}
	defer db.maintenance.Unlock()
	begun := time.Now()
	if !skipHead {
		if err := db.flusher.flush(ctx, maxTime); err != nil {
			return "", fmt.Errorf("flush before snapshot: %w", err)
		}
	}
	var salt [8]byte
	if _, err := rand.Read(salt[:]); err != nil {
		return "", fmt.Errorf("name snapshot: %w", err)
	}
	name := time.Now().UTC().Format("20060102T150405Z0700") + "-" + hex.EncodeToString(salt[:])
	dir := db.path(snapshotsDir, unfinishedPrefix+name)
	err := db.writeSnapshot(dir, begun)
	if err == nil && complete != nil {
		err = complete(dir)
	}
	if err == nil {
		err = db.publishSnapshot(dir, name)
	}
	if err != nil {
		return "", fmt.Errorf("write snapshot %s: %w", name, errors.Join(err, db.opts.FS.RemoveAll(dir)))
	}
	return name, nil
}

func (db *DB) writeSnapshot(dir string, begun time.Time) error {
	fs := db.opts.FS

	// Whoever may read the store, such as a backup job, may read its snapshots, and nobody else.
	original, err := fs.Stat(db.path(storeDir))
	if err != nil {
		return err
	}
	if err := fs.MkdirAll(dir, original.Mode().Perm()); err != nil {
		return err
	}

	store := fs.PathJoin(dir, storeDir)
	if err := db.store.Checkpoint(store, pebble.WithFlushedWAL()); err != nil {
		return err
	}
	if err := recordManifest(fs, store); err != nil {
		return err
	}
	return writeMade(fs, store, begun)
}

// publishSnapshot durably gives the complete snapshot in dir its final name. If that fails, nothing is left under that name.
func (db *DB) publishSnapshot(dir, name string) error {
	fs, final := db.opts.FS, db.path(snapshotsDir, name)
	if err := diskfull.SyncDir(fs, dir); err != nil {
		return err
	}
	if err := fs.Rename(dir, final); err != nil {
		return err
	}

	// The first snapshot has also created snapshots/.
	if err := errors.Join(diskfull.SyncDir(fs, db.path(snapshotsDir)), diskfull.SyncDir(fs, db.dir)); err != nil {
		return errors.Join(err, fs.Rename(final, dir))
	}
	return nil
}

// removeUnfinishedSnapshots removes the snapshots that a crash has interrupted.
func (db *DB) removeUnfinishedSnapshots() error {
	names, err := db.opts.FS.List(db.path(snapshotsDir))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, name := range names {
		if strings.HasPrefix(name, unfinishedPrefix) {
			err = errors.Join(err, db.opts.FS.RemoveAll(db.path(snapshotsDir, name)))
		}
	}
	return err
}

func writeMade(fs vfs.FS, store string, begun time.Time) error {
	f, err := fs.Create(fs.PathJoin(store, madeFile), vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(begun.UTC().Format(time.RFC3339)))
	return errors.Join(err, f.Sync(), f.Close(), diskfull.SyncDir(fs, store))
}

// Restored returns the time of the snapshot from which the data directory was restored, zero if it was not restored: samples
// written since then may be missing. It does so until ForgetRestored is called.
func (db *DB) Restored() (time.Time, error) {
	f, err := db.opts.FS.Open(db.path(storeDir, madeFile))
	if errors.Is(err, os.ErrNotExist) {
		return time.Time{}, nil
	}
	if err != nil {
		return time.Time{}, err
	}
	text, err := io.ReadAll(f)
	if err = errors.Join(err, f.Close()); err != nil {
		return time.Time{}, err
	}
	return time.Parse(time.RFC3339, string(text))
}

// ForgetRestored records that missing samples have been taken care of.
func (db *DB) ForgetRestored() error {
	err := db.opts.FS.Remove(db.path(storeDir, madeFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return errors.Join(err, diskfull.SyncDir(db.opts.FS, db.path(storeDir)))
}
