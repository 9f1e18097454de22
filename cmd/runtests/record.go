package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
)

// A record remembers which suites have passed with which sources. All checkouts of a user share its directory:
//
//	passed/CODE/SUITE         an empty file for a suite that has passed with that code and version of Go
//	passed/CODE/SUITE-MANUAL  the same for one that reads the manual
//	seeds/SUITE               the fresh seed of a suite that has yet to pass with it, whatever the code
//
// The capitals stand for hashes. Passes are recorded for suites, not for tests, because TestMain looks for leaks at the end.
type record struct {
	root, dir string
	// code and manual are as of the start of the run.
	code, manual fileHashes
	// codeHash and manualHash sum them up.
	codeHash, manualHash string
}

// fileHashes has the hashes of files by their paths.
type fileHashes map[string]string

func openRecord(root, dir string) (*record, error) {
	code, manual, err := hashSources(root)
	if err != nil {
		return nil, err
	}
	return &record{
		root: root, dir: dir, code: code, manual: manual,
		codeHash:   hash(code, runtime.Version(), runtime.GOOS, runtime.GOARCH),
		manualHash: hash(manual),
	}, nil
}

// hash returns a name for some values. Maps are printed in the order of their keys.
func hash(values ...any) string {
	digest := sha256.New()
	fmt.Fprintln(digest, values...)
	return fmt.Sprintf("%.12x", digest.Sum(nil))
}

// hashSources reads all files that Git does not ignore, whether they are committed or not.
func hashSources(root string) (code, manual fileHashes, err error) {
	files, err := gitFiles(root, "ls-files", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return nil, nil, err
	}

	code, manual = fileHashes{}, fileHashes{}
	for _, file := range files {
		info, err := os.Stat(filepath.Join(root, file))
		if errors.Is(err, fs.ErrNotExist) || err == nil && info.IsDir() { // A deleted file, or another checkout.
			continue
		}
		content, err := os.ReadFile(filepath.Join(root, file))
		if err != nil {
			return nil, nil, err
		}

		const executable = 0o100
		sum := hash(string(content), info.Mode()&executable)
		if isManual(file) {
			manual[file] = sum
		} else {
			code[file] = sum
		}
	}
	return code, manual, nil
}

// isManual reports whether a file is a page or a picture of the manual. Its examples and dashboards count as code.
func isManual(file string) bool {
	isPage := path.Ext(file) == ".md" && (path.Dir(file) == "." || strings.HasPrefix(file, "docs/"))
	return isPage || strings.HasPrefix(file, "docs/pictures/")
}

// checkUnchanged returns an error if the code, or optionally the manual, is not what the run has started with.
func (r *record) checkUnchanged(withManual bool) error {
	code, manual, err := hashSources(r.root)
	if err != nil {
		return err
	}
	file := firstDifference(r.code, code)
	if file == "" && withManual {
		file = firstDifference(r.manual, manual)
	}
	if file != "" {
		return fmt.Errorf("%s has changed during the run", file)
	}
	return nil
}

func firstDifference(a, b fileHashes) string {
	for _, file := range slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b)) {
		if a[file] != b[file] {
			return file
		}
	}
	return ""
}

// An entry identifies a suite or another step in a record.
type entry struct {
	name        string
	readsManual bool
}

func (s *suite) entry() entry {
	return entry{name: hash(s.pkg.dir, s.mode, s.tests, s.subtests, s.args), readsManual: s.readsManual}
}

func (r *record) passFile(e entry) string {
	file := filepath.Join(r.dir, "passed", r.codeHash, e.name)
	if e.readsManual {
		file += "-" + r.manualHash
	}
	return file
}

func (r *record) hasPassed(e entry) bool {
	_, err := os.Stat(r.passFile(e))
	return err == nil
}

// try calls do, and records a pass if that succeeds while the sources stay the same.
func (r *record) try(e entry, do func() error) error {
	if err := r.checkUnchanged(e.readsManual); err != nil {
		return err
	}
	if err := do(); err != nil {
		return err
	}
	if err := r.checkUnchanged(e.readsManual); err != nil {
		return err
	}
	return writeFile(r.passFile(e), "")
}

// seedFile does not depend on the tests that a choice matches, since a fix may add one.
func (r *record) seedFile(s *suite) string {
	return filepath.Join(r.dir, "seeds", hash(s.pkg.dir, s.pattern, s.args, s.readsManual))
}

// seed returns the seed with which the suite has last failed or been interrupted, or else a new one.
func (r *record) seed(s *suite) (string, error) {
	saved, err := os.ReadFile(r.seedFile(s))
	if len(saved) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return string(saved), err
	}
	seed := fmt.Sprint(1 + uint64(rand.Uint32()))
	return seed, writeFile(r.seedFile(s), seed)
}

func writeFile(file, content string) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, []byte(content), 0o644)
}
