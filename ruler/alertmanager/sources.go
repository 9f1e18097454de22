package alertmanager

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"unicode/utf8"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/storage/base/diskfull"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/base/textfile"
)

const (
	savedVersion = 1
	ifIntended   = "if that is intended, send SIGHUP or POST /-/reload"
	// maxFileBytes is the maximum size of alertmanager.yml and of each template file.
	maxFileBytes = 16 << 20
)

// sources are the texts that a Config is made of. Secrets in files of their own are not among them.
type sources struct {
	// Dir is the directory that relative paths start from.
	Dir       string         `json:"dir"`
	Text      []byte         `json:"text"`
	Templates []templateFile `json:"templates,omitempty"`
}

type templateFile struct {
	Path string `json:"path"`
	Text []byte `json:"text"`
}

func (t templateFile) empty() bool { return len(bytes.TrimSpace(t.Text)) == 0 }

// readSources reads alertmanager.yml, without its templates.
func readSources(path string) (*sources, error) {
	text, err := textfile.Read(path, maxFileBytes)
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	return &sources{Dir: dir, Text: text}, err
}

// readTemplates adds the files that match some patterns.
func (s *sources) readTemplates(patterns []string) (warnings []string, _ error) {
	for _, pattern := range patterns {
		paths, err := filepath.Glob(pattern)
		if err != nil {
			return nil, fmt.Errorf("templates: %s: %w", pattern, err)
		}
		if len(paths) == 0 {
			warnings = append(warnings, fmt.Sprintf("templates: no file matches %s", pattern))
		}
		for _, path := range paths {
			text, err := textfile.Read(path, maxFileBytes)
			if err != nil {
				return nil, fmt.Errorf("templates: %w", err)
			}
			if !utf8.Valid(text) {
				warnings = append(warnings, fmt.Sprintf("templates: %s is not in UTF-8, so its text will arrive garbled; save it as UTF-8", path))
			}
			s.Templates = append(s.Templates, templateFile{path, text})
		}
	}
	return warnings, nil
}

// digest is equal on nodes with the same texts.
func (s *sources) digest() string {
	h := sha256.New()
	h.Write(s.Text)
	for _, t := range s.Templates {
		h.Write(t.Text)
	}
	return fmt.Sprintf("%.8x", h.Sum(nil))
}

// emptied returns the path of a template that has something in it, and nothing in next. It returns "" if there is none.
func (s *sources) emptied(next *sources) string {
	filled := map[string]bool{}
	for _, t := range s.Templates {
		filled[t.Path] = !t.empty()
	}
	for _, t := range next.Templates {
		if filled[t.Path] && t.empty() {
			return t.Path
		}
	}
	return ""
}

// checkSuccessor returns an error if the next configuration has lost a template file that it needs. c may be nil.
func (c *Config) checkSuccessor(next *Config) error {
	if c == nil || next.failingTemplates <= c.failingTemplates {
		return nil
	}
	for _, old := range c.sources.Templates {
		remains := func(t templateFile) bool { return t.Path == old.Path && !t.empty() }
		if !old.empty() && !slices.ContainsFunc(next.sources.Templates, remains) {
			return fmt.Errorf("%s is gone or empty, and templates fail without it; %s", old.Path, ifIntended)
		}
	}
	return nil
}

// save replaces a file that only this user can read, since the texts may have secrets.
func (s *sources) save(path string) error {
	const private = 0o600
	text := durable.EncodeChecked(savedVersion, s)
	if saved, err := os.ReadFile(path); err == nil && bytes.Equal(saved, text) {
		return os.Chmod(path, private) // Kubernetes opens the files of a volume to their group at each start.
	}

	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, private)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return diskfull.SyncDir(vfs.Default, filepath.Dir(path))
}

// loadSaved loads the last valid configuration.
func loadSaved(opts *Options, sh *shared) (*Config, error) {
	text, err := os.ReadFile(opts.SavedFile)
	if err != nil {
		return nil, err
	}
	var saved sources
	if err := durable.DecodeChecked(text, savedVersion, &saved); err != nil {
		return nil, fmt.Errorf("%s: %w", opts.SavedFile, err)
	}
	return load(opts, sh, &saved)
}
