package export

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/oklog/ulid/v2"
	"github.com/prometheus/prometheus/tsdb/fileutil"

	"github.com/barograph-db/barograph/storage/base/textfile"
)

const (
	stateName = "barograph-export.json"
	lockName  = "barograph-export.lock"
	// temporarySuffix is the one that Prometheus gives to its own unfinished blocks.
	temporarySuffix = ".tmp-for-creation"
)

// harmlessNames are the entries of a directory that say nothing about its blocks.
var harmlessNames = []string{stateName, stateName + temporarySuffix, lockName, "lost+found", ".DS_Store"}

// directory is the locked directory of an export.
type directory struct {
	path string
	lock io.Closer
}

// openDirectory creates and locks a directory. It returns the state of an earlier run, or nil. The caller must call close.
func openDirectory(path string) (*directory, *state, error) {
	if err := os.MkdirAll(path, 0o777); err != nil {
		return nil, nil, err
	}
	d := &directory{path: path}

	// Somebody else's directory must not even get a lock file.
	if _, err := os.Stat(filepath.Join(path, lockName)); err != nil {
		if _, err := d.inspect(); err != nil {
			return nil, nil, err
		}
	}
	var err error
	d.lock, err = vfs.Default.Lock(filepath.Join(path, lockName))
	if unwritable, ok := errors.AsType[*fs.PathError](err); ok && unwritable.Op == "open" {
		return nil, nil, err
	}
	if err != nil {
		return nil, nil, fmt.Errorf("lock %s (is another export writing to it?): %w", path, err)
	}

	s, err := d.inspect()
	if err != nil {
		d.close()
		return nil, nil, err
	}
	return d, s, nil
}

func (d *directory) close() { _ = d.lock.Close() }

// inspect returns the saved state, or nil if there is none. It fails unless the directory has exactly the blocks of that state.
func (d *directory) inspect() (*state, error) {
	s, err := d.load()
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return nil, err
	}

	absent := map[string]bool{}
	if s != nil {
		for _, id := range s.Blocks {
			absent[id.String()] = true
		}
	}
	for _, e := range entries {
		block, temporary := strings.CutSuffix(e.Name(), temporarySuffix)
		switch {
		case slices.Contains(harmlessNames, e.Name()):
		case absent[block]:
			delete(absent, block)
		case s == nil || !temporary:
			return nil, fmt.Errorf("%s contains %s, which is not part of an export; use an empty directory", d.path, e.Name())
		}
	}
	if len(absent) > 0 {
		return nil, fmt.Errorf("the block %s of the export in %s is gone; put it back, or export again to an empty directory",
			slices.Sorted(maps.Keys(absent))[0], d.path)
	}
	return s, nil
}

// load returns the saved state, or nil if there is none.
func (d *directory) load() (*state, error) {
	path := filepath.Join(d.path, stateName)
	text, err := textfile.Read(path, maxStateBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	s, err := decodeState(text)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w; export again to an empty directory", path, err)
	}
	return s, nil
}

// save replaces the saved state, and gives the blocks that it lists their names.
func (d *directory) save(s *state) error {
	text, err := json.MarshalIndent(s, "", "\t")
	if err != nil {
		return err
	}
	if err := replaceFile(filepath.Join(d.path, stateName), text); err != nil {
		return err
	}
	return d.settle(s)
}

// settle renames the temporary blocks that the saved state lists, and removes the others.
func (d *directory) settle(saved *state) error {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		block, temporary := strings.CutSuffix(e.Name(), temporarySuffix)
		id, invalid := ulid.ParseStrict(block)
		if !temporary || invalid != nil {
			continue
		}
		path := filepath.Join(d.path, e.Name())
		if slices.Contains(saved.Blocks, id) {
			err = fileutil.Rename(path, filepath.Join(d.path, block))
		} else {
			err = os.RemoveAll(path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replaceFile writes a file atomically, and syncs it and its directory.
func replaceFile(path string, content []byte) error {
	f, err := os.Create(path + temporarySuffix)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return fileutil.Rename(f.Name(), path)
}
