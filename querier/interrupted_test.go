package querier_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/internal/slicing"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

var (
	interruptSeed = flag.Uint64("interrupt.seed", 1, "of the first round of interrupted queries; 0 is a random one")
	interruptTime = flag.Duration("interrupt.time", 0, "how long queries are interrupted with further seeds")
)

// TestInterruptedOperations interrupts every function and operator in every way, each time at a random point. The result must be the
// full answer, an error, or a marked partial response if the query allows one. The next query must get the full answer, whatever the
// cache has kept.
//
// Points are counted instead of timed, and time is simulated. A seed therefore repeats them, apart from the order of goroutines.
func TestInterruptedOperations(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	withInterrupter(t, func(in *interrupter) {
		for _, expr := range everyOperation(in.rng) {
			in.interruptInEveryWay(expr, queryShapes[in.rng.IntN(len(queryShapes))])
		}
		in.requireEffects()
	})
}

// TestInterruptedWithinSeries takes the functions that give up in the middle of a series through all shapes of queries.
func TestInterruptedWithinSeries(t *testing.T) {
	testenv.Slow(t)
	withInterrupter(t, func(in *interrupter) {
		for _, shape := range queryShapes {
			in.interruptInEveryWay("quantile_over_time(0.9, gauge[10h])", shape)
			in.interruptInEveryWay("sum(quantile_over_time(0.9, gauge[10h:5m]))", shape)
			in.interruptInEveryWay(`sum(mad_over_time(gauge{instance=~"0|1"}[10h])) / sum(other)`, shape)
		}
		in.interruptInEveryWay("sum(quantile_over_time(0.9, many[10h]))", queryShape{name: "graph in pieces", graph: true})
	})
}

// queryShape is how a query is asked, and how the nodes divide it.
type queryShape struct {
	name        string
	rule, graph bool
	// refresh has the first half of the graph in the cache.
	refresh bool
	// batches also has shares, and spreads them over the replicas.
	batches, slices bool
}

var queryShapes = []queryShape{
	{name: "instant query"},
	{name: "rule", rule: true},
	{name: "rule in batches", rule: true, batches: true},
	{name: "graph", graph: true},
	{name: "refreshed graph", graph: true, refresh: true},
	{name: "graph in batches", graph: true, batches: true},
	{name: "graph in slices", graph: true, slices: true},
}

// interrupter interrupts the queries of one deployment.
type interrupter struct {
	deployment
	t     *testing.T
	rng   *rand.Rand
	store *wiredStore
	end   time.Time // of the samples

	failures map[string]int // by the name of the interruption
	counts   struct{ queries, empty, attempts, tripped, partial, cached int }
}

// withInterrupter runs a test for each seed and deployment.
func withInterrupter(t *testing.T, test func(*interrupter)) {
	began, first := time.Now(), *interruptSeed
	if first == 0 {
		first = rand.Uint64()
	}
	for seed := first; !t.Failed() && (seed == first || time.Since(began) < *interruptTime); seed++ {
		for i, name := range slices.Sorted(maps.Keys(deployments)) {
			t.Run(fmt.Sprintf("seed %d on %s", seed, name), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					in := &interrupter{t: t, rng: rand.New(rand.NewPCG(seed, uint64(i))), end: time.Now(), failures: map[string]int{}}
					in.store = newWiredStore(t, in.rng, in.end)
					in.deployment = deployments[name](t, in.store, in.end)
					in.connectRegions()
					for _, e := range in.engines() {
						e.SetCores(8) // enough for two shares of a batch
						e.BeforeCheck(func() { in.store.wire.Load().pass(atCheck) })
					}
					test(in)
					t.Logf("%+v, errors: %v", in.counts, in.failures)
				})
			})
		}
	}
}

func (in *interrupter) engines() []*querier.Engine {
	return append([]*querier.Engine{in.asker}, in.peers...)
}

// requireEffects fails if the test has not reached what it is meant to check.
func (in *interrupter) requireEffects() {
	t, counts := in.t, in.counts
	require.Less(t, counts.empty, counts.queries/10, "queries with an empty result")
	require.Greater(t, counts.tripped, counts.attempts*3/4, "attempts that have reached their point")
	for _, name := range []string{"cancellation", "timeout", "memory limit of the process", "memory limit of the query"} {
		require.Positive(t, in.failures[name], "errors by %s", name)
	}
	require.Positive(t, in.asker.RequeuedCount())
	require.Positive(t, in.asker.SliceCount("computed"))
	if in.regions == nil { // Queries across regions are not cached.
		require.Positive(t, counts.cached, "answers from the cache")
	}

	var requeuedOnPeers, callsOfPeers int
	for i, peer := range in.peers {
		requeuedOnPeers += peer.RequeuedCount()
		if in.merging != nil {
			callsOfPeers += int(in.merging.Traffic(i).Calls.Load())
		}
	}
	if len(in.peers) > 0 && in.regions == nil { // Other regions get no slots for small queries.
		require.Positive(t, requeuedOnPeers)
	}
	if in.merging != nil {
		require.Positive(t, callsOfPeers, "requests of peers that merge replicas")
	} else if len(in.peers) > 0 { // No other replica can answer in place of a peer.
		require.Positive(t, in.failures["timeout of a peer"])
		require.Positive(t, counts.partial, "partial responses")
	}
}

// interruptInEveryWay runs a query undisturbed, and then once with each interruption.
func (in *interrupter) interruptInEveryWay(expr string, shape queryShape) {
	q := in.newShapedQuery(expr, shape)
	defer q.want.Close()

	in.counts.queries++
	if q.want.Total == 0 {
		in.counts.empty++
	}

	q.resetCache()
	points := q.requireFullAnswer("undisturbed")
	for _, how := range interruptions {
		if how.onAsker || len(in.peers) > 0 {
			q.interrupt(how, points)
		}
	}
}

// divide makes the nodes divide queries as a shape says.
func (in *interrupter) divide(shape queryShape) {
	in.store.bytesPerHour = 1 << 10
	if shape.batches {
		in.store.bytesPerHour = 4 << 20
	}
	sizes := slicing.SizesWithin(1 << 30)
	if shape.slices {
		sizes = slicing.Sizes{Day: (3 * time.Hour).Milliseconds(), Bytes: 1}
	}
	in.asker.SetSliceSizes(sizes)
}

// shapedQuery is a query with its full answer.
type shapedQuery struct {
	*interrupter
	expr  string
	shape queryShape
	want  *querier.Result
}

// newShapedQuery prepares the nodes for a query, and gets its full answer, which the caller must close.
func (in *interrupter) newShapedQuery(expr string, shape queryShape) *shapedQuery {
	in.divide(shape)
	q := &shapedQuery{interrupter: in, expr: expr, shape: shape}
	var err error
	q.want, err = q.run(in.t.Context(), querier.QueryOptions{NoCache: true})
	require.NoError(in.t, err, expr)
	return q
}

const interruptedGraphSpan, interruptedGraphStep = 48 * time.Hour, 2 * time.Hour

// run asks the query as its shape says. A rule asks as the ruler does.
func (q *shapedQuery) run(ctx context.Context, opts querier.QueryOptions) (*querier.Result, error) {
	var engine promQLEngine = q.asker
	partial := opts.Policy == coverage.PartialQuery
	switch {
	case q.regions != nil && q.shape.rule:
		engine = q.regions.ForRules(partial, nil)
	case q.regions != nil:
		engine = q.regions.ForBacktests(partial, nil)
	case q.shape.rule:
		opts.Policy = coverage.Rule
	case !partial:
		opts.Policy = coverage.Query
	}

	ctx = querier.AskedBy(ctx, querier.Asker{Rule: q.shape.rule})
	if q.shape.graph {
		return engine.Range(ctx, q.expr, q.graphUntil(q.end), opts)
	}
	return engine.Instant(ctx, q.expr, q.end, opts)
}

func (q *shapedQuery) graphUntil(end time.Time) querier.Window {
	return querier.Window{Start: q.end.Add(-interruptedGraphSpan), End: end, Step: interruptedGraphStep}
}

// resetCache leaves in the cache what the shape says.
func (q *shapedQuery) resetCache() {
	q.asker.ClearCache()
	if q.shape.refresh && q.regions == nil {
		res, err := q.asker.Range(q.t.Context(), q.expr, q.graphUntil(q.end.Add(-interruptedGraphSpan/2)), querier.QueryOptions{})
		require.NoError(q.t, err, q.expr)
		res.Close()
	}
}

// requireFullAnswer runs the query undisturbed, and returns the points that it has passed.
func (q *shapedQuery) requireFullAnswer(when string) *tripwire {
	points := &tripwire{}
	q.store.wire.Store(points)
	got, err := q.run(q.t.Context(), querier.QueryOptions{})
	q.store.wire.Store(nil)

	require.NoError(q.t, err, "%s as %s, %s", q.expr, q.shape.name, when)
	defer got.Close()
	require.Empty(q.t, q.lacks(got), "%s as %s, %s", q.expr, q.shape.name, when)
	return points
}

// lacks describes how a result differs from the full answer.
func (q *shapedQuery) lacks(got *querier.Result) string {
	if !got.Coverage.Complete() {
		return fmt.Sprintf("a partial response: %v", got.Coverage)
	}
	return difference(q.want.Value, got.Value)
}

// interruptedQuery is one attempt at a query, for an interruption to prepare.
type interruptedQuery struct {
	*shapedQuery
	nodes   []*querier.Engine // that are interrupted
	cancel  func()
	timeout time.Duration
	// cleanUp is called after the query has ended on all nodes.
	cleanUp  func()
	follower sync.WaitGroup
}

// startFollower sends the same query again. A graph then waits for the interrupted one, and must not suffer from that.
func (a *interruptedQuery) startFollower() {
	if !a.shape.graph || a.regions != nil {
		return
	}
	a.follower.Go(func() {
		got, err := a.run(a.t.Context(), querier.QueryOptions{})
		if assert.NoError(a.t, err, "the follower of %s", a.expr) {
			defer got.Close()
			assert.Empty(a.t, a.lacks(got), "the follower of %s", a.expr)
		}
	})
}

// choosePoint returns a tripwire at one of the points of an undisturbed query. Half of them are within operators.
func (q *shapedQuery) choosePoint(how interruption, points *tripwire) *tripwire {
	kinds := []pointKind{atCheck, atCheck, atCheck, atSelection, atSeries, atTake}
	kinds = slices.DeleteFunc(kinds, func(k pointKind) bool { return points.passed[k].Load() == 0 || k == atTake && how.waits })
	kind := kinds[q.rng.IntN(len(kinds))]
	number := 1 + int64(q.rng.Float64()*float64(points.passed[kind].Load()))
	return &tripwire{kind: kind, number: number, done: make(chan struct{}, 1)}
}

// interrupt runs the query with an interruption at one of its points, and checks its result and what it leaves behind.
func (q *shapedQuery) interrupt(how interruption, points *tripwire) {
	q.resetCache()
	synctest.Wait()
	heldBefore := q.asker.HeldBytes()

	ctx, cancel := context.WithCancel(q.t.Context())
	defer cancel()
	a := &interruptedQuery{shapedQuery: q, nodes: []*querier.Engine{q.asker}, cancel: cancel, cleanUp: func() {}}
	where := "the node that asks"
	if len(q.peers) > 0 && how.onPeers && (!how.onAsker || q.rng.IntN(2) == 0) {
		a.nodes, where = q.peers, "its peers"
	}
	var opts querier.QueryOptions
	if onlyLocalRule := q.shape.rule && q.regions == nil; !onlyLocalRule && q.rng.IntN(2) == 0 {
		opts.Policy = coverage.PartialQuery
	}
	wire := q.choosePoint(how, points)
	wire.trip = how.prepare(a)
	opts.Timeout = a.timeout
	what := fmt.Sprintf("%s on %s, at point %d of kind %d", how.name, where, wire.number, wire.kind)

	q.store.wire.Store(wire)
	got, err := q.run(ctx, opts)

	// A request that was hedged or abandoned may still be waiting at the point.
	synctest.Wait()
	q.counts.attempts++
	if wire.tripped.Load() {
		q.counts.tripped++
		<-wire.done
	}
	a.follower.Wait()
	synctest.Wait()
	q.store.wire.Store(nil)
	a.cleanUp()
	q.connectRegions()

	about := fmt.Sprintf("%s as %s, %s", q.expr, q.shape.name, what)
	switch {
	case err != nil:
		q.failures[how.name]++
		require.Contains(q.t, how.fails, querier.KindOf(err), "%s: %v", about, err)
	case opts.Policy == coverage.PartialQuery && len(how.fails) > 0 && !got.Coverage.Complete():
		q.counts.partial++
		got.Close()
	default:
		lacks := q.lacks(got)
		got.Close()
		require.Empty(q.t, lacks, about)
	}

	require.Equal(q.t, heldBefore, q.asker.HeldBytes(), about)
	for _, peer := range q.peers {
		require.Zero(q.t, peer.HeldBytes(), about)
	}
	if q.shape.graph && q.regions == nil && q.requireFullAnswer("after " + what).passed[atSelection].Load() == 0 {
		q.counts.cached++
	}
}
