package dashboards

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/storage/base/textfile"
)

// Limits on the folder. What exceeds them is reported in the list.
const (
	maxFileBytes = 8 << 20
	maxFiles     = 1000
	maxEntries   = 20_000 // Files of any kind and subfolders.
)

// problem names a file or a subfolder that cannot be used. The folder itself is ".".
type problem struct {
	File  string `json:"file"`
	Error string `json:"error"`
}

// newProblem leaves out the absolute path, since every reader may see the list.
func newProblem(name string, err error) problem {
	if inner, ok := errors.AsType[*fs.PathError](err); ok {
		err = inner.Err
	}
	return problem{File: name, Error: err.Error()}
}

// parsed is the result of parsing one version of a file.
type parsed struct {
	info    fs.FileInfo
	summary summary
	err     error
}

// scan is one pass over the folder. It is not modified after scanFolder returns.
type scan struct {
	root     string
	files    map[string]parsed // By name below the root.
	byUID    map[string]summary
	problems []problem
	entries  int
}

// scanFolder lists the dashboards below root. It reuses the results in previous for files that have not changed.
func scanFolder(root string, previous map[string]parsed) *scan {
	s := &scan{root: root, files: map[string]parsed{}, byUID: map[string]summary{}, problems: []problem{}}
	if root == "" {
		return s
	}
	info, err := os.Stat(root)
	if err == nil && !info.IsDir() {
		err = errors.New("barograph.ui.dashboards must name a folder, not a file")
	}
	if err == nil {
		err = s.walk(".", []fs.FileInfo{info}, previous)
	}
	if err != nil {
		s.problems = append(s.problems, newProblem(".", err))
	}
	return s
}

// walk follows symbolic links and skips hidden names, which is how a Kubernetes ConfigMap must be read. It returns an
// error when it reaches a limit.
func (s *scan) walk(dir string, parents []fs.FileInfo, previous map[string]parsed) error {
	entries, err := os.ReadDir(s.path(dir))
	if err != nil {
		s.problems = append(s.problems, newProblem(dir, err))
	}
	for _, e := range entries {
		if s.entries++; s.entries > maxEntries {
			return fmt.Errorf("the folder has more than %d entries; the rest are ignored", maxEntries)
		}
		if strings.HasPrefix(e.Name(), ".") {
			continue
		}
		name := path.Join(dir, e.Name())
		info, err := os.Stat(s.path(name))
		switch {
		case err == nil && info.IsDir():
			if slices.ContainsFunc(parents, func(p fs.FileInfo) bool { return os.SameFile(p, info) }) {
				continue // A link to a parent.
			}
			if err := s.walk(name, append(parents, info), previous); err != nil {
				return err
			}
		case !strings.EqualFold(path.Ext(name), ".json"):
		case len(s.byUID)+len(s.problems) >= maxFiles:
			return fmt.Errorf("the folder has more than %d JSON files; the rest are ignored", maxFiles)
		default:
			if err == nil {
				err = s.add(name, info, previous[name])
			}
			if err != nil {
				s.problems = append(s.problems, newProblem(name, err))
			}
		}
	}
	return nil
}

func (s *scan) add(name string, info fs.FileInfo, p parsed) error {
	if !info.Mode().IsRegular() {
		return errors.New("it is not a regular file")
	}
	if p.info == nil || !os.SameFile(p.info, info) || p.info.Size() != info.Size() || !p.info.ModTime().Equal(info.ModTime()) {
		p.info = info
		p.summary, _, p.err = s.read(name)
	}
	if _, failed := errors.AsType[*fs.PathError](p.err); !failed { // Permissions can change while the file stays the same.
		s.files[name] = p
	}
	if p.err != nil {
		return p.err
	}
	if first, taken := s.byUID[p.summary.UID]; taken {
		return fmt.Errorf("the UID %q is already used by %s", first.UID, first.File)
	}
	s.byUID[p.summary.UID] = p.summary
	return nil
}

func (s *scan) read(name string) (summary, json.RawMessage, error) {
	text, err := textfile.Read(s.path(name), maxFileBytes)
	if err != nil {
		if cause := errors.Unwrap(err); cause != nil && strings.HasPrefix(err.Error(), s.path(name)) {
			err = cause
		}
		return summary{}, nil, err
	}
	found, body, err := parse(name, text)
	found.Source = sourceFolder
	return found, body, err
}

func (s *scan) path(name string) string { return filepath.Join(s.root, filepath.FromSlash(name)) }
