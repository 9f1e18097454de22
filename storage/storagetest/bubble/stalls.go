//go:build stalls

package bubble

import (
	"slices"
	"testing"
	_ "unsafe" // For go:linkname.
)

// waitReasons is how much of the runtime's tables is needed. They have an entry for each reason for which a goroutine can wait.
const waitReasons = 32

//go:linkname waitReasonNames runtime.waitReasonStrings
var waitReasonNames [waitReasons]string

//go:linkname isDurableWait runtime.isIdleInSynctest
var isDurableWait [waitReasons]bool

// NeedStalls skips a test in a build that can't run TestWithStalls.
func NeedStalls(*testing.T) {}

// TestWithStalls is Test, except that time also passes while goroutines wait for a mutex.
func TestWithStalls(t *testing.T, f func(*testing.T)) {
	t.Helper()
	original := isDurableWait
	defer func() { isDurableWait = original }()

	for _, name := range []string{"sync.Mutex.Lock", "sync.RWMutex.RLock", "sync.RWMutex.Lock"} {
		reason := slices.Index(waitReasonNames[:], name)
		if reason < 0 {
			t.Fatalf("this version of Go has no wait reason %q", name)
		}
		isDurableWait[reason] = true
	}
	Test(t, f)
}
