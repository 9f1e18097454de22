package overlay

import (
	"errors"
	"io"
	"maps"
	"os"
	"slices"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// FS is a file system over another one, which it does not change. Its methods may be called concurrently.
type FS struct {
	below vfs.FS

	mu struct {
		sync.Mutex
		made   *vfs.MemFS
		hidden map[string]bool   // paths that are hidden, with everything under them
		moved  map[string]string // files of the lower file system with a new name here
	}
}

// New returns an FS over another.
func New(below vfs.FS) *FS {
	fs := &FS{below: below}
	fs.mu.made, fs.mu.hidden, fs.mu.moved = vfs.NewMem(), map[string]bool{}, map[string]string{}
	return fs
}

func pathError(op, name string, err error) error { return &os.PathError{Op: op, Path: name, Err: err} }

// findLocked returns the file system that has a file, and its name there.
func (fs *FS) findLocked(op, name string) (vfs.FS, string, error) {
	if _, err := fs.mu.made.Stat(name); err == nil {
		return fs.mu.made, name, nil
	}
	if from, ok := fs.mu.moved[name]; ok {
		return fs.below, from, nil
	}
	if fs.hiddenLocked(name) {
		return nil, "", pathError(op, name, os.ErrNotExist)
	}
	if _, err := fs.below.Stat(name); err != nil {
		return nil, "", err
	}
	return fs.below, name, nil
}

func (fs *FS) hiddenLocked(name string) bool {
	for {
		if fs.mu.hidden[name] {
			return true
		}
		dir := fs.PathDir(name)
		if dir == name {
			return false
		}
		name = dir
	}
}

// parentLocked creates the folder of a new file if only the lower file system has it.
func (fs *FS) parentLocked(op, name string) error {
	dir := fs.PathDir(name)
	if _, _, err := fs.findLocked(op, dir); err != nil {
		return err
	}
	return fs.mu.made.MkdirAll(dir, 0o755)
}

// Create implements vfs.FS.
func (fs *FS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if err := fs.parentLocked("create", name); err != nil {
		return nil, err
	}
	delete(fs.mu.moved, name)
	return fs.mu.made.Create(name, category)
}

// Link implements vfs.FS. It returns an error, as on disks without hard links.
func (fs *FS) Link(_, to string) error { return pathError("link", to, errors.ErrUnsupported) }

// Open implements vfs.FS.
func (fs *FS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	in, name, err := fs.findLocked("open", name)
	if err != nil {
		return nil, err
	}
	return in.Open(name, opts...)
}

// OpenReadWrite implements vfs.FS. A file from below is copied to memory.
func (fs *FS) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if err := fs.parentLocked("open", name); err != nil {
		return nil, err
	}
	if in, from, err := fs.findLocked("open", name); err == nil && in == fs.below {
		if err := fs.copyLocked(from, name, category); err != nil {
			return nil, err
		}
		delete(fs.mu.moved, name)
	}
	return fs.mu.made.OpenReadWrite(name, category, opts...)
}

func (fs *FS) copyLocked(from, to string, category vfs.DiskWriteCategory) error {
	src, err := fs.below.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = src.Close() }()
	dst, err := fs.mu.made.Create(to, category)
	if err != nil {
		return err
	}
	_, err = io.Copy(dst, src)
	return errors.Join(err, dst.Close())
}

// OpenDir implements vfs.FS. Sync of the folder does nothing.
func (fs *FS) OpenDir(name string) (vfs.File, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if _, _, err := fs.findLocked("open", name); err != nil {
		return nil, err
	}
	return vfs.NewMemFile(nil), nil
}

// Remove implements vfs.FS.
func (fs *FS) Remove(name string) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if _, _, err := fs.findLocked("remove", name); err != nil {
		return err
	}
	if names, err := fs.listLocked(name); err == nil && len(names) > 0 {
		return pathError("remove", name, syscall.ENOTEMPTY)
	}
	return fs.removeLocked(name)
}

// RemoveAll implements vfs.FS.
func (fs *FS) RemoveAll(name string) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.removeLocked(name)
}

func (fs *FS) removeLocked(name string) error {
	fs.mu.hidden[name] = true
	maps.DeleteFunc(fs.mu.moved, func(path, _ string) bool { return fs.within(path, name) })
	return fs.mu.made.RemoveAll(name)
}

// within reports whether a path is dir or below it.
func (fs *FS) within(path, dir string) bool {
	for path != dir {
		up := fs.PathDir(path)
		if up == path {
			return false
		}
		path = up
	}
	return true
}

// Rename implements vfs.FS for files. No caller renames folders.
func (fs *FS) Rename(from, to string) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.renameLocked(from, to)
}

func (fs *FS) renameLocked(from, to string) error {
	in, name, err := fs.findLocked("rename", from)
	if err != nil || from == to {
		return err
	}
	if _, err := fs.listLocked(from); err == nil {
		return pathError("rename", from, errors.ErrUnsupported)
	}
	if err := fs.parentLocked("rename", to); err != nil {
		return err
	}
	if err := fs.removeLocked(to); err != nil {
		return err
	}
	if in == fs.below {
		fs.mu.moved[to] = name
	} else if err := fs.mu.made.Link(from, to); err != nil {
		return err
	}
	return fs.removeLocked(from)
}

// ReuseForWrite implements vfs.FS.
func (fs *FS) ReuseForWrite(from, to string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := fs.Rename(from, to); err != nil {
		return nil, err
	}
	return fs.OpenReadWrite(to, category)
}

// MkdirAll implements vfs.FS.
func (fs *FS) MkdirAll(dir string, perm os.FileMode) error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	if _, _, err := fs.findLocked("mkdir", dir); err == nil {
		return nil
	}
	return fs.mu.made.MkdirAll(dir, perm)
}

// Lock implements vfs.FS. It takes a shared lock: it fails if another process has an exclusive one, and keeps others
// from taking one. A folder without a lock file is not in use.
func (fs *FS) Lock(name string) (io.Closer, error) {
	f, err := fs.below.Open(name)
	if errors.Is(err, os.ErrNotExist) {
		return nobody{}, nil
	}
	if err != nil {
		return nil, err
	}
	if err := share(f.Fd()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

type nobody struct{}

func (nobody) Close() error { return nil }

// List implements vfs.FS.
func (fs *FS) List(dir string) ([]string, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.listLocked(dir)
}

func (fs *FS) listLocked(dir string) ([]string, error) {
	names := map[string]bool{}
	made, err := fs.mu.made.List(dir)
	for _, name := range made {
		names[name] = true
	}
	if !fs.hiddenLocked(dir) {
		below, errBelow := fs.below.List(dir)
		for _, name := range below {
			if !fs.mu.hidden[fs.PathJoin(dir, name)] {
				names[name] = true
			}
		}
		if errBelow == nil {
			err = nil
		}
	}
	for path := range fs.mu.moved {
		if fs.PathDir(path) == dir {
			names[fs.PathBase(path)] = true
		}
	}
	return slices.Sorted(maps.Keys(names)), err
}

// Stat implements vfs.FS.
func (fs *FS) Stat(name string) (vfs.FileInfo, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	in, name, err := fs.findLocked("stat", name)
	if err != nil {
		return nil, err
	}
	return in.Stat(name)
}

// PathBase implements vfs.FS.
func (fs *FS) PathBase(path string) string { return fs.below.PathBase(path) }

// PathJoin implements vfs.FS.
func (fs *FS) PathJoin(elem ...string) string { return fs.below.PathJoin(elem...) }

// PathDir implements vfs.FS.
func (fs *FS) PathDir(path string) string { return fs.below.PathDir(path) }

// GetDiskUsage implements vfs.FS.
func (fs *FS) GetDiskUsage(path string) (vfs.DiskUsage, error) { return fs.below.GetDiskUsage(path) }

// Unwrap implements vfs.FS. It returns nil, since no other file system has the changes.
func (fs *FS) Unwrap() vfs.FS { return nil }
