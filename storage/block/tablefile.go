package block

import (
	"errors"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// tableFile is the file of a table that is being written. After release, it is open only during each write or sync. Pebble calls
// only the methods below, and Write from a goroutine of its own.
type tableFile struct {
	vfs.File
	fs   vfs.FS
	path string

	mu struct {
		sync.Mutex
		size     int64
		released bool
	}
}

func (f *tableFile) Write(p []byte) (n int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.released {
		err = f.reopened(func(file vfs.File) (err error) {
			n, err = file.WriteAt(p, f.mu.size)
			return err
		})
	} else {
		n, err = f.File.Write(p)
	}
	f.mu.size += int64(n)
	return n, err
}

func (f *tableFile) Sync() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.released {
		return f.reopened(vfs.File.Sync)
	}
	return f.File.Sync()
}

func (f *tableFile) Close() error { return f.release() }

func (f *tableFile) release() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.released {
		return nil
	}
	f.mu.released = true
	return f.File.Close()
}

func (f *tableFile) reopened(use func(vfs.File) error) error {
	file, err := f.fs.OpenReadWrite(f.path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	return errors.Join(use(file), file.Close())
}
