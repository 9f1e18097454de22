package querier

import (
	"context"
	"os"
	"os/exec"
	"runtime"
	runtimemetrics "runtime/metrics"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// heldAndUsed runs f. It returns the maximum number of bytes that queries held by their accounts, and by which the heap
// grew.
func heldAndUsed(e *Engine, f func()) (held, grown int64) {
	sample := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}}
	live := func() int64 { // These are live bytes at the collection, without later allocations.
		runtime.GC()
		runtimemetrics.Read(sample)
		return int64(sample[0].Value.Uint64())
	}
	live() // Twice, because of pools.
	before := live()
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for ; ctx.Err() == nil; <-tick.C {
			// The account may shrink while the heap is measured, but never grow by much.
			h := e.memory.Used()
			g := live() - before
			held, grown = max(held, h, e.memory.Used()), max(grown, g)
		}
	})
	f()
	cancel()
	wg.Wait()
	return held, grown
}

// stopTheWorld makes the runtime stop everything during a collection. Otherwise allocations during the marking count as
// live, and there are more of them on a busy machine.
const stopTheWorld = "gcstoptheworld=1"

// A query holds no more memory than its account has. The test runs in a process of its own.
func TestWeights(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	if os.Getenv("GODEBUG") != stopTheWorld {
		cmd := exec.Command(os.Args[0], "-test.run=^TestWeights$", "-test.v")
		cmd.Env = append(os.Environ(), "GODEBUG="+stopTheWorld)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		t.Logf("%s", out)
		return
	}
	const series = 1500
	e := newTestEngine(t, &fakeStore{series: series, samples: 240}, Options{
		Plain: true, MaxQueryBytes: -1, MaxBytes: -1, MaxSamples: -1, Timeout: time.Minute,
	})
	window := Window{Start: unix(600), End: unix(3000), Step: 15 * time.Second}
	for _, query := range []string{
		"up", "sum by (i) (up)", "up * 2 + 1", "up or up", "up * on (i) group_left () up + up", "rate(up[5m]) / up",
		"quantile_over_time(0.9, up[5m])", "topk by (i) (3, up)", "max_over_time(up[10m:1m])", "timestamp(up)",
		`label_join(label_join(up, "x", ",", "i", "i"), "x", ",", "x", "x", "x", "x")`, `count_values("v", up)`, "up[1h]",
	} {
		t.Run(query, func(t *testing.T) {
			run := func() (*Result, error) {
				if query == "up[1h]" {
					return e.Instant(context.Background(), query, unix(3600), QueryOptions{})
				}
				return e.Range(context.Background(), query, window, QueryOptions{})
			}
			held, grown := heldAndUsed(e, func() {
				r, err := run()
				require.NoError(t, err)
				r.Close()
			})
			t.Logf("held %d KiB, grown by %d KiB, %.2f", held>>10, grown>>10, float64(held)/float64(max(grown, 1)))
			require.Less(t, grown, held+held/2+3<<20)
		})
	}
}
