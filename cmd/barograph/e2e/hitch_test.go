//go:build !race

package e2e

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// hitches writes and syncs a little data repeatedly, and returns the longest delay that this machine has caused. Other
// tests write much at the same time. Limits on times in tests allow for that delay.
func hitches(t *testing.T) (longest func() time.Duration) {
	t.Helper()
	const every = 50 * time.Millisecond
	f, err := os.Create(filepath.Join(t.TempDir(), "hitches"))
	require.NoError(t, err)
	var mu sync.Mutex
	var most time.Duration
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for begin := time.Now(); ; begin = time.Now() {
			select {
			case <-stop:
				return
			case <-time.After(every):
			}
			if _, err := f.WriteAt([]byte("x"), 0); err != nil {
				t.Error(err)
				return
			}
			if err := f.Sync(); err != nil {
				t.Error(err)
				return
			}
			mu.Lock()
			most = max(most, time.Since(begin)-every)
			mu.Unlock()
		}
	}()
	t.Cleanup(func() {
		close(stop)
		<-stopped
		f.Close()
		t.Logf("the machine delayed processes for %s at most", most)
	})
	return func() time.Duration {
		mu.Lock()
		defer mu.Unlock()
		return most
	}
}
