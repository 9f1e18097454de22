//go:build !race

package e2e

import (
	"flag"
	"testing"
	"time"
)

var timing = flag.Bool("timing", false, "also check limits on real time, which hold only on an idle machine")

// checkTiming logs a duration on the real clock. With -timing, the test fails unless it is below its limit. Otherwise the
// limit is not checked, since a busy machine can delay a process for any time.
func checkTiming(t *testing.T, what string, took, limit time.Duration) {
	t.Helper()
	t.Logf("%s: %s, with a limit of %s", what, took, limit)
	if *timing && took >= limit {
		t.Errorf("%s is not below its limit", what)
	}
}
