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
//	passed/CODE/TEST         an empty file for a test that has passed with that code and version of Go
//	passed/CODE/TEST-MANUAL  the same for one that reads the manual
//	commits/GO/COMMIT        the CODE of a commit with a version of Go
//	seeds/SUITE              the fresh seed of a suite that has yet to pass with it, whatever the code
//
// The capitals stand for hashes. Tests pass only with their whole suite, because TestMain looks for leaks at the end. They are still
// recorded one by one, since a new test changes how the later ones are divided into suites.
type record struct {
	root, dir, toolchain string
	// code and manual are as of the start of the run.
	code, manual fileHashes
	// codeHash and manualHash sum them up.
	codeHash, manualHash string
}

// fileHashes has the hashes of files by their paths.
type fileHashes map[string]string

// thisToolchain identifies the version of Go and the platform.
var thisToolchain = hash(runtime.Version(), runtime.GOOS, runtime.GOARCH)

func openRecord(root, dir, toolchain string) (*record, error) {
	code, manual, err := hashSources(root)
	if err != nil {
		return nil, err
	}
	return &record{
		root: root, dir: dir, toolchain: toolchain, code: code, manual: manual,
		codeHash:   hash(code, toolchain),
		manualHash: hash(manual),
	}, nil
}

// hash returns a name for some values. Maps are printed in the order of their keys.
func hash(values ...any) string {
	digest := sha256.New()
	fmt.Fprintln(digest, values...)
	return fmt.Sprintf("%.12x", digest.Sum(nil))
}

// hashSources reads all files that Git does not ignore, whether they are committed or not. It leaves out the failing inputs that
// fuzzing has just written, which would otherwise end the run.
func hashSources(root string) (code, manual fileHashes, err error) {
	files, err := gitFiles(root, "ls-files", "--cached", "--others", "--exclude-standard", "--exclude=**/testdata/fuzz/")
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
	names       []string
	readsManual bool
}

func (s *suite) entry() entry {
	e := entry{readsManual: s.readsManual}
	for _, name := range s.tests {
		e.names = append(e.names, hash(s.pkg.dir, s.mode, name, s.subtests, s.args))
	}
	return e
}

func (r *record) passFiles(codeHash string, e entry) (files []string) {
	for _, name := range e.names {
		if e.readsManual {
			name += "-" + r.manualHash
		}
		files = append(files, filepath.Join(r.dir, "passed", codeHash, name))
	}
	return files
}

// hasPassed reports whether an entry has passed with some code, and with the current manual if it reads that.
func (r *record) hasPassed(codeHash string, e entry) bool {
	return !slices.ContainsFunc(r.passFiles(codeHash, e), func(file string) bool {
		_, err := os.Stat(file)
		return err != nil
	})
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
	for _, file := range r.passFiles(r.codeHash, e) {
		if err := writeFile(file, ""); err != nil {
			return err
		}
	}
	return nil
}

func (r *record) commitFile(commit string) string {
	return filepath.Join(r.dir, "commits", r.toolchain, commit)
}

// addCommit notes that the code is that of a commit, unless it has uncommitted changes.
func (r *record) addCommit(commit string) error {
	changed, err := changedLines(r.root, commit)
	if err != nil {
		return err
	}
	for file := range changed {
		if !isManual(file) {
			return nil
		}
	}
	if err := r.checkUnchanged(false); err != nil {
		return err
	}
	return writeFile(r.commitFile(commit), r.codeHash)
}

// codeOf returns the hash of a commit's code, or "" if that is not recorded.
func (r *record) codeOf(commit string) string {
	codeHash, _ := os.ReadFile(r.commitFile(commit))
	return string(codeHash)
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
