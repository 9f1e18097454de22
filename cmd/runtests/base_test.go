package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// goFile returns a test file that is built without the race detector.
func goFile(declarations string) string {
	return "//go:build !race\n\npackage p\nimport \"testing\"\n" + declarations
}

// slowTests returns the declarations of tests with a prefix and a number in their names.
func slowTests(prefix string, count int) (declarations string, names []string) {
	for i := range count {
		name := fmt.Sprintf("%s%02d", prefix, i)
		declarations += "func " + name + "(t *testing.T) { testenv.Slow(t) }\n"
		names = append(names, name)
	}
	return declarations, names
}

// pendingTests returns the sorted names of the tests that the full suite would run.
func (c *checkout) pendingTests() (names []string) {
	for _, s := range c.open(new(strings.Builder)).pending() {
		names = append(names, s.tests...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// recordPasses records that all pending suites have passed, except for those with a failing test.
func (c *checkout) recordPasses(failing ...string) {
	f := c.open(new(strings.Builder))
	pass := func() error { return nil }
	require.NoError(c.t, f.record.try(staticChecks, pass))
	for _, s := range f.pending() {
		if !slices.ContainsFunc(s.tests, func(name string) bool { return slices.Contains(failing, name) }) {
			require.NoError(c.t, f.record.try(s.entry(), pass))
		}
	}
}

func (c *checkout) head() string {
	commit, err := git(c.root, "rev-parse", "HEAD")
	require.NoError(c.t, err)
	return strings.TrimSpace(commit)
}

// Each of these files fills one suite of the package node.
var (
	firstFile, firstTests   = slowTests("TestFirst", maxSlowTests)
	secondFile, secondTests = slowTests("TestSecond", maxSlowTests)
	thirdFile, thirdTests   = slowTests("TestThird", maxSlowTests)
)

// newReleaseCandidate returns a committed checkout, of which .ci/run has only TestInCI.
func newReleaseCandidate(t *testing.T) *checkout {
	c := newCheckout(t, map[string]string{
		"core/norace_test.go":               `func TestInCI(*testing.T) {}`,
		"wal/norace_test.go":                `func TestWAL(*testing.T) {}`,
		"wal/testdata/v1/segment":           "released",
		"manual/norace_test.go":             `func TestManual(t *testing.T) { t.Log("../README.md") }`,
		nodeDir + "/first_norace_test.go":   firstFile,
		nodeDir + "/helpers_norace_test.go": `func helper(*testing.T) {}`,
		nodeDir + "/second_norace_test.go":  secondFile,
		nodeDir + "/third_norace_test.go":   thirdFile,
	})
	c.sel.ciChoices = []choice{{dir: "core", tests: quick, replaces: true}}
	c.commit()
	return c
}

func TestLateFixLeavesTheRightSuitesPending(t *testing.T) {
	var (
		ofCI   = []string{"TestInCI"}
		ofWAL  = []string{"TestInCI", "TestWAL"}
		ofNode = slices.Concat(ofCI, firstTests, secondTests, thirdTests)
		all    = slices.Concat(ofNode, []string{"TestManual", "TestWAL"})
	)
	source := func(lines int) string { return "package p" + strings.Repeat("\n", lines) }

	for name, tc := range map[string]struct {
		files map[string]string
		want  []string
	}{
		"test":           {map[string]string{"wal/norace_test.go": goFile("func TestWAL(*testing.T) { }")}, ofWAL},
		"long test":      {map[string]string{"wal/long_test.go": source(2 * maxLateLines)}, ofWAL},
		"source":         {map[string]string{"wal/wal.go": source(maxLateLines)}, ofWAL},
		"too many lines": {map[string]string{"wal/wal.go": source(maxLateLines), "core/core.go": source(1)}, all},
		"page":           {map[string]string{"README.md": source(2 * maxLateLines)}, []string{"TestManual"}},
		"example":        {map[string]string{"docs/examples/rules.yml": ""}, []string{"TestInCI", "TestManual"}},

		"source of node": {map[string]string{nodeDir + "/node.go": source(1)}, ofCI},
		"test of node":   {map[string]string{nodeDir + "/second_norace_test.go": goFile(secondFile + "\n")}, slices.Concat(ofCI, secondTests)},
		"helper of node": {map[string]string{nodeDir + "/helpers_norace_test.go": goFile("")}, ofNode},
		"new test of node": {
			// It moves the last test of each file into the next suite.
			map[string]string{nodeDir + "/added_norace_test.go": goFile("func TestAdded(t *testing.T) { testenv.Slow(t) }")},
			slices.Concat(ofCI, []string{"TestAdded"}, firstTests[:maxSlowTests-1]),
		},

		"go.mod":                {map[string]string{"go.mod": "module m // edited\n"}, all},
		"protocol":              {map[string]string{"cluster/protocol/versions.go": source(1)}, all},
		"fixture of a format":   {map[string]string{"wal/testdata/v2/segment": "new"}, all},
		"page of a format":      {map[string]string{"docs/internals/formats/wal.md": "", "wal/wal.go": source(1)}, all},
		"typo in a format page": {map[string]string{"docs/internals/formats/wal.md": ""}, []string{"TestManual"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newReleaseCandidate(t)
			c.recordPasses()
			for file, text := range tc.files {
				c.write(file, text)
			}
			require.ElementsMatch(t, tc.want, c.pendingTests(), "before the commit")
			c.commit()
			require.ElementsMatch(t, tc.want, c.pendingTests())
		})
	}
}

func TestFormatFiles(t *testing.T) {
	for file, want := range map[string]bool{
		"storage/wal/testdata/v2/00000001":                    true,
		"cluster/gossip/testdata/facts.v1":                    true,
		"querier/partial/testdata/v1.bin":                     true,
		"storage/cardinality/testdata/counts.v1.bin":          true,
		"cluster/backup/testdata/0.3.0/manifest":              true,
		"cmd/barograph/e2e/testdata/released-5e88f06e.tar.gz": true,
		"cmd/barograph/node/testdata/names.txt":               true,
		"cluster/rpc/testdata/fuzz/FuzzHello/0123":            false,
		"querier/testdata/plans/sum.txt":                      false,
		"cmd/dist/testdata/values.yaml":                       false,
	} {
		require.Equal(t, want, formatFile.MatchString(file), file)
	}
}

func TestStatusNamesBothCommits(t *testing.T) {
	c := newReleaseCandidate(t)
	c.recordPasses()
	ancestor := c.head()

	// The base stays the same for a second fix, although the first one has a record too.
	for _, file := range []string{"wal/first.go", "core/second.go"} {
		c.write(file, "package p\n")
		c.commit()
		require.Error(t, c.open(new(strings.Builder)).status())
		c.recordPasses()

		var out strings.Builder
		require.NoError(t, c.open(&out).status())
		require.Equal(t, fmt.Sprintf("2 of 6 suites have passed with the commit %s.\n"+
			"4 more have passed with its ancestor %s, and no later change affects them.\n", c.head(), ancestor), out.String())
	}

	c.write("go.mod", "module m // edited\n")
	var out strings.Builder
	require.Error(t, c.open(&out).status())
	require.Contains(t, out.String(), "does not count, because go.mod has changed.")
}

func TestOnlyPassesOfAnAncestorCount(t *testing.T) {
	fix := func(c *checkout) {
		c.write("core/fix.go", "package p\n")
		c.commit()
	}

	t.Run("failed suite", func(t *testing.T) {
		c := newReleaseCandidate(t)
		c.recordPasses("TestWAL")
		fix(c)
		require.Equal(t, []string{"TestInCI", "TestWAL"}, c.pendingTests())
	})
	t.Run("other version of Go", func(t *testing.T) {
		c := newReleaseCandidate(t)
		all := c.pendingTests()
		c.recordPasses()
		c.toolchain = "go2"
		require.Equal(t, all, c.pendingTests())
		fix(c)
		require.Equal(t, all, c.pendingTests())
	})
	t.Run("other branch", func(t *testing.T) {
		c := newReleaseCandidate(t)
		all := c.pendingTests()
		fix(c)
		c.recordPasses()
		c.git("reset", "--hard", "HEAD~1")
		require.Equal(t, all, c.pendingTests())
	})
	t.Run("uncommitted sources", func(t *testing.T) {
		c := newReleaseCandidate(t)
		c.write("wal/experiment.go", "package p\n")
		all := c.pendingTests()
		c.recordPasses()
		c.git("clean", "--force")
		fix(c)
		require.Equal(t, all, c.pendingTests())
	})
}

func TestRunInAWorktreeIsNotDisturbedByEdits(t *testing.T) {
	c := newCheckout(t, map[string]string{"b/norace_test.go": `func TestB(*testing.T) {}`})
	edited := filepath.Join(c.root, "b", "edited.txt")
	c.write("a/norace_test.go", goFile(fmt.Sprintf(`import "os"; func TestA(*testing.T) { os.WriteFile(%q, nil, 0o600) }`, edited)))
	c.commit()

	worktree := *c
	worktree.root = filepath.Join(t.TempDir(), "full")
	c.git("worktree", "add", "--detach", worktree.root)
	worktree.passes()

	require.FileExists(t, edited)
	c.commit()
	require.Equal(t, []string{"TestB"}, c.pendingTests())
}
