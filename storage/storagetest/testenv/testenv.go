package testenv

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

// Program returns the path of the first of the named programs that is installed. If none is, it calls [Missing].
func Program(t testing.TB, names ...string) string {
	t.Helper()
	for _, name := range names {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	Missing(t, "%s is not installed", strings.Join(names, " or "))
	return ""
}

// Missing ends a test because something that it needs is not installed. It skips the test, or fails it if CI=true.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	reason := fmt.Sprintf(format, args...)
	if ci, _ := strconv.ParseBool(os.Getenv("CI")); ci {
		t.Fatalf("%s; with CI=true this fails the test instead of skipping it", reason)
	} else {
		t.Skip(reason)
	}
}

// Slow keeps the test out of `make test`, and skips it if it runs with -short.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow tests do not run with -short")
	}
}

// NoRace skips the test under the race detector, unless BAROGRAPH_TEST_RACE=all. It is meant for tests that use a
// single goroutine, that measure memory or CPU time, or whose code other tests run under the detector.
//
// It must be a statement of the Test function itself, not of a subtest or a helper, because cmd/runtests reads the
// source to find the tests for its second pass. That command rejects a call in any other place.
func NoRace(t testing.TB) {
	t.Helper()
	if race && os.Getenv("BAROGRAPH_TEST_RACE") != "all" {
		t.Skip("runs without the race detector; set BAROGRAPH_TEST_RACE=all to run it with the detector")
	}
}
