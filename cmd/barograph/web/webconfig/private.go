package webconfig

import (
	"os"
	"path/filepath"
)

// privateFile is a file that only this process' user can read. Its path stays the same when it is replaced.
type privateFile interface {
	Path() string
	// Replace changes the contents atomically, if check accepts the file with the new ones.
	Replace(data []byte, check func(path string) error) error
	Close()
}

// newPrivateFile prefers a file in memory, which works with a full disk and with a read-only root.
func newPrivateFile() (privateFile, error) {
	if f, ok := newMemoryFile(); ok {
		return f, nil
	}
	return newTemporaryFile()
}

// temporaryFile is a privateFile in a temporary directory.
type temporaryFile struct{ dir string }

func newTemporaryFile() (privateFile, error) {
	dir, err := os.MkdirTemp("", "barograph-web-")
	return temporaryFile{dir}, err
}

// Path implements privateFile.
func (f temporaryFile) Path() string { return filepath.Join(f.dir, "web.yml") }

// Replace implements privateFile.
func (f temporaryFile) Replace(data []byte, check func(path string) error) error {
	next := f.Path() + ".new"
	if err := os.WriteFile(next, data, 0o600); err != nil {
		return err
	}
	if err := check(next); err != nil {
		return err
	}
	return os.Rename(next, f.Path())
}

// Close implements privateFile.
func (f temporaryFile) Close() {
	_ = os.RemoveAll(f.dir) // Nothing depends on it.
}
