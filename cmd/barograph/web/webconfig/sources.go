package webconfig

import (
	"bytes"
	"io/fs"
	"os"
	"slices"
)

// sources are the files that one attempt to load the configuration has read, beginning with the main file. They are immutable once
// that attempt has ended.
type sources struct {
	files []source
	main  fs.FileInfo // from before the main file was read; nil if it was missing
}

type source struct {
	path   string
	data   []byte
	failed bool
}

// read reads a file, and remembers the result. Like exporter-toolkit, it neither decompresses nor converts it.
func (s *sources) read(path string) ([]byte, error) {
	if len(s.files) == 0 {
		s.main, _ = os.Stat(path) // ReadFile reports the error.
	}
	data, err := os.ReadFile(path)
	s.files = append(s.files, source{path: path, data: data, failed: err != nil})
	return data, err
}

// changed reports whether any file has other contents now.
func (s *sources) changed() bool {
	for _, f := range s.files {
		if data, err := os.ReadFile(f.path); (err != nil) != f.failed || !bytes.Equal(data, f.data) {
			return true
		}
	}
	return false
}

// mainTouched reports whether the main file seems to have been written or replaced. It takes only one system call.
func (s *sources) mainTouched() bool {
	now, err := os.Stat(s.files[0].path)
	if err != nil || s.main == nil {
		return (err != nil) != (s.main == nil)
	}
	return !os.SameFile(now, s.main) || now.Size() != s.main.Size() || !now.ModTime().Equal(s.main.ModTime())
}

func (s *sources) equal(other *sources) bool {
	return slices.EqualFunc(s.files, other.files, func(a, b source) bool { return a.path == b.path && bytes.Equal(a.data, b.data) })
}
