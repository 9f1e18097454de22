package textfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// Glob is like filepath.Glob, but does not take an unreadable directory for an empty one. That applies to the path before the
// first wildcard, since a wildcard may match unrelated directories such as lost+found.
func Glob(pattern string) ([]string, error) {
	paths, err := filepath.Glob(pattern)
	if len(paths) > 0 || err != nil {
		return paths, err
	}

	if wildcard := strings.IndexAny(pattern, "*?["); wildcard >= 0 {
		_, err = os.ReadDir(filepath.Dir(pattern[:wildcard+1]))
	} else {
		_, err = os.Lstat(pattern)
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	return nil, err
}
