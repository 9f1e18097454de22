package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// fullSelection has all tiers.
var fullSelection = selection{quick: true, long: true, fuzz: true, resumable: true, ciChoices: ciTests, choices: fullTests}

// staticChecks stands for `make check`. Its tests of the manual are in suites too, so it depends only on the code.
var staticChecks = entry{names: []string{"check"}}

// A fullRun runs whatever has yet to pass with the current sources.
type fullRun struct {
	record *record
	suites []*suite
	head   string // the commit, or "" if the repository has none
	base   *base  // may be nil
	out    io.Writer
}

func newFullRun(rec *record, sel selection, out io.Writer) (*fullRun, error) {
	p, err := newPlan(rec.root, sel)
	if err != nil {
		return nil, err
	}
	if err := checkTiers(rec.root, p.suites); err != nil {
		return nil, err
	}
	f := &fullRun{record: rec, suites: p.suites, out: out}

	history, err := git(rec.root, "rev-list", "--ignore-missing", "HEAD")
	if err != nil || history == "" {
		return f, err
	}
	commits := strings.Fields(history)
	f.head = commits[0]
	if err := rec.addCommit(f.head); err != nil {
		return nil, err
	}
	return f, f.chooseBase(commits)
}

// chooseBase takes the commit with other code on which most suites have passed, and the newest of several. It looks no further
// back than the first one whose passes do not count.
func (f *fullRun) chooseBase(commits []string) error {
	mostPassed := 0
	for _, commit := range commits {
		codeHash := f.record.codeOf(commit)
		if codeHash == "" || codeHash == f.record.codeHash {
			continue
		}
		passed := len(filter(f.suites, func(s *suite) bool { return f.record.hasPassed(codeHash, s.entry()) }))
		if passed <= mostPassed {
			continue
		}

		b, err := newBase(f.record.root, commit, codeHash)
		if err != nil {
			return err
		}
		if b.obstacle != "" {
			f.base = cmp.Or(f.base, b) // Without a better one, the status names the obstacle.
			return nil
		}
		f.base, mostPassed = b, passed
	}
	return nil
}

// untried returns the suites that have not passed with the current code.
func (f *fullRun) untried() []*suite {
	return filter(f.suites, func(s *suite) bool { return !f.record.hasPassed(f.record.codeHash, s.entry()) })
}

// pending returns those of them for which no pass of the base counts.
func (f *fullRun) pending() []*suite {
	return filter(f.untried(), func(s *suite) bool {
		return f.base == nil || f.base.isAffected(s) || !f.record.hasPassed(f.base.codeHash, s.entry())
	})
}

// status prints how much has passed, and returns an error unless everything has.
func (f *fullRun) status() error {
	untried, pending := len(f.untried()), len(f.pending())
	sources := "the commit " + f.head
	if f.record.codeOf(f.head) != f.record.codeHash {
		sources = "these uncommitted sources"
	}
	fmt.Fprintf(f.out, "%d of %d suites have passed with %s.\n", len(f.suites)-untried, len(f.suites), sources)
	switch {
	case untried > pending:
		fmt.Fprintf(f.out, "%d more have passed with its ancestor %s, and no later change affects them.\n", untried-pending, f.base.commit)
	case pending > 0 && f.base != nil && f.base.obstacle != "":
		fmt.Fprintf(f.out, "The run on %s does not count, because %s.\n", f.base.commit, f.base.obstacle)
	}

	if pending > 0 || !f.record.hasPassed(f.record.codeHash, staticChecks) {
		return errors.New("these sources have not passed the full suite; .ci/full runs what is left")
	}
	return nil
}

func (f *fullRun) run() error {
	if f.status() == nil {
		return nil
	}
	if !f.record.hasPassed(f.record.codeHash, staticChecks) {
		if err := f.record.try(staticChecks, func() error { return f.make("check") }); err != nil {
			return err
		}
	}

	// The plain tests come first, since they are quick to find most faults. Fuzzing comes last, because the packages can't be built
	// once it has left a failing input in the checkout.
	var first, others, packaged, fuzzed []*suite
	for _, s := range f.pending() {
		switch {
		case s.mode == dist:
			packaged = append(packaged, s)
		case s.mode == fuzz:
			fuzzed = append(fuzzed, s)
		case s.mode == plain && s.args == "":
			first = append(first, s)
		default:
			others = append(others, s)
		}
	}
	if err := f.runStage(slices.Concat(first, others)); err != nil {
		return err
	}
	if len(packaged) > 0 {
		if err := f.make("dist-tools", "build", "dist"); err != nil {
			return err
		}
		if err := f.runStage(packaged); err != nil {
			return err
		}
	}
	if err := f.runStage(fuzzed); err != nil {
		return err
	}
	return errors.Join(f.record.checkUnchanged(true), f.status())
}

// runStage runs suites and records their passes. It returns an error only if it is pointless to go on.
func (f *fullRun) runStage(suites []*suite) error {
	if len(suites) == 0 {
		return nil
	}
	for _, s := range suites {
		if strings.Contains(s.args, freshSeed) {
			var err error
			if s.seed, err = f.record.seed(s); err != nil {
				return err
			}
		}
	}

	r := newReport(suites, f.out)
	r.failSkips = true
	r.runEach(func(s *suite) error {
		// The flags override any in GOFLAGS that would leave tests out.
		flags := []string{"-count=1", "-short=false", "-skip=", "-timeout=1h"}
		err := f.record.try(s.entry(), func() error { return goTest(r, s, flags) })
		if err == nil && s.seed != "" {
			return os.RemoveAll(f.record.seedFile(s))
		}
		return err
	})
	return f.record.checkUnchanged(false)
}

func (f *fullRun) make(targets ...string) error {
	cmd := exec.Command("make", targets...)
	cmd.Dir = f.record.root
	cmd.Env = append(cmd.Environ(), "MAKEFLAGS=") // With -i or -n, a failure would count as a pass.
	cmd.Stdout = f.out
	cmd.Stderr = f.out
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("make %s: %w", strings.Join(targets, " "), err)
	}
	return nil
}

// checkTiers returns an error for each test in the repository that the suites would not run, unless it is in outsideTests. That
// can happen to one with a build constraint, and to one that is skipped without a flag.
func checkTiers(root string, suites []*suite) error {
	dirs, err := directoriesWith(root, "_test.go")
	if err != nil {
		return err
	}

	var errs []error
	for _, fullDir := range dirs {
		names, _ := fs.Glob(os.DirFS(fullDir), "*_test.go")
		found, err := inspect(fullDir, names)
		if err != nil {
			return err
		}
		dir := relative(root, fullDir)
		for _, t := range found.tests {
			runsIt := func(s *suite) bool {
				return s.mode != fuzz && s.pkg.dir == dir && slices.Contains(s.tests, t.name) && (s.args != "" || !t.needsFlag)
			}
			if !slices.ContainsFunc(suites, runsIt) && !slices.Contains(outsideTests[dir], t.name) {
				errs = append(errs, fmt.Errorf("%s in %s has no tier, because it needs a flag or a build tag; list it in cmd/runtests/tiers.go", t.name, dir))
			}
		}
	}
	return errors.Join(errs...)
}
