//go:build !race

package golden

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// watched is a test that may fail.
type watched struct {
	testing.TB
	name   string
	failed bool
}

func (w *watched) Name() string          { return w.name }
func (w *watched) Helper()               {}
func (w *watched) Errorf(string, ...any) { w.failed = true }
func (w *watched) Fatalf(string, ...any) { w.FailNow() }
func (w *watched) FailNow()              { w.failed = true; panic(w) }

// fails reports whether a test of that name would.
func fails(name string, test func(t testing.TB)) bool {
	w := &watched{name: name}
	func() {
		defer func() { _ = recover() }()
		test(w)
	}()
	return w.failed
}

func TestFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	equal := func(path, got string) bool {
		return fails("TestGoldenFile", func(t testing.TB) { Equal(t, path, got) })
	}
	fixture := func(path, now string) (was string, failed bool) {
		failed = fails("TestGoldenFormat/sub", func(t testing.TB) { was = Fixture(t, path, now) })
		return was, failed
	}
	was := *rewrite
	defer func() { *rewrite = was }()

	*rewrite = false
	require.True(t, equal("testdata/a.txt", "1"), "there is no file")
	_, failed := fixture("testdata/v1/a.bin", "1")
	require.True(t, failed)
	require.NoDirExists(t, "testdata", "nothing is written unasked")

	*rewrite = true
	require.False(t, equal("testdata/a.txt", "1"))
	require.False(t, equal("testdata/a.txt", "2"))
	for _, path := range []string{"testdata/v1/a.bin", "testdata/v12.txt", "testdata/a.v1", "testdata/a.v1.json"} {
		got, failed := fixture(path, "1")
		require.False(t, failed)
		require.Equal(t, "1", got)
		got, failed = fixture(path, "2")
		require.False(t, failed)
		require.Equal(t, "1", got, "a fixture stays")
		require.True(t, equal(path, "2"), "and is no golden file")
	}
	_, failed = fixture("testdata/verbs.txt", "1")
	require.True(t, failed, "it has no version")

	*rewrite = false
	require.False(t, equal("testdata/a.txt", "2"))
	require.True(t, equal("testdata/a.txt", "1"))
	require.True(t, fails("TestOther", func(t testing.TB) { Equal(t, "testdata/a.txt", "2") }), "`make golden` would not run it")
}

// All golden files are written by this package.
func TestOneConvention(t *testing.T) {
	own := regexp.MustCompile(`flag\.\w+\("[^"]*(update|golden|rewrite)|os\.(WriteFile|Create)\([^)]*testdata`)
	root, tests := filepath.Join("..", "..", ".."), 0
	require.FileExists(t, filepath.Join(root, "go.mod"))
	require.NoError(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != root && (d.Name() == "node_modules" || strings.HasPrefix(d.Name(), ".")):
			return fs.SkipDir
		case !strings.HasSuffix(path, "_test.go") || strings.HasSuffix(path, "storagetest/golden/golden_test.go"):
			return nil
		}
		tests++
		text, err := os.ReadFile(path)
		if line := own.Find(text); line != nil {
			t.Errorf("%s: %s...: use package golden", path, line)
		}
		return err
	}))
	require.Greater(t, tests, 100)
}
