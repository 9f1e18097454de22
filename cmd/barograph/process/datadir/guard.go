package datadir

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	// pollInterval limits for how long a node accepts writes into a directory that was replaced or deleted.
	pollInterval = time.Second
	// replacedFile marks a folder that has replaced one that was in use. Only its existence counts.
	replacedFile = "replaced"
)

// Guard is a file system that refuses to create, rename or remove files once a folder of the data directory has been replaced or
// deleted. Its methods may be called concurrently, except that only one goroutine may call Pin and Release.
type Guard struct {
	vfs.FS
	dir  string
	exit func(cause error)

	pins    atomic.Pointer[[]pin]
	failure atomic.Pointer[error] // set after the replacement has been marked
	mark    sync.Once
}

// NewGuard wraps a file system. It calls exit when a pinned folder of dir is replaced or deleted. That must end the process without
// a shutdown, which leaves the original as after a crash.
func NewGuard(fs vfs.FS, dir string, exit func(cause error)) *Guard {
	g := &Guard{FS: fs, dir: dir, exit: exit}
	g.pins.Store(new([]pin))
	return g
}

// Pin begins to watch folders of the directory. It does nothing on a file system without inodes.
func (g *Guard) Pin(folders ...string) error {
	for _, name := range folders {
		path := g.PathJoin(g.dir, name)
		if _, hasInode := inodeOf(g.Stat(path)); !hasInode {
			continue
		}
		folder, err := g.OpenDir(path)
		if err != nil {
			return fmt.Errorf("watch the data directory: %w", err)
		}
		pins := append(*g.pins.Load(), pin{path: path, folder: folder})
		g.pins.Store(&pins)
	}
	return nil
}

// Release stops watching the folders. It returns an error if one has been moved away, since a copy may be about to take its place.
func (g *Guard) Release() error {
	var misplaced, closing error
	for _, p := range *g.pins.Swap(new([]pin)) {
		if misplaced == nil && p.state(g.FS) != inPlace {
			misplaced = fmt.Errorf("%s was moved while the node was running. A copy from before now lacks the latest writes", p.path)
		}
		closing = errors.Join(closing, p.folder.Close())
	}
	return errors.Join(misplaced, closing)
}

// Run checks the folders until ctx ends, since hours can pass before a node creates another file. It must follow the first Pin.
func (g *Guard) Run(ctx context.Context) error {
	if len(*g.pins.Load()) == 0 {
		return nil
	}

	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
			if err := g.check(); err != nil {
				return err
			}
		}
	}
}

// check returns an error if a folder has been replaced or deleted. One that has only been moved still gets all writes, and fails the
// operations that need its path.
func (g *Guard) check() error {
	if failure := g.failure.Load(); failure != nil {
		return *failure
	}

	for _, p := range *g.pins.Load() {
		if state := p.state(g.FS); state == replaced || state == deleted {
			return g.fail(p.path, state)
		}
	}
	return nil
}

// fail marks a replacement, and exits. Other callers wait for the mark, since their errors can end the process too.
func (g *Guard) fail(path string, state folderState) error {
	isFirst := false
	g.mark.Do(func() {
		err := fmt.Errorf("%s was deleted while the node was running. A copy from before now lacks the latest writes", path)
		if state == replaced {
			err = errors.Join(replacedError(path), durable.Replace(g.FS, g.PathJoin(path, replacedFile), nil))
		}
		g.failure.Store(&err)
		isFirst = true
	})

	err := *g.failure.Load()
	if isFirst {
		g.exit(err)
	}
	return err
}

func replacedError(path string) error {
	return fmt.Errorf("%s was replaced while the node was running, and only the original has all writes. "+
		"Put the original back, or copy it again. To give up those writes instead, delete %s/%s", path, path, replacedFile)
}

// Create implements vfs.FS.
func (g *Guard) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := g.check(); err != nil {
		return nil, err
	}
	return g.FS.Create(name, category)
}

// OpenReadWrite implements vfs.FS.
func (g *Guard) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	if err := g.check(); err != nil {
		return nil, err
	}
	return g.FS.OpenReadWrite(name, category, opts...)
}

// ReuseForWrite implements vfs.FS.
func (g *Guard) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := g.check(); err != nil {
		return nil, err
	}
	return g.FS.ReuseForWrite(from, to, category)
}

// Link implements vfs.FS.
func (g *Guard) Link(from, to string) error {
	return g.change(func() error { return g.FS.Link(from, to) })
}

// Rename implements vfs.FS.
func (g *Guard) Rename(from, to string) error {
	return g.change(func() error { return g.FS.Rename(from, to) })
}

// Remove implements vfs.FS.
func (g *Guard) Remove(name string) error {
	return g.change(func() error { return g.FS.Remove(name) })
}

// RemoveAll implements vfs.FS.
func (g *Guard) RemoveAll(name string) error {
	return g.change(func() error { return g.FS.RemoveAll(name) })
}

// MkdirAll implements vfs.FS.
func (g *Guard) MkdirAll(dir string, perm os.FileMode) error {
	return g.change(func() error { return g.FS.MkdirAll(dir, perm) })
}

func (g *Guard) change(operation func() error) error {
	if err := g.check(); err != nil {
		return err
	}
	return operation()
}

// Unwrap implements vfs.FS.
func (g *Guard) Unwrap() vfs.FS { return g.FS }
