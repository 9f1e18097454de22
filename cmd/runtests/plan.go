package main

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A suite is a set of tests of one package that run in one go command.
type suite struct {
	pkg   *testPackage
	mode  mode
	tests []string
	// pattern, subtests and args are those of a choice.
	pattern, subtests, args string

	seed   string // takes the place of freshSeed
	weight int    // an estimate of the duration: bytes of test code in the package, plus slowWeight for each slow test
	// readsManual is set if the result depends on the manual. Only the full suite keeps such tests apart.
	readsManual bool
	// inCI is set if .ci/run has these tests too.
	inCI bool
}

// flags returns the flags of the tests.
func (s *suite) flags() []string {
	return strings.Fields(strings.ReplaceAll(s.args, freshSeed, cmp.Or(s.seed, freshSeed)))
}

// note returns what follows the name of the package in a report.
func (s *suite) note() string {
	details := s.flags()
	if s.mode == race {
		details = append(details, "race")
	}
	if len(details) == 0 {
		return ""
	}
	return " (" + strings.Join(details, " ") + ")"
}

const (
	// slowWeight is the number of bytes of ordinary tests that take about as long as one slow test.
	slowWeight = 50_000
	// maxSlowTests limits a suite of the full run, and thus the work that an interruption loses.
	maxSlowTests = 20
)

// separateTests take as long as a whole package, and keep all processors busy. Each is a suite with its own timeout, and runs
// last so that it starves no other.
var separateTests = []string{"TestMonthOfOperations"}

// A selection says which tests to run.
type selection struct {
	// quick selects the tests of `make test`, built like the binary. long selects all tests, with Pebble's invariants.
	quick, long bool
	// ciChoices are the further tests of CI, and choices any others.
	ciChoices, choices []choice
	// fuzz selects a search with each fuzz target. It ends after fuzzTime, or by default after the target's number of inputs.
	fuzz     bool
	fuzzTime string
	// resumable makes suites small, and separates the tests of the manual.
	resumable bool
	// patterns are packages. Without them all packages are covered, including those of nested modules.
	patterns []string
	// dirs keeps only the packages in these directories, unless it is nil.
	dirs []string
}

// A plan has the suites to run, of which those that will probably take longest come first.
type plan struct {
	sel    selection
	suites []*suite
	// covered has the runs that need no further suite.
	covered map[testRun]bool
}

// A testRun is a whole test without flags.
type testRun struct {
	dir, name string
	mode      mode
}

// newPlan assigns the selected tests in the repository in root to their suites.
func newPlan(root string, sel selection) (*plan, error) {
	p := &plan{sel: sel, covered: map[testRun]bool{}}
	for i, c := range slices.Concat(sel.ciChoices, sel.choices) {
		if err := p.addChoice(root, c, i < len(sel.ciChoices)); err != nil {
			return nil, err
		}
	}

	modules, patterns := []string{root}, sel.patterns
	if len(patterns) == 0 {
		patterns = []string{"./..."}
		var err error
		if modules, err = directoriesWith(root, "go.mod"); err != nil {
			return nil, err
		}
	}
	for _, module := range modules {
		if err := p.addModule(root, module, patterns); err != nil {
			return nil, err
		}
	}

	slices.SortStableFunc(p.suites, func(a, b *suite) int { return cmp.Compare(b.weight, a.weight) })
	return p, nil
}

// addModule adds the tests that need no entry in a list of choices.
func (p *plan) addModule(root, module string, patterns []string) error {
	if p.sel.long && module == root {
		pkgs, err := loadPackages(root, module, race, patterns)
		if err != nil {
			return err
		}
		for _, pkg := range pkgs {
			raced := filter(pkg.tests, func(t test) bool { return !t.noRace })
			p.add(suite{pkg: pkg, mode: race}, raced)
			p.cover(pkg, invariants, raced)
		}
	}

	pkgs, err := loadPackages(root, module, invariants, patterns)
	if err != nil {
		return err
	}
	for _, pkg := range pkgs {
		// Nested modules have many libraries of their own to compile.
		if p.sel.quick && module == root {
			p.add(suite{pkg: pkg, mode: plain, inCI: true}, filter(pkg.tests, test.isQuick))
		}
		if p.sel.long {
			p.add(suite{pkg: pkg, mode: invariants}, pkg.tests)
		}
		if p.sel.fuzz {
			p.addFuzzTargets(pkg)
		}
	}
	return nil
}

// addFuzzTargets gives each target a suite, because the go command fuzzes only one, and stops at its first failure.
func (p *plan) addFuzzTargets(pkg *testPackage) {
	for _, target := range filter(pkg.tests, test.isFuzzTarget) {
		inputs := cmp.Or(slowFuzzTargets[pkg.dir+"."+target.name], fuzzInputs)
		limit := cmp.Or(p.sel.fuzzTime, fmt.Sprint(inputs, "x"))
		p.add(suite{pkg: pkg, mode: fuzz, args: fmt.Sprintf("-fuzz=^%s$ -fuzztime=%s", target.name, limit)}, []test{target})
	}
}

func (p *plan) addChoice(root string, c choice, inCI bool) error {
	pkgs, err := loadPackages(root, filepath.Join(root, c.dir), c.mode, []string{"."})
	if err != nil {
		return err
	}
	pkg := pkgs[0]
	runnable := filter(pkg.tests, func(t test) bool { return c.mode != race || !t.noRace })

	var chosen []test
	for alternative := range strings.SplitSeq(c.tests, "|") {
		named := regexp.MustCompile("^" + alternative + "$")
		matches := filter(runnable, func(t test) bool { return named.MatchString(t.name) || c.tests == quick && t.isQuick() })
		if len(matches) == 0 {
			return fmt.Errorf("cmd/runtests/tiers.go lists %q in %s, which selects no test", alternative, c.dir)
		}
		chosen = append(chosen, filter(matches, func(t test) bool { return !slices.Contains(chosen, t) })...)
	}

	p.add(suite{pkg: pkg, mode: c.mode, pattern: c.tests, subtests: c.subtests, args: c.args, inCI: inCI}, chosen)
	if c.replaces {
		p.cover(pkg, invariants, chosen)
	}
	return nil
}

func (p *plan) cover(pkg *testPackage, m mode, tests []test) {
	for _, t := range tests {
		p.covered[testRun{pkg.dir, t.name, m}] = true
	}
}

// add puts tests into suites with the settings of like.
func (p *plan) add(like suite, tests []test) {
	pkg := like.pkg
	if p.sel.dirs != nil && !slices.Contains(p.sel.dirs, pkg.dir) {
		return
	}
	tests = filter(tests, func(t test) bool { return !slices.Contains(outsideTests[pkg.dir], t.name) })
	if like.args == "" && like.subtests == "" {
		tests = filter(tests, func(t test) bool { return !p.covered[testRun{pkg.dir, t.name, like.mode}] })
		p.cover(pkg, like.mode, tests)
	}

	open := map[bool]*suite{} // by readsManual
	for _, t := range tests {
		like.readsManual = p.sel.resumable && t.readsManual
		if slices.Contains(separateTests, t.name) {
			alone := like
			alone.tests = []string{t.name}
			p.suites = append(p.suites, &alone)
			continue
		}

		s := open[like.readsManual]
		if s == nil || p.sel.resumable && s.weight >= pkg.size+maxSlowTests*slowWeight {
			s = new(like)
			s.weight = pkg.size
			open[like.readsManual] = s
			p.suites = append(p.suites, s)
		}
		s.tests = append(s.tests, t.name)
		if t.slow {
			s.weight += slowWeight
		}
	}
}

// filter returns a new slice with the elements to keep.
func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(element T) bool { return !keep(element) })
}
