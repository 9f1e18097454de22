package autoreload

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const interval = 10 * time.Second

// world has a directory, whose file main.yml is reloaded when it or a file in rules changes. A text with "bad" fails to load.
type world struct {
	t   *testing.T
	dir string

	requested atomic.Uint64

	mu    sync.Mutex
	loads []string
}

func watch(t *testing.T, prepare, do func(w *world)) {
	bubble.Test(t, func(t *testing.T) {
		w := &world{t: t, dir: t.TempDir()}
		prepare(w)
		patterns := []string{w.path("main.yml"), w.path("rules/*.yml")}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		running.Go(func() {
			Run(ctx, Options{Interval: interval, Patterns: func() []string { return patterns }, Requested: w.requested.Load, Reload: w.reload})
		})
		time.Sleep(interval + settleTime + time.Millisecond)
		w.mu.Lock()
		require.Len(t, w.loads, 1)
		w.loads = nil
		w.mu.Unlock()
		do(w)
	})
}

func (w *world) path(name string) string { return filepath.Join(w.dir, name) }

func (w *world) write(name, text string) {
	require.NoError(w.t, os.MkdirAll(filepath.Dir(w.path(name)), 0o755))
	require.NoError(w.t, os.WriteFile(w.path(name), []byte(text), 0o600))
}

func (w *world) reload(again bool) bool {
	text, err := os.ReadFile(w.path("main.yml"))
	w.mu.Lock()
	defer w.mu.Unlock()
	if again {
		text = append(text, " again"...)
	}
	w.loads = append(w.loads, string(text))
	return err == nil && !strings.Contains(string(text), "bad")
}

// expect waits for some intervals, and compares the reloads since the last call.
func (w *world) expect(intervals int, want ...string) {
	w.t.Helper()
	time.Sleep(time.Duration(intervals)*interval + settleTime + time.Millisecond)
	w.mu.Lock()
	defer w.mu.Unlock()
	require.Equal(w.t, want, w.loads)
	w.loads = nil
}

func first(w *world) { w.write("main.yml", "first") }

func TestChanges(t *testing.T) {
	watch(t, first, func(w *world) {
		w.write("main.yml", "first")
		w.expect(3)
		w.write("main.yml", "other")
		w.expect(3, "other")
		w.write("rules/a.yml", "")
		w.expect(3, "other")
		require.NoError(w.t, os.Remove(w.path("rules/a.yml")))
		w.expect(3, "other")
	})
}

func TestSwappedSymlink(t *testing.T) {
	publish := func(w *world, version string) {
		w.write(version+"/main.yml", version)
		require.NoError(w.t, os.Symlink(version, w.path("..data_tmp")))
		require.NoError(w.t, os.Rename(w.path("..data_tmp"), w.path("..data")))
	}
	watch(t, func(w *world) {
		publish(w, "..1")
		require.NoError(w.t, os.Symlink("..data/main.yml", w.path("main.yml")))
	}, func(w *world) {
		publish(w, "..2")
		w.expect(3, "..2")
	})
}

func TestFileThatIsBeingWritten(t *testing.T) {
	watch(t, first, func(w *world) {
		for i := range 40 {
			w.write("main.yml", fmt.Sprint("up to line ", i))
			time.Sleep(settleTime/2 + time.Millisecond)
		}
		w.expect(3, "up to line 39")
	})
}

func TestFailedReloadIsRepeated(t *testing.T) {
	watch(t, first, func(w *world) {
		w.write("main.yml", "bad")
		w.expect(3, "bad", "bad again", "bad again")
		w.write("main.yml", "first")
		w.expect(3, "first")
	})
}

func TestFileThatIsChangedBackAfterARequestedReload(t *testing.T) {
	watch(t, first, func(w *world) {
		w.write("main.yml", "bad")
		w.requested.Add(1)
		w.write("main.yml", "first")
		w.expect(3, "first")
	})
}
