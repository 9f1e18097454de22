package rules

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/storage/textfile"
	"github.com/barograph-db/barograph/storage/yamlfile"
)

// maxFiles limits the number of files that patterns may match.
const maxFiles = 10_000

// Source is a rule file: its path, which is the namespace of its groups, and its content.
type Source struct {
	Path   string
	Groups []Text
}

// Load reads the rule files that match the patterns, which are paths or globs of filepath.Match, each once and sorted by
// path. If any file is invalid it returns the errors of all files and no file.
func Load(patterns []string, o Options) ([]Source, error) {
	o.EnsureDefaults()
	var (
		paths []string
		errs  []error
	)
	for _, p := range patterns {
		found, err := filepath.Glob(p)
		if err != nil {
			errs = append(errs, fmt.Errorf("rule_files: %q: %w", p, err))
		}
		paths = append(paths, found...)
	}
	slices.Sort(paths)
	paths = slices.Compact(paths)
	if len(paths) > maxFiles {
		return nil, fmt.Errorf("rule_files: %d files; the limit is %d", len(paths), maxFiles)
	}
	sources := make([]Source, 0, len(paths))
	for _, p := range paths {
		groups, err := ReadFile(p, o)
		if err == nil {
			sources = append(sources, Source{Path: p, Groups: groups})
		}
		errs = append(errs, err)
	}
	return sources, errors.Join(errs...)
}

// ReadFile reads one rule file, as File does; - is the standard input. Errors begin with the path, and with the line where
// it is known.
func ReadFile(path string, o Options) ([]Text, error) {
	o.EnsureDefaults()
	data, err := textfile.Read(path, int64(o.MaxBytes))
	if err != nil {
		return nil, yamlfile.In(path, err)
	}
	groups, err := File(data, o)
	return groups, yamlfile.In(path, err)
}

// Missing returns the patterns without wildcards that match no file. A pattern with wildcards may match files later.
// Wildcards are recognized as in promtool.
func Missing(patterns []string) (names []string) {
	for _, p := range patterns {
		if found, err := filepath.Glob(p); err == nil && len(found) == 0 && !strings.Contains(p, "*") {
			names = append(names, p)
		}
	}
	return names
}
