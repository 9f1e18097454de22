package main

import (
	"cmp"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// A mode is a way of building tests.
type mode uint8

const (
	// plain is how `make build` compiles, so the short suite shares its packages.
	plain mode = iota
	// invariants adds Pebble's checks of itself.
	invariants
	// race adds the race detector to those.
	race
)

// note returns what follows the name of a package in a report.
func (m mode) note() string {
	if m == race {
		return " (race)"
	}
	return ""
}

// A suite is the set of tests of one package that run in one pass.
type suite struct {
	module string // directory
	pkg    string // import path
	mode   mode
	tests  []string
	weight int // an estimate of the duration: bytes of test code in the package, plus slowWeight for each slow test
	// runsGo is set if the tests run the go command. Go's cache of results does not know which sources that reads.
	runsGo bool
	// realTime is set if the tests build a program. Its processes have timeouts, and suffer if others starve them.
	realTime bool
}

// slowWeight is the number of bytes of ordinary tests that take about as long as one slow test.
const slowWeight = 50_000

// separateTests take as long as a whole package, and keep all processors busy. Each is a suite with its own timeout, and runs
// last so that it starves no other.
var separateTests = []string{"TestMonthOfOperations"}

// A selection says which tests to run.
type selection struct {
	// short selects the short suite, and long the rest.
	short, long bool
	// patterns are packages. Without them all packages are covered, including those of nested modules.
	patterns []string
	// checked matches the tests that have already run without the race detector. It may be nil.
	checked *regexp.Regexp
	// members maps the directories of the short suite to a pattern of their tests, as shortSuite does.
	members map[string]string
}

// A plan has the suites to run, of which those that will probably take longest come first.
type plan struct {
	suites []*suite
	// omitted counts the tests that only the long suite runs, by directory, if that is not selected.
	omitted map[string]int
}

// newPlan assigns the selected tests in the module in root to their passes.
func newPlan(root string, sel selection) (*plan, error) {
	modules, patterns := []string{root}, sel.patterns
	if len(patterns) == 0 {
		patterns = []string{"./..."}
		nested, err := nestedModules(root)
		if err != nil {
			return nil, err
		}
		modules = append(modules, nested...)
	}
	p := &plan{omitted: map[string]int{}}
	for _, module := range modules {
		raced := map[string][]string{}
		for _, listing := range []mode{race, invariants} {
			if listing == race && module != root {
				continue
			}
			pkgs, err := listPackages(module, listing, patterns)
			if err != nil {
				return nil, err
			}
			for _, pkg := range pkgs {
				found, err := pkg.inspect()
				if err != nil {
					return nil, err
				}
				var tests []test
				if listing == race {
					for _, t := range found.tests {
						if !t.noRace {
							tests, raced[pkg.ImportPath] = append(tests, t), append(raced[pkg.ImportPath], t.name)
						}
					}
					p.add(sel.long, module, pkg, race, found, tests)
					continue
				}
				dir := pkg.relativeTo(root)
				short, rest, err := sel.split(dir, found.tests)
				if err != nil {
					return nil, err
				}
				if !sel.long && len(rest) > 0 {
					p.omitted[dir] = len(rest)
				}
				rest = slices.DeleteFunc(rest, func(t test) bool { return slices.Contains(raced[pkg.ImportPath], t.name) })
				p.add(sel.short, module, pkg, plain, found, short)
				p.add(sel.long, module, pkg, invariants, found, rest)
			}
		}
	}
	slices.SortStableFunc(p.suites, func(a, b *suite) int { return cmp.Compare(b.weight, a.weight) })
	return p, nil
}

// add adds the suites for some tests of a package, if they are selected.
func (p *plan) add(selected bool, module string, pkg listedPackage, m mode, found testFiles, tests []test) {
	if !selected {
		return
	}

	s := &suite{module: module, pkg: pkg.ImportPath, mode: m, weight: found.size, runsGo: found.runsGo, realTime: found.builds}
	for _, t := range tests {
		if slices.Contains(separateTests, t.name) {
			p.suites = append(p.suites, &suite{module: module, pkg: s.pkg, mode: m, tests: []string{t.name}, runsGo: s.runsGo})
			continue
		}
		s.tests = append(s.tests, t.name)
		if t.slow {
			s.weight += slowWeight
		}
	}
	if len(s.tests) > 0 {
		p.suites = append(p.suites, s)
	}
}

// nestedModules returns the directories of the modules below root.
func nestedModules(root string) ([]string, error) {
	var dirs []string
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || path == root:
			return err
		case d.IsDir() && (strings.HasPrefix(d.Name(), ".") || d.Name() == "testdata" || d.Name() == "node_modules"):
			return filepath.SkipDir
		case d.Name() == "go.mod" && filepath.Dir(path) != root:
			dirs = append(dirs, filepath.Dir(path))
		}
		return nil
	})
	return dirs, err
}

// goCommand returns a go command with the build settings of a pass.
func goCommand(module string, m mode, verb string, args ...string) *exec.Cmd {
	flags, cgo := []string{verb}, "CGO_ENABLED=0"
	switch m {
	case plain:
		flags = append(flags, "-tags=short") // Only test files have this constraint.
	case invariants:
		// Package bubble says why simulations of stalled disks need a tag and a flag.
		flags = append(flags, "-tags=invariants,stalls", "-ldflags=-checklinkname=0")
	case race:
		// With pebblegozstd, Pebble uses the same zstd as in releases even with cgo, and no test binary needs the C linker.
		flags, cgo = append(flags, "-tags=invariants,pebblegozstd", "-race"), "CGO_ENABLED=1"
	}
	cmd := exec.Command("go", append(flags, args...)...)
	cmd.Dir, cmd.Stderr = module, os.Stderr
	// By default, every process under the race detector sleeps for a second before it exits.
	cmd.Env = append(os.Environ(), cgo, "BAROGRAPH_TEST_RACE=", strings.TrimSpace("GORACE=atexit_sleep_ms=0 "+os.Getenv("GORACE")))
	// With -trimpath, all checkouts share Go's build cache. As a variable it also applies to the programs that tests build.
	cmd.Env = append(cmd.Env, strings.TrimSpace("GOFLAGS=-trimpath "+os.Getenv("GOFLAGS")))
	return cmd
}
