package main

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestEachTestHasATier is part of `make check`.
func TestEachTestHasATier(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	const root = "../.."
	p, err := newPlan(root, fullSelection)
	require.NoError(t, err)
	require.NoError(t, checkTiers(root, p.suites))

	var ofManual, fuzzed []string
	for _, s := range p.suites {
		if s.mode == fuzz {
			fuzzed = append(fuzzed, s.pkg.dir+"."+s.tests[0])
		}
		if s.readsManual {
			ofManual = append(ofManual, s.tests...)
			t.Log("these read the manual:", s.pkg.dir, s.tests)
		}
	}
	require.Contains(t, fuzzed, "storage/keys.FuzzParse")
	require.Subset(t, fuzzed, slices.Collect(maps.Keys(slowFuzzTargets)))
	require.Subset(t, ofManual, []string{"TestReadme", "TestTutorial", "TestBackupManual", "TestDocsOfCommands", "TestManualInImage"})
	for _, name := range []string{"TestSimulation", "TestMonthOfOperations", "TestRollbackToPreviousRelease"} {
		require.NotContains(t, ofManual, name)
	}
}

func TestTestsWithoutATier(t *testing.T) {
	root := module(t, map[string]string{
		"p/norace_test.go":  `func TestByFlag(t *testing.T) { start(t) }; func start(t *testing.T) { if *size == 0 { t.Skip() } }`,
		"p/a_plan9_test.go": `func TestElsewhere(t *testing.T) {}`,
	})
	check := func(choices ...choice) error {
		p, err := newPlan(root, selection{long: true, choices: choices})
		if err != nil {
			return err
		}
		return checkTiers(root, p.suites)
	}
	require.ErrorContains(t, check(), "TestByFlag in p has no tier")
	require.ErrorContains(t, check(), "TestElsewhere in p has no tier")

	require.NoError(t, os.Remove(filepath.Join(root, "p/a_plan9_test.go")))
	require.NoError(t, check(choice{dir: "p", tests: "TestByFlag", args: "-size=1"}))
	require.ErrorContains(t, check(choice{dir: "p", tests: "TestByFlag|TestRenamed"}), `"TestRenamed" in p, which selects no test`)
}

// A checkout is a small repository with its own record.
type checkout struct {
	t               *testing.T
	root, recordDir string
	toolchain       string
	sel             selection
}

func newCheckout(t *testing.T, files map[string]string, choices ...choice) *checkout {
	testenv.Program(t, "git")
	testenv.Program(t, "make")
	files["Makefile"] = "check:\n\t@echo checking\n"
	files[".gitignore"] = "broken\n"
	c := &checkout{t: t, root: module(t, files), recordDir: t.TempDir(), toolchain: "go1"}
	c.sel = selection{long: true, resumable: true, choices: choices}
	c.git("init")
	return c
}

func (c *checkout) git(args ...string) {
	options := []string{"-C", c.root, "-c", "user.name=Test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"}
	out, err := exec.Command("git", slices.Concat(options, args)...).CombinedOutput()
	require.NoError(c.t, err, "%s", out)
}

func (c *checkout) commit() {
	c.git("add", ".")
	c.git("commit", "-m", "change")
}

func (c *checkout) write(name, text string) {
	require.NoError(c.t, writeFile(filepath.Join(c.root, name), text))
}

func (c *checkout) open(out *strings.Builder) *fullRun {
	rec, err := openRecord(c.root, c.recordDir, c.toolchain)
	require.NoError(c.t, err)
	f, err := newFullRun(rec, c.sel, out)
	require.NoError(c.t, err)
	return f
}

// passes runs the full suite, and returns its output.
func (c *checkout) passes() string {
	c.t.Helper()
	var out strings.Builder
	require.NoError(c.t, c.open(&out).run(), &out)
	require.NoError(c.t, c.open(&out).status())
	return out.String()
}

// fails is the opposite of passes.
func (c *checkout) fails() string {
	c.t.Helper()
	var out strings.Builder
	require.Error(c.t, c.open(&out).run(), &out)
	require.Error(c.t, c.open(&out).status())
	return out.String()
}

// failsIfBroken is a test that fails while its directory has a file which Git ignores.
const failsIfBroken = `func TestA(t *testing.T) { if _, err := os.Stat("broken"); err == nil { t.Fail() } }`

func TestFullRunRepeatsOnlyWhatItMust(t *testing.T) {
	testenv.Slow(t)
	c := newCheckout(t, map[string]string{
		"a/norace_test.go": `import "os"; ` + failsIfBroken,
		"a/broken":         "",
		"b/norace_test.go": `const page = "../docs/page.md"; func TestPage(t *testing.T) { t.Run("", read) }
			func read(t *testing.T) { t.Log(page) }; func TestB(*testing.T) {}; func TestC(*testing.T) {}`,
	})
	require.Contains(t, c.fails(), "\n3 passed, 1 failed")

	require.NoError(t, os.Remove(filepath.Join(c.root, "a/broken")))
	require.Contains(t, c.passes(), "\n1 passed, 0 failed")

	c.commit()
	require.NotContains(t, c.passes(), "ok ", "a commit changes no file")

	c.write("docs/page.md", "A page.")
	out := c.passes()
	require.Contains(t, out, "\n1 passed, 0 failed")
	require.NotContains(t, out, "checking")

	c.write("docs/examples/rules.yml", "groups: []")
	out = c.passes()
	require.Contains(t, out, "\n1 passed, 0 failed")
	require.Contains(t, out, "checking")

	c.write("go.mod", "module m // edited\n")
	require.Contains(t, c.passes(), "\n4 passed, 0 failed")
}

func TestFullRunRecordsNoDoubtfulPass(t *testing.T) {
	for name, tc := range map[string]struct{ source, subtests, want string }{
		"skipped test":    {source: `func TestA(t *testing.T) { t.Skip("no disk") }`, want: "TestA was skipped\n    norace_test.go:5: no disk"},
		"skipped subtest": {source: `func TestA(t *testing.T) { t.Run("b", func(t *testing.T) { t.Skip() }) }`, want: "TestA/b was skipped"},
		"renamed subtest": {source: `func TestA(t *testing.T) { t.Run("new", func(*testing.T) {}) }`, subtests: "old", want: "TestA did not run"},
		"leak at the end": {source: `import "os"; func TestA(*testing.T) {}; func TestMain(m *testing.M) { m.Run(); os.Exit(1) }`, want: "exit status 1"},
		"edit in between": {source: `import "os"; func TestA(*testing.T) { os.WriteFile("new", nil, 0o600) }`, want: "a/new has changed during the run"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCheckout(t, map[string]string{"a/norace_test.go": tc.source}, choice{dir: "a", tests: "TestA", subtests: tc.subtests, replaces: true})
			before := c.open(new(strings.Builder))
			require.Contains(t, c.fails(), tc.want)
			require.Len(t, before.pending(), 1)
		})
	}
}

func TestFailedSeedIsRepeated(t *testing.T) {
	c := newCheckout(t, map[string]string{
		"a/norace_test.go": `import ("flag"; "os"); var _ = flag.Uint64("seed", 0, ""); ` + failsIfBroken,
		"a/broken":         "",
	}, choice{dir: "a", tests: "Test.*", args: "-seed=SEED", replaces: true})
	seedOf := regexp.MustCompile(`-seed=\d+`).FindString
	failed := seedOf(c.fails())
	require.NotEmpty(t, failed)
	require.Equal(t, failed, seedOf(c.fails()))

	require.NoError(t, os.Remove(filepath.Join(c.root, "a/broken")))
	c.write("a/fix_test.go", "//go:build !race\n\npackage p\nimport \"testing\"\nfunc TestFix(*testing.T) {}")
	require.Equal(t, failed, seedOf(c.passes()), "the fix must pass with the same seed")

	c.write("a/later.txt", "")
	require.NotEqual(t, failed, seedOf(c.passes()))
}

func TestFailingFuzzTargetStopsNoOther(t *testing.T) {
	testenv.Slow(t)
	c := newCheckout(t, map[string]string{
		"a/norace_test.go": `
		func FuzzBad(f *testing.F) { f.Add(uint8(0)); f.Fuzz(func(t *testing.T, n uint8) { if n != 0 { t.Fail() } }) }
		func FuzzGood(f *testing.F) { f.Add(uint8(0)); f.Fuzz(func(*testing.T, uint8) {}) }`,
	})
	c.sel.fuzz = true
	c.sel.fuzzTime = "200x"
	c.commit()

	out := c.fails()
	require.Contains(t, out, "Failing input written to testdata/fuzz/FuzzBad/")
	require.NotContains(t, out, "has changed during the run")
	require.Equal(t, []string{"FuzzBad"}, c.pendingTests())

	c.write("a/norace_test.go", goFile(`func FuzzBad(f *testing.F) { f.Fuzz(func(*testing.T, uint8) {}) }`))
	c.commit()
	c.passes()
}

func TestChangedPackages(t *testing.T) {
	const source = `func TestA(t *testing.T) { testenv.Slow(t) }`
	c := newCheckout(t, map[string]string{
		"same/a_test.go": source, "edited/a_test.go": source, "data/a_test.go": source, "gone/a_test.go": source,
		"nested/a_test.go": source, "nested/go.mod": "module nested\n",
	})
	c.commit()
	c.write("edited/a.go", "package p")
	c.git("rm", "-r", "gone")
	c.commit()
	c.write("data/testdata/größe 1.txt", "")
	c.write("nested/go.mod", "module nested // edited\n")
	c.write("README.md", "")

	dirs, err := changedPackages(c.root, "HEAD~1")
	require.NoError(t, err)
	require.ElementsMatch(t, []string{"m/data race [TestA]", "m/edited race [TestA]", "nested invariants [TestA]"},
		describe(t, c.root, selection{long: true, dirs: dirs}))

	c.write("go.mod", "module m // edited\n")
	dirs, err = changedPackages(c.root, "HEAD")
	require.NoError(t, err)
	require.Contains(t, dirs, "same")
}
