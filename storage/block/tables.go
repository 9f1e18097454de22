package block

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// tableBytes is the size at which a new sorted table begins: large enough that a store has hundreds of tables rather than
// thousands, small enough to copy and verify them one by one.
const tableBytes = 64 << 20

// bandTableBytes is the size from which a table ends at the end of a band, so that most data of a band in a large part
// can be deleted by whole tables. The bands of a small part share tables.
const bandTableBytes = tableBytes / 4

// syncBytes is how much of a table goes to the disk at a time. A whole one would hold up the syncs of the WAL for half a second on
// a cloud disk.
const syncBytes = 512 << 10

// tables writes rows, which come in key order, to sorted tables.
type tables struct {
	fs     vfs.FS
	dir    string
	name   string // prefix of file names
	format sstable.TableFormat
	large  int64 // size from which cutLarge ends a table
	// interrupted is called before each row, unless it is nil.
	interrupted func() error

	w     *sstable.Writer
	file  *tableFile // of the latest table
	paths []string
	bytes int64
}

// set writes a row. Call cut between rows of different classes.
func (t *tables) set(key, value []byte) error {
	if t.interrupted != nil {
		if err := t.interrupted(); err != nil {
			return err
		}
	}
	if t.w != nil && t.w.Raw().EstimatedSize() >= tableBytes {
		if err := t.cut(); err != nil {
			return err
		}
	}
	if t.w == nil {
		if err := t.create(); err != nil {
			return err
		}
	}
	if err := t.w.Set(key, value); err != nil {
		return fmt.Errorf("write row to %s: %w", t.current(), err)
	}
	return nil
}

func (t *tables) current() string { return t.paths[len(t.paths)-1] }

func (t *tables) create() error {
	path := t.fs.PathJoin(t.dir, fmt.Sprintf("%s-%04d.sst", t.name, len(t.paths)))
	f, err := t.fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("create table: %w", err)
	}
	t.paths = append(t.paths, path)
	t.file = &tableFile{File: vfs.NewSyncingFile(f, vfs.SyncingFileOptions{BytesPerSync: syncBytes}), fs: t.fs, path: path}
	t.w = sstable.NewWriter(objstorageprovider.NewFileWritable(t.file), tableOptions(t.format))
	return nil
}

// cutLarge ends the current table if it is large enough.
func (t *tables) cutLarge() error {
	if t.w == nil || int64(t.w.Raw().EstimatedSize()) < t.large {
		return nil
	}
	return t.cut()
}

// cut ends and syncs the current table, if there is one.
func (t *tables) cut() error {
	if t.w == nil {
		return nil
	}
	w := t.w
	t.w = nil
	if err := w.Close(); err != nil {
		return fmt.Errorf("write table %s: %w", t.current(), err)
	}
	m, err := w.Metadata()
	if err != nil {
		return fmt.Errorf("write table %s: %w", t.current(), err)
	}
	t.bytes += int64(m.Size)
	return nil
}

// remove deletes every file written so far.
func (t *tables) remove() error {
	var errs []error
	if t.w != nil {
		// The current table is discarded, so an error of closing it does not matter.
		_ = t.w.Close()
		t.w = nil
	}
	for _, p := range t.paths {
		errs = append(errs, t.fs.Remove(p))
	}
	t.paths = nil
	return errors.Join(errs...)
}
