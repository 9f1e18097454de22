package rules

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/storage/base/textfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
)

// maxFiles limits the number of files that patterns may match.
const maxFiles = 10_000

// Source is a rule file: its path, which is the namespace of its groups, and its content.
type Source struct {
	Path   string
	Mode   Mode
	Groups []Text
}

// List is a list of rule files in the configuration.
type List struct {
	Key      string   // of the configuration, for errors
	Patterns []string // paths, or globs of filepath.Match
	Mode     Mode
}

// Load reads the rule files of the lists, each once and sorted by path. It returns the errors of all files. A file must not
// be in lists with different modes.
func Load(lists []List, o Options) ([]Source, error) {
	o.EnsureDefaults()
	var (
		found []Source
		errs  []error
	)
	first := map[string]List{} // by absolute path
	for _, l := range lists {
		for _, p := range l.Patterns {
			paths, err := textfile.Glob(p)
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %q: %w", l.Key, p, err))
			}
			for _, path := range paths {
				abs, _ := filepath.Abs(path) // It is empty if the working directory is unknown.
				abs = cmp.Or(abs, path)
				if other, ok := first[abs]; ok && other.Mode != l.Mode {
					errs = append(errs, listedTwice(path, other, l))
					continue
				}
				first[abs], found = l, append(found, Source{Path: path, Mode: l.Mode})
			}
		}
	}
	slices.SortFunc(found, func(a, b Source) int { return cmp.Compare(a.Path, b.Path) })
	found = slices.CompactFunc(found, func(a, b Source) bool { return a.Path == b.Path })
	if len(found) > maxFiles {
		return nil, fmt.Errorf("rule_files: %d files; the limit is %d", len(found), maxFiles)
	}
	sources := make([]Source, 0, len(found))
	for _, s := range found {
		var err error
		if s.Groups, err = ReadFile(s.Path, o); err == nil {
			sources = append(sources, s)
		}
		errs = append(errs, err)
	}
	return sources, errors.Join(errs...)
}

func listedTwice(path string, a, b List) error {
	if a.Mode.IsGlobal() && b.Mode.IsGlobal() {
		return fmt.Errorf("%s: %q is listed both with and without partial_response; list it only once", b.Key, path)
	}
	return fmt.Errorf("%s: %q is also listed under %s; a rule file is either local or global, so list it only once", b.Key, path, a.Key)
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
