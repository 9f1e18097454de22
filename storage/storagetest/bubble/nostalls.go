//go:build !stalls

package bubble

import "testing"

// NeedStalls skips a test in a build that can't run TestWithStalls.
func NeedStalls(t *testing.T) {
	t.Helper()
	t.Skip("simulating a stalled disk needs -tags=stalls -ldflags=-checklinkname=0")
}

// TestWithStalls skips the test in this build.
func TestWithStalls(t *testing.T, _ func(*testing.T)) {
	t.Helper()
	NeedStalls(t)
}
