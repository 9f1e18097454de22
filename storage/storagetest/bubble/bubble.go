package bubble

import (
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/barograph-db/barograph/storage/base/zstdpool"
)

// Test is synctest.Test on one thread. Timers that fire at the same time in a bubble share one state of the race detector,
// which can crash the process (https://go.dev/issue/78156). No other test may run in the process meanwhile.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	zstdpool.Ready()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, f)
}
