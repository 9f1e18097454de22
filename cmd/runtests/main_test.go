package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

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

func TestPlanHasEachTestOnce(t *testing.T) {
	root := module(t, map[string]string{
		"mixed/a_test.go": `func TestMain(m *testing.M) {}; func Testify() {}; func TestRaced(t *testing.T) {}
			func FuzzRaced(f *testing.F) {}; func TestMarked(t *testing.T) { t.Parallel(); testenv.NoRace(t) }`,
		"mixed/norace_test.go": `func TestTagged(t *testing.T) {}`,
		"whole/norace_test.go": `func TestRaced(t *testing.T) {}`,
		"nested/go.mod":        "module nested\n",
		"nested/a_test.go":     `func TestNested(t *testing.T) { testenv.Slow(t) }`,
	})
	describe := func(patterns ...string) (lines []string) {
		suites, err := plan(root, patterns)
		require.NoError(t, err)
		for _, s := range suites {
			lines = append(lines, fmt.Sprint(s.pkg, " race=", s.race, " ", s.tests))
		}
		return lines
	}
	require.Equal(t, []string{
		"nested race=false [TestNested]",
		"m/mixed race=false [TestMarked TestTagged]",
		"m/mixed race=true [TestRaced FuzzRaced]",
		"m/whole race=false [TestRaced]",
	}, describe())
	require.Equal(t, []string{"m/whole race=false [TestRaced]"}, describe("./whole"))
}

func TestPlanRejectsMarkerInSubtest(t *testing.T) {
	root := module(t, map[string]string{"a_test.go": `func TestA(t *testing.T) { t.Run("", func(t *testing.T) { testenv.NoRace(t) }) }`})
	_, err := plan(root, nil)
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
		"failure": {
			`func TestA(t *testing.T) { t.Run("sub", func(t *testing.T) { t.Error("wrong sum") }) }`,
			false,
			[]string{"wrong sum", "FAILED: m TestA\n", "\n0 passed, 1 failed, 0 skipped\n"},
		},
		"panic":         {`func TestA(t *testing.T) { go panic("out of order"); select {} }`, false, []string{"panic: out of order", "FAILED: m: exit status 1\n"}},
		"compile error": {`func TestA(t *testing.T) { missing() }`, false, []string{"undefined: missing", "FAILED: m: exit status 1\n"}},
		"never run":     {`func TestMain(*testing.M) {}; func TestA(*testing.T) {}`, false, []string{"FAILED: m TestA did not run\n"}},
	} {
		t.Run(name, func(t *testing.T) {
			suites, err := plan(module(t, map[string]string{"norace_test.go": tc.source}), nil)
			require.NoError(t, err)
			var out strings.Builder
			require.Equal(t, tc.passes, run(suites, nil, &out), out.String())
			for _, want := range tc.output {
				require.Contains(t, out.String(), want)
			}
			require.NotContains(t, out.String(), "hidden")
		})
	}
}
