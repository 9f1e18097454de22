//go:build !race

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// A release is the commit of a released version.
type release string

const (
	release01 release = "9d4fab39" // It has no regions.
	release02 release = "78e2dbf1" // Every node coordinates every shard.
	release03 release = "02598222"
	release04 release = "9feb50e2"
	release05 release = "4e01a52f"
	release06 release = "7b5bd9df"
	release07 release = "5e88f06e"
	release08 release = "6ea0a3ff"

	// previousRelease is the only one that can run beside this one.
	previousRelease = release08
)

// releases has one release for each minor version, in order.
var releases = []release{release01, release02, release03, release04, release05, release06, release07, release08}

func (r release) version() string { return fmt.Sprintf("0.%d.0", slices.Index(releases, r)+1) }

// since reports whether the release is the given one, or a later one.
func (r release) since(first release) bool {
	return slices.Index(releases, r) >= slices.Index(releases, first)
}

// build builds the release from the repository's history, and returns the path of the program. It keeps all processors busy, so
// tests call it before they run beside others.
func (r release) build(t *testing.T) (path string) {
	t.Helper()
	path = filepath.Join(programDir, "barograph-"+string(r))
	if _, err := os.Stat(path); err == nil { // An earlier test has built it.
		return path
	}

	git := testenv.Program(t, "git")
	top, err := exec.Command(git, "rev-parse", "--show-toplevel").Output()
	if err == nil {
		err = exec.Command(git, "cat-file", "-e", string(r)+"^{commit}").Run()
	}
	if err != nil {
		testenv.Missing(t, "the Git history lacks commit %s", r)
	}
	dir := t.TempDir()
	unpack := exec.Command("sh", "-c", `git -C "$0" archive "$1" | tar -x -C "$2"`, strings.TrimSpace(string(top)), string(r), dir)
	out, err := unpack.CombinedOutput()
	require.NoError(t, err, "%s", out)
	build := exec.Command("nice", "go", "build", "-trimpath", "-ldflags=-s -w", "-o", path, "./cmd/barograph")
	build.Dir, build.Env = dir, append(os.Environ(), "CGO_ENABLED=0")
	out, err = build.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return path
}

// fixture returns the path of the archive with data that the release has written.
func (r release) fixture() string { return "testdata/released-" + string(r) + ".tar.gz" }

// pack stores some entries of a directory as the release's fixture.
func (r release) pack(t *testing.T, dir string, entries ...string) {
	t.Helper()
	out, err := exec.Command("tar", append([]string{"-czSf", r.fixture(), "--numeric-owner", "-C", dir}, entries...)...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// unpack extracts the release's fixture into a directory.
func (r release) unpack(t *testing.T, dir string) {
	t.Helper()
	out, err := exec.Command("tar", "-xzf", r.fixture(), "-C", dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
