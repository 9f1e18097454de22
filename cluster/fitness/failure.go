package fitness

import (
	"errors"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// failure is the last failed write or sync.
type failure struct {
	err       error
	at        time.Time
	announced chan struct{} // closed when the first of a run of failures has been announced
}

// Failure returns the error of a write or sync that has failed within the last minute, or nil.
func (d *Disk) Failure() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.mu.failure.at) >= recoveryTime {
		return nil
	}
	return d.mu.failure.err
}

// check returns its argument, after it has been announced if it is a failure of the disk.
func (d *Disk) check(err error) error {
	unsupported := errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL)
	if err == nil || unsupported || errors.Is(err, os.ErrClosed) {
		return err
	}

	d.mu.Lock()
	f := &d.mu.failure
	first := time.Since(f.at) >= recoveryTime
	if first {
		f.announced = make(chan struct{})
	}
	f.err, f.at = err, time.Now()
	announced := f.announced
	d.mu.Unlock()

	if first {
		d.announce()
		close(announced)
	}
	<-announced
	return err
}

// checkWrite is check for writes, which are retried if the disk is full. A sync never is.
func (d *Disk) checkWrite(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return err
	}
	return d.check(err)
}

// Create implements vfs.FS.
func (d *Disk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return d.wrap(d.FS.Create(name, category))
}

// ReuseForWrite implements vfs.FS.
func (d *Disk) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return d.wrap(d.FS.ReuseForWrite(from, to, category))
}

// OpenReadWrite implements vfs.FS.
func (d *Disk) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return d.wrap(d.FS.OpenReadWrite(name, category, opts...))
}

// OpenDir implements vfs.FS.
func (d *Disk) OpenDir(name string) (vfs.File, error) { return d.wrap(d.FS.OpenDir(name)) }

func (d *Disk) wrap(f vfs.File, err error) (vfs.File, error) {
	if errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EROFS) {
		return nil, d.check(err)
	}
	if err != nil {
		return nil, err
	}
	return &file{File: f, disk: d}, nil
}

// file reports its failed writes and syncs to its disk.
type file struct {
	vfs.File
	disk   *Disk
	closed atomic.Bool
}

func (f *file) Write(p []byte) (int, error) {
	n, err := f.File.Write(p)
	return n, f.disk.checkWrite(err)
}

func (f *file) WriteAt(p []byte, offset int64) (int, error) {
	n, err := f.File.WriteAt(p, offset)
	return n, f.disk.checkWrite(err)
}

func (f *file) Sync() error { return f.disk.check(f.disk.timeSync(f.File.Sync)) }

func (f *file) SyncData() error { return f.disk.check(f.disk.timeSync(f.File.SyncData)) }

func (f *file) SyncTo(length int64) (fullSync bool, err error) {
	fullSync, err = f.File.SyncTo(length)
	return fullSync, f.disk.check(err)
}

// Close returns an error the second time, as the operating system's files do. Pebble's health checks would panic.
func (f *file) Close() error {
	if f.closed.Swap(true) {
		return os.ErrClosed
	}
	return f.File.Close()
}
