package querier_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/queriertest/nativecases"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestPoolsKeepNoState compares random queries that get empty pools with the same queries after others that have succeeded, failed,
// panicked or were cancelled. Package eval pools the columns of floats, those of histograms, and the points of results.
func TestPoolsKeepNoState(t *testing.T) {
	testenv.Slow(t)
	for seed := range dataSets(t, 0, func() {}) {
		t.Run(fmt.Sprint("floats ", seed), func(t *testing.T) {
			d := newDifferential(t, seed, false)
			d.opts.Features = []string{"promql-experimental-functions"} // Other features leave most queries to Prometheus' engine.
			compareWithFreshPools(d, d.request)
		})
		t.Run(fmt.Sprint("histograms ", seed), func(t *testing.T) {
			d := newNativeDifferential(t, seed)
			downsampledTo := []int64{math.MinInt64, nativecases.SpanMillis / 2}[seed%2]
			d.store = d.listStore(downsampledTo)
			for i := 0; i < len(d.store.series) && seed%2 == 0; i += 2 { // as after a flush
				s := &d.store.series[i]
				packed, err := chunk.Recode(nil, s.Chunks)
				require.NoError(t, err)
				s.Chunks = packed
			}
			queries := nativecases.Queries{Rand: d.rng}
			compareWithFreshPools(d.differential, func() request { return d.atRandomTimes(queries.Next()) })
		})
	}
}

func compareWithFreshPools(d *differential, next func() request) {
	const queries, heldAtOnce = 60, 4
	t, e := d.t, openChurnEngine(d.t, d.store, d.opts)

	// Results of Prometheus' engine may depend on the order of a map, so its queries only run in between.
	var all, compared []request
	var want []string
	for range queries {
		q := next()
		all = append(all, q)
		runtime.GC() // Two collections empty a sync.Pool.
		runtime.GC()
		res, err := q.ask(e, querier.QueryOptions{Explain: true})
		if err != nil {
			continue
		}
		if res.Explanation.Tree.By == explain.Columns {
			compared, want = append(compared, q), append(want, describeResult(res))
		}
		res.Close()
	}
	require.Greater(t, len(compared), queries/10)

	// A result is checked only after further queries, which must not have overwritten it.
	type heldResult struct {
		*querier.Result
		index int
	}
	var held []heldResult
	release := func(h heldResult) {
		defer h.Close()
		q := compared[h.index]
		require.Equal(t, want[h.index], describeResult(h.Result), "%s %s", q.expr, q.times)
	}
	for range 3 * len(compared) {
		disturbPools(e, d.rng, all[d.rng.IntN(len(all))])

		i := d.rng.IntN(len(compared))
		res, err := compared[i].ask(e, querier.QueryOptions{})
		require.NoError(t, err, compared[i].expr)
		if held = append(held, heldResult{res, i}); len(held) > heldAtOnce {
			release(held[0])
			held = held[1:]
		}
	}
	for _, h := range held {
		release(h)
	}
}

// disturbPools runs a query that is cancelled, panics or runs out of memory at a random point, unless it has ended by then.
func disturbPools(e *querier.Engine, rng *rand.Rand, q request) {
	disturbances := []func(){
		func() {
			running := e.Running()
			e.End(running[slices.IndexFunc(running, func(r querier.Running) bool { return !r.Sending })].ID)
		},
		func() { panic(injectedPanic) },
		func() {},
	}
	disturb := disturbances[rng.IntN(len(disturbances))]
	if rng.IntN(4) == 0 {
		defer e.LimitQueryBytes(1 << (12 + rng.IntN(8)))()
	}

	var left atomic.Int64
	left.Store(1 + rng.Int64N(1<<rng.IntN(7)))
	e.BeforeCheck(func() {
		if left.Add(-1) == 0 {
			disturb()
		}
	})
	defer e.BeforeCheck(nil)

	if res, err := q.ask(e, querier.QueryOptions{}); err == nil {
		res.Close()
	}
}

// describeResult returns the values of a result with all their digits, and its statistics.
func describeResult(r *querier.Result) string {
	return fmt.Sprintf("%s\nsamples: %d, read: %d", r.Value, r.Stats.Samples.TotalSamples, r.Stats.Samples.SamplesRead)
}
