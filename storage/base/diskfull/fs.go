package diskfull

import (
	"errors"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

// retryBackoff is the delay between attempts on a full disk.
var retryBackoff = backoff.Policy{Initial: time.Millisecond, Max: 250 * time.Millisecond}

// FS is a file system on which writes don't fail for lack of space.
type FS struct {
	vfs.FS
	told    func(waiting bool, err error)
	waiting atomic.Int64
	givenUp atomic.Bool
}

// New returns an FS on top of another. told, if not nil, is called with the error when writes begin to wait, and again when
// none waits any more. It is called by a waiting goroutine.
func New(fs vfs.FS, told func(waiting bool, err error)) *FS {
	if told == nil {
		told = func(bool, error) {}
	}
	return &FS{FS: fs, told: told}
}

// Waiting returns the number of waiting operations.
func (fs *FS) Waiting() int { return int(fs.waiting.Load()) }

// GiveUp makes a lack of space an error from now on. Call it before closing a store, which has little left to write, and
// nothing essential.
func (fs *FS) GiveUp() { fs.givenUp.Store(true) }

// Unwrap returns the underlying file system.
func (fs *FS) Unwrap() vfs.FS { return fs.FS }

// full reports whether err means a lack of space.
func full(err error) bool {
	return err != nil && (vfs.IsNoSpaceError(err) || errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT))
}

// until calls f until it does not fail for lack of space.
func (fs *FS) until(f func() error) error {
	err := f()
	if !full(err) || fs.givenUp.Load() {
		return err
	}
	if fs.waiting.Add(1) == 1 {
		fs.told(true, err)
	}
	for failures := 1; full(err) && !fs.givenUp.Load(); failures++ {
		time.Sleep(retryBackoff.Delay(failures))
		err = f()
	}
	if fs.waiting.Add(-1) == 0 {
		fs.told(false, nil)
	}
	return err
}

// file opens one as f does.
func (fs *FS) file(f func() (vfs.File, error)) (vfs.File, error) {
	var opened vfs.File
	if err := fs.until(func() (err error) {
		opened, err = f()
		return err
	}); err != nil {
		return nil, err
	}
	return &file{opened, fs}, nil
}

// Create implements vfs.FS.
func (fs *FS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasPrefix(fs.PathBase(name), "marker.") {
		if err := SyncDir(fs.FS, fs.PathDir(name)); err != nil {
			return nil, err
		}
	}
	return fs.file(func() (vfs.File, error) { return fs.FS.Create(name, category) })
}

// OpenReadWrite implements vfs.FS.
func (fs *FS) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return fs.file(func() (vfs.File, error) { return fs.FS.OpenReadWrite(name, category, opts...) })
}

// ReuseForWrite implements vfs.FS.
func (fs *FS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return fs.file(func() (vfs.File, error) { return fs.FS.ReuseForWrite(from, to, category) })
}

// Rename implements vfs.FS.
func (fs *FS) Rename(from, to string) error {
	return fs.until(func() error { return fs.FS.Rename(from, to) })
}

// SyncDir makes the creation, renaming and removal of files in a directory durable.
func SyncDir(fs vfs.FS, dir string) error {
	f, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// file is a file whose writes wait.
type file struct {
	vfs.File
	fs *FS
}

// Write implements io.Writer.
func (f *file) Write(b []byte) (written int, err error) {
	err = f.fs.until(func() error {
		n, err := f.File.Write(b[written:])
		written += n
		return err
	})
	return written, err
}

// WriteAt implements io.WriterAt.
func (f *file) WriteAt(b []byte, at int64) (written int, err error) {
	err = f.fs.until(func() error {
		n, err := f.File.WriteAt(b[written:], at+int64(written))
		written += n
		return err
	})
	return written, err
}

// Preallocate implements vfs.File.
func (f *file) Preallocate(offset, length int64) error {
	return f.fs.until(func() error { return f.File.Preallocate(offset, length) })
}
