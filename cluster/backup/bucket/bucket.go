package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxKeyBytes bounds a key, and a prefix in a URL. Together they stay within the 1024 bytes that S3 allows.
const maxKeyBytes = 500

var (
	// ErrNotFound means that an object does not exist. A missing S3 bucket is a different error.
	ErrNotFound = errors.New("the object does not exist")
	// ErrTooLarge means that an object is larger than the caller of Get allows.
	ErrTooLarge = errors.New("the object is too large")
	// ErrArchived means that an object is in a storage class from which it must be retrieved before it can be read.
	ErrArchived = errors.New("the object is archived")
	// ErrRefused means that the bucket works, but does not allow an object to be deleted, for example because it is locked.
	ErrRefused = errors.New("the deletion is not allowed")
)

// Bucket is a set of objects. A key consists of names separated by slashes. No name may be empty or begin with a dot, and
// no key may be a directory of another one.
type Bucket interface {
	// Put stores an object atomically and durably, and replaces an existing one. It does not keep data. After an error,
	// the object may or may not have been stored.
	Put(ctx context.Context, key string, data []byte) error
	// Get returns an object. The error wraps ErrNotFound if there is none, and ErrTooLarge if it exceeds maxBytes.
	Get(ctx context.Context, key string, maxBytes int64) ([]byte, error)
	// List yields all keys that begin with prefix, in no particular order. It ends after an error. Objects may be
	// deleted during the iteration. Some servers list a new object only a while after Get finds it.
	List(ctx context.Context, prefix string) iter.Seq2[string, error]
	// Dirs returns the sorted names of the directories directly below the directory prefix, without prefix or slashes.
	// The empty prefix is the root. A directory may still be returned after its last object was deleted.
	Dirs(ctx context.Context, prefix string) ([]string, error)
	// Delete removes an object. It is not an error if there is none. The error wraps ErrRefused if retrying is pointless.
	Delete(ctx context.Context, key string) error
	// Close releases idle connections. Calls in progress continue.
	Close()
}

// Open returns the bucket that c describes. It does no I/O, so wrong credentials are only reported by the first call.
func Open(c Config) (Bucket, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	loc, err := parseURL(c.URL)
	if err != nil {
		return nil, err
	}
	if loc.dir != "" {
		return newDir(c.FS, loc.dir), nil
	}
	if c.Endpoint == "" {
		return nil, fmt.Errorf("%s: %w", c, ErrNoEndpoint)
	}
	return newS3(c, loc), nil
}

// Existing returns a view of a bucket whose Put fails with ErrNotFound if the first directory of the key does not exist. It
// therefore writes nothing into the mount point of a file system that has been unmounted. S3 buckets are returned unchanged.
func Existing(b Bucket) Bucket {
	if d, ok := b.(*dir); ok {
		return existingDir{d}
	}
	return b
}

// validName reports whether name may appear between the slashes of a key.
func validName(name string) bool {
	return name != "" && name[0] != '.' && utf8.ValidString(name) &&
		!strings.ContainsFunc(name, func(r rune) bool { return r == '\\' || unicode.IsControl(r) })
}

func checkKey(key string) error {
	if len(key) > maxKeyBytes {
		return fmt.Errorf("the key %.40q... is longer than %d bytes", key, maxKeyBytes)
	}
	for name := range strings.SplitSeq(key, "/") {
		if !validName(name) {
			return fmt.Errorf("%q is not a valid key", key)
		}
	}
	return nil
}

// checkPrefix accepts the beginning of any valid key.
func checkPrefix(prefix string) error {
	if prefix == "" {
		return nil
	}
	return checkKey(strings.TrimSuffix(prefix, "/"))
}

// asDir returns a prefix that is empty or ends with a slash.
func asDir(prefix string) string {
	if prefix == "" || strings.HasSuffix(prefix, "/") {
		return prefix
	}
	return prefix + "/"
}

// readObject reads an object of the given size, which is negative if it is unknown.
func readObject(r io.Reader, size, maxBytes int64) ([]byte, error) {
	if size > maxBytes {
		return nil, fmt.Errorf("%w: it has %d bytes, and the limit is %d", ErrTooLarge, size, maxBytes)
	}
	if size >= 0 {
		data := make([]byte, size)
		if _, err := io.ReadFull(r, data); err != nil {
			return nil, err
		}
		return data, nil
	}
	data, err := io.ReadAll(io.LimitReader(r, maxBytes))
	if err != nil {
		return nil, err
	}
	if n, err := io.CopyN(io.Discard, r, 1); n > 0 {
		return nil, fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, maxBytes)
	} else if !errors.Is(err, io.EOF) {
		return nil, err
	}
	return data, nil
}
