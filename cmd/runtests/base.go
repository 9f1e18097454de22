package main

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// maxLateLines is the number of lines outside tests and the manual that may be added or deleted after a base.
const maxLateLines = 500

var (
	// testFile matches tests and their data.
	testFile = regexp.MustCompile(`_test\.go$|\.test\.tsx?$|/testdata/`)
	// formatFile matches the table of protocol versions, the list of names that nodes share, and the fixtures of formats and releases.
	formatFile = regexp.MustCompile(`^cluster/protocol/versions\.go$|/testdata/(names\.txt$|released-|([^/]*\.)?v?\d+[./]|[^/]*\.v\d+$)`)
)

// A base is an ancestor of HEAD on which the full suite has run. Its passes still count for the suites that no later change affects.
type base struct {
	commit, codeHash string
	// changed has the files of the code that differ from it, by the directory of their package. Those of no package are under "".
	changed map[string][]string
	// obstacle names a change that may affect any suite, if there is one.
	obstacle string
}

func newBase(root, commit, codeHash string) (*base, error) {
	lines, err := changedLines(root, commit)
	if err != nil {
		return nil, err
	}
	tested, err := testedDirs(root)
	if err != nil {
		return nil, err
	}

	b := &base{commit: commit, codeHash: codeHash, changed: map[string][]string{}, obstacle: obstacle(lines)}
	for file := range lines {
		if !isManual(file) {
			dir := packageOf(file, tested)
			b.changed[dir] = append(b.changed[dir], file)
		}
	}
	return b, nil
}

// obstacle says why the changes need a whole new run, or returns "".
func obstacle(lines map[string]int) string {
	sourceLines, formatPage := 0, ""
	for _, file := range slices.Sorted(maps.Keys(lines)) {
		switch {
		case file == "go.mod" || formatFile.MatchString(file):
			return file + " has changed"
		case strings.HasPrefix(file, "docs/internals/formats/"):
			formatPage = file
		case !isManual(file) && !testFile.MatchString(file):
			sourceLines += lines[file]
		}
	}

	switch {
	case sourceLines > maxLateLines:
		return fmt.Sprintf("%d lines have changed outside tests and the manual, which is more than %d", sourceLines, maxLateLines)
	case sourceLines > 0 && formatPage != "": // Not every format has a fixture, but each has a page.
		return formatPage + " has changed together with the code"
	}
	return ""
}

// isAffected reports whether a suite has to run again, because of the changes since the base.
func (b *base) isAffected(s *suite) bool {
	if b.obstacle != "" || s.inCI {
		return true
	}
	// Files such as the Makefile and the examples are read by the tests of the manual, and shipped in the packages.
	if len(b.changed[""]) > 0 && (s.readsManual || s.mode == dist) {
		return true
	}

	changed := b.changed[s.pkg.dir]
	if !slices.Contains(wholeNodeDirs, s.pkg.dir) {
		return len(changed) > 0
	}
	return slices.ContainsFunc(changed, func(file string) bool { return testFile.MatchString(file) && s.uses(path.Base(file)) })
}

// uses reports whether a test file has tests of the suite. A file without any tests has helpers or data, which all suites may use.
func (s *suite) uses(file string) bool {
	declared := filter(s.pkg.tests, func(t test) bool { return t.file == file })
	return len(declared) == 0 || slices.ContainsFunc(declared, func(t test) bool { return slices.Contains(s.tests, t.name) })
}
