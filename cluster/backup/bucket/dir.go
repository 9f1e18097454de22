package bucket

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// tempPrefix begins the names of files that are still being written. No key can have such a name.
	tempPrefix = ".tmp-"
	// maxTempAge is the age at which a temporary file is taken for the leftover of a crash. It allows for other writers
	// that are slow, and for a file server whose clock is wrong.
	maxTempAge = 24 * time.Hour
	// maxPutAttempts bounds how often Put creates a directory that Delete removes at the same time.
	maxPutAttempts = 10
	// callTimeout bounds the transfer of one file, or the listing of one directory.
	callTimeout = 10 * time.Minute
	// maxCalls bounds the calls in progress, including abandoned ones, each of which occupies a thread. Further calls wait.
	maxCalls = 32
)

// tempName matches only the temporary files that put creates, since a wrong URL may lead to a directory of the user.
var tempName = regexp.MustCompile("^" + regexp.QuoteMeta(tempPrefix) + "[A-Z2-7]{26,}$")

var errHangs = errors.New("the file system does not respond")

// dir is a Bucket in a directory, which the first Put creates.
type dir struct {
	fs         vfs.FS
	root       string
	rootSynced atomic.Bool // whether the directories above root have been synced
	calls      chan struct{}
}

func newDir(fsys vfs.FS, root string) *dir {
	if fsys == nil {
		fsys = vfs.Default
	}
	return &dir{fs: fsys, root: root, calls: make(chan struct{}, maxCalls)}
}

func (d *dir) path(key string) string { return d.fs.PathJoin(d.root, key) }

// call runs f, which accesses the file system. It abandons f when ctx ends, or after callTimeout.
func call[T any](ctx context.Context, d *dir, f func() (T, error)) (zero T, _ error) {
	if err := ctx.Err(); err != nil {
		return zero, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, callTimeout, errHangs)
	defer cancel()
	select {
	case d.calls <- struct{}{}:
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
	var (
		result T
		err    error
	)
	done := make(chan struct{})
	go func() {
		result, err = f()
		<-d.calls
		close(done)
	}()
	select {
	case <-done:
		return result, err
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
}

// existingDir is the result of Existing.
type existingDir struct{ *dir }

// Put implements Bucket.
func (d existingDir) Put(ctx context.Context, key string, data []byte) error {
	first, _, _ := strings.Cut(key, "/")
	return d.putBelow(ctx, first, key, data)
}

// Put implements Bucket.
func (d *dir) Put(ctx context.Context, key string, data []byte) error {
	return d.putBelow(ctx, "", key, data)
}

// putBelow is Put, but requires that a directory exists, unless its name is empty.
func (d *dir) putBelow(ctx context.Context, required, key string, data []byte) error {
	if err := errors.Join(ctx.Err(), checkKey(key)); err != nil {
		return err
	}
	data = slices.Clone(data) // An abandoned call goes on using it.
	_, err := call(ctx, d, func() (none struct{}, err error) {
		err = d.put(required, key, data)
		// These errors occur if a concurrent Delete removes a directory because it is empty.
		for attempt := 1; attempt < maxPutAttempts && (absent(err) || errors.Is(err, fs.ErrExist)); attempt++ {
			err = d.put(required, key, data)
		}
		return none, err
	})
	if errors.Is(err, syscall.EROFS) {
		return fmt.Errorf("write %s: %w; a systemd service needs ReadWritePaths=%s", d.path(key), err, d.root)
	} else if err != nil {
		return fmt.Errorf("write %s: %w", d.path(key), err)
	}
	return nil
}

func (d *dir) put(required, key string, data []byte) error {
	if required != "" {
		if _, err := d.fs.Stat(d.path(required)); absent(err) {
			return fmt.Errorf("%s: %w", d.path(required), ErrNotFound)
		}
	}
	parent := d.path(path.Dir(key))
	if err := d.fs.MkdirAll(parent, 0o777); err != nil {
		return err
	}
	temp := d.fs.PathJoin(parent, tempPrefix+rand.Text())
	f, err := d.fs.Create(temp, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if _, err = f.Write(slices.Clone(data)); err == nil { // A vfs.File may modify what it writes.
		err = f.Sync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err == nil {
		err = d.fs.Rename(temp, d.path(key))
	}
	if err != nil {
		_ = d.fs.Remove(temp) // Otherwise a later listing removes it.
		return err
	}
	return d.syncParents(key)
}

// syncParents syncs every directory above key. That includes those that existed before, because another writer may have
// created one without having synced its parent yet.
func (d *dir) syncParents(key string) error {
	for key != "." {
		key = path.Dir(key)
		if err := d.syncDir(d.path(key)); err != nil {
			return err
		}
	}
	if d.rootSynced.Load() {
		return nil
	}
	for name := d.root; d.fs.PathDir(name) != name; {
		name = d.fs.PathDir(name)
		// Nothing was created in a directory that is inaccessible or read-only.
		if err := d.syncDir(name); err != nil && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, syscall.EROFS) {
			return err
		}
	}
	d.rootSynced.Store(true)
	return nil
}

func (d *dir) syncDir(name string) error {
	f, err := d.fs.OpenDir(name)
	if err != nil {
		return err
	}
	err = f.Sync()
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		err = nil // SMB and some FUSE file systems cannot sync directories.
	}
	return errors.Join(err, f.Close())
}

// absent reports whether err means that a path does not exist.
func absent(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// Get implements Bucket.
func (d *dir) Get(ctx context.Context, key string, maxBytes int64) ([]byte, error) {
	if err := errors.Join(ctx.Err(), checkKey(key)); err != nil {
		return nil, err
	}
	data, err := call(ctx, d, func() ([]byte, error) { return d.get(d.path(key), maxBytes) })
	if absent(err) {
		err = ErrNotFound
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", d.path(key), err)
	}
	return data, nil
}

func (d *dir) get(name string, maxBytes int64) ([]byte, error) {
	f, err := d.fs.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		return nil, ErrNotFound
	}
	return readObject(f, info.Size(), maxBytes)
}

// List implements Bucket. It removes the leftovers of crashes in the directories that it reads.
func (d *dir) List(ctx context.Context, prefix string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		err := checkPrefix(prefix)
		if err == nil {
			_, err = d.walk(ctx, prefix, yield)
		}
		if err != nil {
			yield("", err)
		}
	}
}

// walk yields the keys with a prefix, and reports whether the caller wants more.
func (d *dir) walk(ctx context.Context, prefix string, yield func(string, error) bool) (bool, error) {
	entries, err := d.entries(ctx, prefix)
	if err != nil {
		return false, err
	}
	for _, key := range entries {
		if !strings.HasSuffix(key, "/") {
			if !yield(key, nil) {
				return false, nil
			}
		} else if more, err := d.walk(ctx, key, yield); !more {
			return false, err
		}
	}
	return true, nil
}

// entries reads the directory that prefix ends in, and returns the keys in it that begin with prefix. Those of
// subdirectories end with a slash.
func (d *dir) entries(ctx context.Context, prefix string) ([]string, error) {
	parent, start := path.Split(prefix)
	keys, err := call(ctx, d, func() ([]string, error) { return d.readDir(parent, start) })
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", d.path(parent), err)
	}
	return keys, nil
}

func (d *dir) readDir(parent, start string) ([]string, error) {
	names, err := d.fs.List(d.path(parent))
	if absent(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var keys []string
	for _, name := range names {
		key := parent + name
		if tempName.MatchString(name) {
			d.removeLeftover(key)
		}
		// The root of a mounted file system has a directory lost+found, which only root can read.
		if !strings.HasPrefix(name, start) || checkKey(key) != nil || key == "lost+found" {
			continue
		}
		switch info, err := d.fs.Stat(d.path(key)); {
		case absent(err):
		case err != nil:
			return nil, err
		case info.IsDir():
			keys = append(keys, key+"/")
		default:
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys, nil
}

// removeLeftover removes a temporary file if it is old. It ignores errors, because readers may lack the permission.
func (d *dir) removeLeftover(key string) {
	if info, err := d.fs.Stat(d.path(key)); err == nil && time.Since(info.ModTime()) > maxTempAge {
		_ = d.remove(key)
	}
}

// Dirs implements Bucket.
func (d *dir) Dirs(ctx context.Context, prefix string) ([]string, error) {
	if err := checkPrefix(prefix); err != nil {
		return nil, err
	}
	prefix = asDir(prefix)
	entries, err := d.entries(ctx, prefix)
	var names []string
	for _, key := range entries {
		if name, ok := strings.CutSuffix(key[len(prefix):], "/"); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, err
}

// Delete implements Bucket.
func (d *dir) Delete(ctx context.Context, key string) error {
	if err := errors.Join(ctx.Err(), checkKey(key)); err != nil {
		return err
	}
	_, err := call(ctx, d, func() (struct{}, error) { return struct{}{}, d.remove(key) })
	if errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("%w: %w", ErrRefused, err)
	}
	if err != nil {
		return fmt.Errorf("delete %s: %w", d.path(key), err)
	}
	return nil
}

// remove removes a file, and the directories that this leaves empty. The removal is durable, so that a crash cannot
// bring back a manifest whose objects were deleted after it.
func (d *dir) remove(key string) error {
	if err := d.fs.Remove(d.path(key)); err != nil && !absent(err) {
		return err
	}
	for key != "." {
		key = path.Dir(key)
		if err := d.syncDir(d.path(key)); err != nil && !absent(err) {
			return err
		}
		if key == "." {
			break
		}
		if err := d.fs.Remove(d.path(key)); err != nil && !absent(err) {
			break // The directory is not empty.
		}
	}
	return nil
}

// Close implements Bucket.
func (d *dir) Close() {}
