package discover

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/barograph-db/barograph/storage/base/textfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// pollTargets is the polling interval for files of targets.
const pollTargets = 2 * time.Second

// targetFiles finds targets in the files of file_sd_configs. Prometheus' own discovery reads only UTF-8 without a
// byte-order mark, but some editors save other encodings.
type targetFiles struct {
	patterns []string
	logger   *slog.Logger
	metrics  *Metrics
	known    map[string]*targetFile // by path
	failures []FileError            // of the last refresh
}

// targetFile is the last state of a file.
type targetFile struct {
	text      []byte                 // nil if it could not be read
	documents [][]*targetgroup.Group // the last valid groups of each
	err       error
}

// FileError says why a target file can't be read.
type FileError struct {
	// Path is that of the file, or the pattern if its directory can't be read.
	Path string
	// Reason is the first error in the file. It begins with the path, and the line if that is known.
	Reason string
	// Missing is set if the file does not exist, so it has no targets. Other files keep their previous targets.
	Missing bool
}

func newFileError(path string, err error) FileError {
	return FileError{Path: path, Reason: yamlfile.In(path, yamlfile.List(err)[0]).Error(), Missing: errors.Is(err, errNoFile)}
}

// Run implements discovery.Discoverer.
func (d *targetFiles) Run(ctx context.Context, updates chan<- []*targetgroup.Group) {
	defer d.metrics.setFileErrors(d, nil)
	tick := time.NewTicker(pollTargets)
	defer tick.Stop()
	for answered := false; ; {
		// The first update is sent even if it is empty, as long as it is certain that there are no targets.
		changed := d.refresh()
		if len(changed) > 0 || !answered && !slices.ContainsFunc(d.failures, func(e FileError) bool { return !e.Missing }) {
			answered = true
			select {
			case updates <- changed:
			case <-ctx.Done():
				return
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// refresh returns the groups of files that have changed. Groups of removed files have no targets. A file that can't be
// read keeps its groups.
func (d *targetFiles) refresh() (changed []*targetgroup.Group) {
	var failures []FileError
	var unlisted []string // patterns whose files may still exist
	there := map[string]bool{}
	for _, pattern := range d.patterns {
		found, err := match(pattern)
		if err != nil {
			failures = append(failures, newFileError(pattern, err))
			if !errors.Is(err, errNoFile) {
				unlisted = append(unlisted, pattern)
			}
		}
		for _, path := range found {
			if there[path] {
				continue
			}
			there[path] = true
			f := d.known[path]
			if f == nil {
				f = &targetFile{}
				d.known[path] = f
			}
			if changed = append(changed, d.read(path, f)...); f.err != nil {
				failures = append(failures, newFileError(path, f.err))
			}
		}
	}
	for path, f := range d.known {
		if !there[path] && !matchesAny(unlisted, path) {
			changed = append(changed, f.update(nil)...)
			delete(d.known, path)
		}
	}
	d.report(failures)
	return changed
}

func matchesAny(patterns []string, path string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := filepath.Match(filepath.Clean(pattern), filepath.Clean(path))
		return matches
	})
}

// read reads a file, and returns its groups if it has changed.
func (d *targetFiles) read(path string, f *targetFile) (changed []*targetgroup.Group) {
	text, err := textfile.Read(path, maxTargetFile)
	if err != nil {
		f.text, f.err = nil, err
		return nil
	}
	if f.text != nil && bytes.Equal(text, f.text) {
		return nil
	}
	f.text = append([]byte{}, text...)
	documents, err := parseTargets(path, text)
	if f.err = err; err != nil {
		return nil
	}
	if err := checkEncoding(path, text); err != nil {
		d.logger.Warn("A target file has the wrong encoding", "err", err)
	}
	return f.update(documents)
}

// update replaces the groups of a file, and returns the new and the removed ones. An invalid document keeps its groups.
func (f *targetFile) update(documents []document) (changed []*targetgroup.Group) {
	next := make([][]*targetgroup.Group, len(documents))
	copy(next, f.documents)
	for i, d := range documents {
		if d.err != nil {
			f.err = cmp.Or(f.err, d.err)
			continue
		}
		changed = append(append(changed, d.groups...), without(next[i], len(d.groups))...)
		next[i] = d.groups
	}
	for i := len(next); i < len(f.documents); i++ {
		changed = append(changed, without(f.documents[i], 0)...)
	}
	f.documents = next
	return changed
}

// without returns the groups from an index on, without targets, which reports their removal.
func without(groups []*targetgroup.Group, from int) (gone []*targetgroup.Group) {
	for i := from; i < len(groups); i++ {
		gone = append(gone, &targetgroup.Group{Source: groups[i].Source})
	}
	return gone
}

// report publishes the current failures, and logs and counts the new ones.
func (d *targetFiles) report(failures []FileError) {
	before := make(map[FileError]bool, len(d.failures))
	for _, e := range d.failures {
		before[e] = true
	}
	for _, e := range failures {
		switch {
		case before[e]:
		case e.Missing:
			d.logger.Warn("A target file does not exist; it is read when it appears", "file", e.Path)
		default:
			d.metrics.fileErrors.Inc()
			d.logger.Error("Could not read a target file; its previous targets stay in use", "err", e.Reason)
		}
	}
	d.failures = failures
	d.metrics.setFileErrors(d, failures)
}

func (m *Metrics) setFileErrors(d *targetFiles, failures []FileError) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.files[d] = failures; len(failures) == 0 {
		delete(m.mu.files, d)
	}
}

// FileErrors returns the target files that running discoveries can't read at the moment, sorted by path.
func (m *Metrics) FileErrors() (all []FileError) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, failures := range m.mu.files {
		all = append(all, failures...)
	}
	slices.SortFunc(all, func(a, b FileError) int {
		return cmp.Or(strings.Compare(a.Path, b.Path), strings.Compare(a.Reason, b.Reason))
	})
	return slices.Compact(all)
}
