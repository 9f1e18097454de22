package scrape

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// smallNode allows 1 MiB for a response, 3 MiB for the series of a target, and 8 MiB for those of all.
func smallNode(o *Options) { o.MemoryBytes = 16 << 20 }

func manySeries(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "m%d 1\n", i)
	}
	return b.String()
}

func gzipped(text string) http.HandlerFunc {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, _ = io.WriteString(z, text)
	_ = z.Close()
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain")
		w.Header().Set("Content-Encoding", "gzip")
		_, _ = w.Write(b.Bytes())
	}
}

func (w *world) requireNoReservations() {
	for _, b := range []*budget{&w.memory.received, &w.memory.parsed} {
		require.Zero(w.t, b.mu.used)
		require.Nil(w.t, b.mu.exempt)
	}
}

// A target that needs too much memory is down with the reason, keeps no memory, and does not affect another.
func TestTargetTooLarge(t *testing.T) {
	comments := strings.Repeat("# "+strings.Repeat("x", 1021)+"\n", 2<<10)
	for name, c := range map[string]struct {
		handler http.HandlerFunc
		reason  string
	}{
		"compressed":    {gzipped(comments), "its response is larger than 1 MiB"},
		"plain":         {exposes(func() string { return comments }), "its response is larger than 1 MiB"},
		"many series":   {gzipped(manySeries(20_000)), "its series need more than 3 MiB"},
		"one long line": {gzipped("m{" + strings.Repeat(`a="",`, 100_000) + "} 1\n"), "its series need more than 3 MiB"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, `[{job_name: j, scrape_interval: 10s, static_configs: [{targets: ["a:1", "b:1"]}]}]`, smallNode)
				w.target("a:1", c.handler)
				w.target("b:1", gzipped("x 1\n"))
				time.Sleep(20 * time.Second)
				require.Contains(t, w.Active()[0].LastError, c.reason)
				w.stop()
				require.Equal(t, "0@0 0@1", w.store.of("up", "a:1"))
				require.Equal(t, "1@0 1@1", w.store.of("x", "b:1"))
				require.Equal(t, 2.0, testutil.ToFloat64(w.metrics.exceeded.WithLabelValues(limitMemory)))
				require.Less(t, w.memory.kept.Load(), int64(1000))
				w.requireNoReservations()
			})
		})
	}
}

// What targets keep between scrapes is limited for all together. Small targets are exempt.
func TestTargetsTooLargeTogether(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, `[{job_name: j, scrape_interval: 10s, static_configs: [{targets: ["a:1", "a:2", "a:3", "a:4", "a:5", "a:6", "b:1"]}]}]`, smallNode)
		large := gzipped(strings.Repeat("# "+strings.Repeat("x", 1021)+"\n", 900) + "x 1\n")
		for i := range 6 {
			w.target(fmt.Sprint("a:", i+1), large)
		}
		w.target("b:1", gzipped(manySeries(1000)))
		time.Sleep(10 * time.Second)
		down := 0
		for _, s := range w.Active()[:6] {
			if s.Health == Down {
				down++
				require.Contains(t, s.LastError, "the series of all targets need more than 8 MiB")
			}
		}
		require.Equal(t, 2, down)
		require.Equal(t, Up, w.Active()[6].Health)
		w.apply("[]")
		time.Sleep(11 * time.Second)
		require.Zero(t, w.memory.kept.Load())
		w.stop()
	})
}

// A scrape waits for memory for longer than its timeout, and does not fail.
func TestWaitForMemory(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, withKeys("scrape_timeout: 1s"), smallNode)
		w.target("a:1", exposes(func() string { return "# " + strings.Repeat("x", 20<<10) + "\nx 1\n" }))
		others := []*reservation{{budget: &w.memory.received}, {budget: &w.memory.received}, {budget: &w.memory.received}}
		for _, r := range others {
			require.NoError(t, r.grow(t.Context(), smallBytes))
		}
		time.Sleep(15 * time.Second)
		require.Empty(t, w.store.of("up", "a:1"))
		require.Equal(t, 1.0, testutil.ToFloat64(w.metrics.memoryWaits))
		for _, r := range others {
			r.release()
		}
		time.Sleep(5 * time.Second)
		w.stop()
		require.Equal(t, "1@0 1@1", w.store.of("up", "a:1"))
		w.requireNoReservations()
	})
}

// One reservation may exceed the limit, large ones leave room for small ones, and a wait ends with its context.
func TestBudget(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := &budget{limit: 4 << 20, waits: prometheus.NewCounter(prometheus.CounterOpts{Name: "waits"})}
		large, exempt, waiting, small := &reservation{budget: b}, &reservation{budget: b}, &reservation{budget: b}, &reservation{budget: b}
		require.NoError(t, large.grow(t.Context(), 3<<20))
		require.NoError(t, exempt.grow(t.Context(), 1<<20))
		require.NoError(t, exempt.grow(t.Context(), 100<<20))
		require.NoError(t, small.grow(t.Context(), smallBytes))

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, waiting.grow(ctx, smallBytes+1), context.DeadlineExceeded)
		require.Empty(t, b.mu.waiting)

		done := make(chan error, 1)
		go func() { done <- waiting.grow(t.Context(), 50<<20) }()
		large.release()
		synctest.Wait()
		require.Empty(t, done)
		exempt.release()
		require.NoError(t, <-done)
	})
}
