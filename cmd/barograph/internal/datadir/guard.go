package datadir

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage"
)

// pollInterval limits for how long a node accepts writes into a replaced directory, which may be deleted next.
const pollInterval = time.Second

// pinnedFolders hold the samples. They are watched instead of the data directory, since each can also be replaced on its own.
var pinnedFolders = []string{"store", "wal"}

// Guard is a file system that refuses to create, rename or remove files once the data directory has been replaced. Its methods may be
// called concurrently.
type Guard struct {
	vfs.FS
	dir  string
	exit func(cause error)

	pins    atomic.Pointer[[]pin]
	failure atomic.Pointer[error] // set once the replacement has been recorded
	record  sync.Once
}

// pin is a folder that is kept open, so that no other one gets its inode.
type pin struct {
	path   string
	folder vfs.File
}

// NewGuard wraps a file system. It calls exit when it finds dir replaced, which must end the process without a shutdown. The original
// directory is then as after a crash.
func NewGuard(fs vfs.FS, dir string, exit func(cause error)) *Guard {
	return &Guard{FS: fs, dir: dir, exit: exit}
}

// Pin begins to watch the directory, which the storage must have opened. Release must follow, even after an error.
func (g *Guard) Pin() error {
	var pins []pin
	defer func() { g.pins.Store(&pins) }()

	for _, name := range pinnedFolders {
		path := g.PathJoin(g.dir, name)
		if _, hasInode := inodeOf(g.Stat(path)); !hasInode {
			continue
		}
		folder, err := g.OpenDir(path)
		if err != nil {
			return err
		}
		pins = append(pins, pin{path: path, folder: folder})
	}
	return nil
}

// Release ends what Pin has begun.
func (g *Guard) Release() (err error) {
	for _, p := range *g.pins.Swap(nil) {
		err = errors.Join(err, p.folder.Close())
	}
	return err
}

// Run looks for a replacement until ctx ends, since hours can pass before a node creates another file. It must follow Pin.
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

// check returns an error if the directory has been replaced.
func (g *Guard) check() error {
	if failure := g.failure.Load(); failure != nil {
		return *failure
	}
	if pins := g.pins.Load(); pins != nil {
		for _, p := range *pins {
			if g.isReplaced(p) {
				return g.fail(p.path)
			}
		}
	}
	return nil
}

// isReplaced reports whether the path leads to another folder. A missing one is left to fail the operations that need it.
func (g *Guard) isReplaced(p pin) bool {
	original, hasOriginal := inodeOf(p.folder.Stat())
	current, hasCurrent := inodeOf(g.Stat(p.path))
	return hasOriginal && hasCurrent && (original.Dev != current.Dev || original.Ino != current.Ino)
}

func inodeOf(info vfs.FileInfo, err error) (*syscall.Stat_t, bool) {
	if err != nil {
		return nil, false
	}
	inode, ok := info.Sys().(*syscall.Stat_t)
	return inode, ok
}

// fail records that the replacement lacks samples, and exits. Other callers wait for the record, since their errors can end the
// process too.
func (g *Guard) fail(path string) error {
	isFirst := false
	g.record.Do(func() {
		err := fmt.Errorf("%s was replaced while the node was running. Only the original has all samples: "+
			"put it back, or copy it again now that the node has stopped", path)
		err = errors.Join(err, storage.RecordReplacement(g.FS, g.dir))
		g.failure.Store(&err)
		isFirst = true
	})

	err := *g.failure.Load()
	if isFirst {
		g.exit(err)
	}
	return err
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
