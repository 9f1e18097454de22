//go:build !race

package e2e

import (
	"context"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// A process is suspended for a while, like during a migration of its machine, and the others continue without it. When
// it continues, it answers requests from the time between, but not with its outdated state.
func TestStoppedNode(t *testing.T) {
	testenv.Long(t)
	beside(t)
	r := newRegion(t, 3)
	load := &regionLoad{t: t, first: time.Now().Add(-30 * time.Minute).UnixMilli(), pause: 10 * time.Millisecond}
	others, victim := r.nodes[:2], r.nodes[2]
	load.nodes.Store(&others)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var loading, asking sync.WaitGroup
	loading.Go(func() { load.run(ctx) })
	var mu sync.Mutex
	answers := 0
	ask := func() {
		acked := load.acked.Load()
		time.Sleep(time.Second) // From then on every answer must have the acknowledged batches.
		got, err := load.count(ctx, victim)
		if err != nil {
			return // It may return an error.
		}
		mu.Lock()
		defer mu.Unlock()
		if answers++; got < float64(acked) {
			t.Errorf("%s has %g batches, and %d were acknowledged", victim.name, got, acked)
		}
	}
	for _, still := range []time.Duration{1200 * time.Millisecond, 3500 * time.Millisecond, 7 * time.Second} {
		eventually(t, time.Minute, "all nodes have the samples that they missed", r.whole)
		require.NoError(t, victim.cmd.Process.Signal(syscall.SIGSTOP))
		goes := time.AfterFunc(still, func() { _ = victim.cmd.Process.Signal(syscall.SIGCONT) })
		defer goes.Stop()
		for begin := time.Now(); time.Since(begin) < still+time.Second; time.Sleep(50 * time.Millisecond) {
			asking.Go(ask)
		}
		asking.Wait()
	}
	stop()
	loading.Wait()
	t.Logf("%d batches, %d answers", load.acked.Load(), answers)
	require.Positive(t, answers)
}
