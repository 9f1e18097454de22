package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// module writes a module with the given test files, which get a package clause and imports.
func module(t *testing.T, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	write := func(name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(text), 0o644))
	}
	write("go.mod", "module m\n")
	for name, text := range files {
		if strings.HasSuffix(name, ".go") {
			constraint := ""
			if strings.Contains(name, "norace") {
				constraint = "//go:build !race\n\n"
			}
			text = constraint + "package p\nimport \"testing\"\n" + text
		}
		write(name, text)
	}
	return root
}

// describe returns a line for each suite of a plan.
func describe(t *testing.T, root string, sel selection) (lines []string) {
	t.Helper()
	p, err := newPlan(root, sel)
	require.NoError(t, err)
	for _, s := range p.suites {
		lines = append(lines, fmt.Sprint(s.pkg.importPath, " ", s.mode, " ", s.tests))
	}
	return lines
}

func TestPlanHasEachTestOnce(t *testing.T) {
	root := module(t, map[string]string{
		"mixed/a_test.go": `func TestMain(m *testing.M) {}; func Testify() {}; func TestRaced(t *testing.T) {}
			func FuzzRaced(f *testing.F) {}; func TestMarked(t *testing.T) { t.Parallel(); testenv.NoRace(t) }`,
		"mixed/norace_test.go": `func TestTagged(t *testing.T) {}`,
		"whole/norace_test.go": `func TestRaced(t *testing.T) {}`,
		"nested/go.mod":        "module nested\n",
		"nested/a_test.go":     `func TestNested(t *testing.T) { testenv.Slow(t) }`,
	})
	require.Equal(t, []string{
		"nested invariants [TestNested]",
		"m/mixed invariants [TestMarked TestTagged]",
		"m/mixed race [TestRaced FuzzRaced]",
		"m/whole invariants [TestRaced]",
	}, describe(t, root, selection{long: true}))
	require.Equal(t, []string{"m/whole invariants [TestRaced]"}, describe(t, root, selection{long: true, patterns: []string{"./whole"}}))
}

func TestQuickAndLongSuites(t *testing.T) {
	root := module(t, map[string]string{
		"core/a_test.go": `func TestRaced(t *testing.T) {}`,
		"core/norace_test.go": `func TestQuick(t *testing.T) {}
			func TestSlow(t *testing.T) { t.Run("", func(t *testing.T) { start(t) }) }; func start(t *testing.T) { s.run(t) }
			func (s *sim) run(t *testing.T) { testenv.Slow(t) }; func TestPeer(t *testing.T) { testenv.Program(t, "peer") }`,
		"cmd/node/norace_test.go": `func TestLong(t *testing.T) { testenv.Long(t) }; func TestOther(t *testing.T) {}`,
	})
	require.ElementsMatch(t, []string{"m/core plain [TestRaced TestQuick]", "m/cmd/node plain [TestOther]"}, describe(t, root, selection{quick: true}))
	require.ElementsMatch(t, []string{
		"m/core race [TestRaced]", "m/core invariants [TestQuick TestSlow TestPeer]", "m/cmd/node invariants [TestLong TestOther]",
	}, describe(t, root, selection{long: true}))
}

func TestPlanRejectsMarkerInSubtest(t *testing.T) {
	root := module(t, map[string]string{"a_test.go": `func TestA(t *testing.T) { t.Run("", func(t *testing.T) { testenv.NoRace(t) }) }`})
	_, err := newPlan(root, selection{long: true})
	require.ErrorContains(t, err, "a_test.go:3:59: testenv.NoRace must be a statement of the Test function itself")
}

func TestOutcomes(t *testing.T) {
	testenv.Slow(t)
	for name, tc := range map[string]struct {
		source string
		passes bool
		output []string
	}{
		"pass": {
			`func TestA(t *testing.T) { t.Log("hidden") }; func TestB(t *testing.T) { t.Skip("no disk") }`,
			true,
			[]string{"ok  \tm\t", "TestB: norace_test.go:5: no disk\n", "\n1 passed, 0 failed, 1 skipped\n"},
		},
		"long tests are on": {
			`import "os"; func TestA(t *testing.T) { if os.Getenv("BAROGRAPH_TEST_LONG") != "1" { t.Fail() } }`, true, nil,
		},
		"failure": {
			`func TestA(t *testing.T) { t.Run("sub", func(t *testing.T) { t.Error("wrong sum") }) }`,
			false,
			[]string{"FAILED: m TestA\n    norace_test.go:5: wrong sum\n", "\n0 passed, 1 failed, 0 skipped\n"},
		},
		"panic":         {`func TestA(t *testing.T) { go panic("out of order"); select {} }`, false, []string{"FAILED: m: exit status 1\n    panic: out of order\n"}},
		"compile error": {`func TestA(t *testing.T) { missing() }`, false, []string{"FAILED: m: exit status 1\n    # m [m.test]\n    ./norace_test.go:5:28: undefined: missing\n"}},
		"never run":     {`func TestMain(*testing.M) {}; func TestA(*testing.T) {}`, false, []string{"FAILED: m TestA did not run\n"}},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := newPlan(module(t, map[string]string{"norace_test.go": tc.source}), selection{long: true})
			require.NoError(t, err)
			var out strings.Builder
			require.Equal(t, tc.passes, run(p.suites, nil, &out), out.String())
			for _, want := range tc.output {
				require.Contains(t, out.String(), want)
			}
			require.NotContains(t, out.String(), "hidden")
		})
	}
}

// The result of a test that runs the go command depends on sources that Go's cache does not track.
func TestResultsOfBuildsAreNotCached(t *testing.T) {
	testenv.Slow(t)
	root := module(t, map[string]string{
		"builds/norace_test.go": `import "os/exec"; func TestA(t *testing.T) { exec.Command("go", "build") }`,
		"lists/norace_test.go":  `import "os/exec"; func TestA(t *testing.T) { exec.CommandContext(t.Context(), "nice", "go", "list") }`,
		"plain/norace_test.go":  `import "os/exec"; func TestA(t *testing.T) { exec.Command("make", "build") }`,
	})
	p, err := newPlan(root, selection{long: true})
	require.NoError(t, err)
	for _, s := range p.suites {
		require.Equal(t, s.pkg.dir == "builds", s.pkg.builds, s.pkg.dir)
	}
	var out strings.Builder
	for range 2 {
		out.Reset()
		require.True(t, run(p.suites, nil, &out), out.String())
	}
	require.Contains(t, out.String(), "m/plain\t(cached)")
	require.Equal(t, 1, strings.Count(out.String(), "(cached)"), out.String())
}

func TestSeparateTestsRunLast(t *testing.T) {
	root := module(t, map[string]string{
		"large/norace_test.go": `func TestMonthOfOperations(t *testing.T) { testenv.Slow(t) }; func TestB(t *testing.T) {}`,
		"small/norace_test.go": `func TestC(t *testing.T) {}`,
	})
	require.Equal(t, []string{
		"m/large invariants [TestB]", "m/small invariants [TestC]", "m/large invariants [TestMonthOfOperations]",
	}, describe(t, root, selection{long: true}))
}

func TestSuitesInRealTimeTakeTwoSlots(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		suites := []*suite{ // The weights are durations in minutes.
			{pkg: &testPackage{dir: "a"}, weight: 1},
			{pkg: &testPackage{dir: "b"}, weight: 2},
			{pkg: &testPackage{dir: "c", builds: true}, weight: 10},
			{pkg: &testPackage{dir: "d", builds: true}, weight: 10},
			{pkg: &testPackage{dir: "e"}, weight: 3},
			{pkg: &testPackage{dir: "f"}, weight: 7},
			{pkg: &testPackage{dir: "g"}, weight: 1},
		}
		begin, started := time.Now(), map[string]int{}
		var mu sync.Mutex
		schedule(suites, 3, func(s *suite) {
			mu.Lock()
			started[s.pkg.dir] = int(time.Since(begin) / time.Minute)
			mu.Unlock()
			time.Sleep(time.Duration(s.weight) * time.Minute)
		})

		// Nothing overtakes c, but e and f use the slot that is left while d waits for it.
		require.Equal(t, map[string]int{"a": 0, "b": 0, "c": 1, "d": 11, "e": 2, "f": 5, "g": 12}, started)
	})
}

func TestReason(t *testing.T) {
	output := []string{"    a_test.go:1: a message\n", "    a_test.go:2: \n", "    \tError Trace:\ta_test.go:2\n", "    \tError:\t" + strings.Repeat("é", 1000) + "\n"}
	for range 100 {
		output = append(output, "a line of a log\n")
	}
	lines := strings.Split(reason(output), "\n    ")[1:]
	require.Len(t, lines, reasonLines)
	require.Equal(t, []string{"Error Trace:\ta_test.go:2", "Error:\t" + strings.Repeat("é", reasonWidth-7)}, lines[:2])
}
