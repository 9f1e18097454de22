package testenv

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

// longVariable is the environment variable that turns on the tests which call [Long].
const longVariable = "BAROGRAPH_TEST_LONG"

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
// With -short it always skips, since the quick tests need only Go.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	reason := fmt.Sprintf(format, args...)
	if isSet("CI") && !short() {
		t.Fatalf("%s; with CI=true this fails the test instead of skipping it", reason)
	} else {
		t.Skip(reason)
	}
}

// Slow skips the test if it runs with -short, as in `make test`.
func Slow(t testing.TB) {
	t.Helper()
	if short() {
		t.Skip("slow tests do not run with -short")
	}
}

// Long skips a long simulation or an end-to-end test, unless longVariable is set. It also counts as [Slow].
func Long(t testing.TB) {
	t.Helper()
	Slow(t)
	if !isSet(longVariable) {
		t.Skipf("set %s=1 to run long tests, with -timeout=0 for more than a few", longVariable)
	}
}

// short is a variable for the tests of this package.
var short = testing.Short

func isSet(variable string) bool {
	set, _ := strconv.ParseBool(os.Getenv(variable))
	return set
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
