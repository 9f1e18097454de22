package querier_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// TestRepeatedDifferential repeats rules over long windows and graphs while time advances, and while samples arrive late, are deleted,
// expire, and are sealed, downsampled and moved. A separate store with the same history has the right answers.
func TestRepeatedDifferential(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	for name, nodes := range map[string]int{"one node": 1, "three nodes": 3} {
		t.Run(name, func(t *testing.T) {
			queries, totals := 0, map[string]float64{}
			for seed := range dataSets(t, *differentialTime, func() {}) {
				t.Run(fmt.Sprint(seed), func(t *testing.T) {
					r := newRepetition(t, seed, nodes)
					r.run()
					queries += r.asked
					r.addSummaryMetrics(totals)
				})
			}
			t.Logf("%d queries; summaries on the first node: %v", queries, totals)
			require.Greater(t, totals["hits"], float64(queries))
			require.Positive(t, totals["bypassed"])
		})
	}
}

const (
	repetitionStart = 1000 * wholeDay
	repetitionRaw   = 4 * 24 * time.Hour
)

// repetition is one history of TestRepeatedDifferential.
type repetition struct {
	*workloadDifferential
	clock   *setClock
	service *service
	known   []workloadSeries // each series with its first samples

	reference *storage.DB
	dbs       []*storage.DB
	cluster   *queriertest.Cluster // nil for one node
	registry  *prometheus.Registry // of the first store

	// downsampledTo is the time before which samples may be downsampled, and policies counts the changes of retention rules.
	downsampledTo int64
	policies      uint64
}

// setClock shows the time that a test sets.
type setClock struct{ millis atomic.Int64 }

func (c *setClock) Now() time.Time                { return time.UnixMilli(c.millis.Load()) }
func (*setClock) Reached(now time.Time) time.Time { return now }
func (*setClock) Jumps() (count int, trial bool)  { return 0, false }

// samplesOnly is a store that returns no summaries.
type samplesOnly struct{ leaf.Store }

func (s samplesOnly) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	sel.Summaries = series.Summaries{}
	return s.Store.Select(ctx, sel)
}

// unevenBatches is a store whose estimates, and therefore batches, differ from one query to the next.
type unevenBatches struct{ *storage.DB }

func (unevenBatches) EstimateBytes(context.Context, series.Selector) (int64, error) {
	return 16 << (20 + rand.IntN(4)), nil
}

func newRepetition(t *testing.T, seed uint64, nodes int) *repetition {
	rng := rand.New(rand.NewPCG(seed, 4))
	r := &repetition{
		workloadDifferential: newDifferentialOf(t, seed, &workload{rng: rng}), clock: &setClock{}, service: newService(rng, repetitionStart),
		registry: prometheus.NewRegistry(), downsampledTo: math.MinInt64,
	}
	r.clock.millis.Store(repetitionStart)
	r.ownChunks, r.hasCache = true, true
	r.reference = r.openDB(storage.Options{})

	stores := make([]leaf.Store, nodes)
	for i := range stores {
		var opts storage.Options
		if i == 0 {
			opts.Registerer = r.registry
		}
		if (seed+uint64(i))%4 == 3 {
			opts.SummaryBytes = 20 << 10 // Only some of them fit.
		}
		r.dbs = append(r.dbs, r.openDB(opts))
		stores[i] = r.dbs[i]
		if (seed+uint64(i))%3 == 0 {
			stores[i] = unevenBatches{r.dbs[i]}
		}
	}

	r.opts = querier.Options{Features: []string{"promql-experimental-functions"}}
	if seed%5 == 4 {
		r.opts.Features = append(r.opts.Features, "promql-delayed-name-removal")
	}
	opts := r.opts
	opts.CacheBytes = 16 << 20
	if nodes == 1 {
		r.columns = []*querier.Engine{r.open(stores[0], opts)}
	} else {
		r.cluster = queriertest.NewCluster(t, stores, 2, opts)
		r.columns = r.cluster.Engines
	}
	return r
}

// repetitionKept is the retention. It has a tier only during downsample, so that all nodes downsample at the same step.
const repetitionKept = 400 * 24 * time.Hour

func (r *repetition) openDB(opts storage.Options) *storage.DB {
	opts.Clock, opts.Retention = r.clock, repetitionKept
	return runMemoryDB(r.t, opts)
}

// repeatedQuery is a rule or a graph.
type repeatedQuery struct {
	expr string
	// reach is how far back it reads, in milliseconds.
	reach   int64
	isGraph bool
	scope   string
}

func (r *repetition) run() {
	const rules, graphs, rounds = 14, 4, 14
	var queries []repeatedQuery
	for i := range rules + graphs {
		queries = append(queries, r.randomQuery(i >= rules))
	}

	r.advance(3*wholeDay + r.rng.Int64N(wholeDay))
	r.eachDB((*storage.DB).Seal)
	for range rounds {
		for range 1 + r.rng.IntN(3) {
			r.changeSomething()
		}
		for _, q := range queries {
			r.compareRepeated(q)
		}
	}
}

func (r *repetition) randomQuery(isGraph bool) repeatedQuery {
	windows := []int64{6 * hourMillis, 25 * hourMillis, 2 * wholeDay, 3*wholeDay + 7_001, 5 * wholeDay, 28 * wholeDay}
	if isGraph {
		windows = []int64{60_000, 300_000, hourMillis}
	}
	window, offset := windows[r.rng.IntN(len(windows))], r.pick("", "", "", " offset 5h")
	filter := r.pick("", "", "", `{g="a"}`, `{i=~"1|2|5"}`)
	over := func(function, modifier string, metrics ...string) string {
		return fmt.Sprintf("%s(%s%s[%dms]%s%s)", function, r.pick(metrics...), filter, window, modifier, offset)
	}
	counters := []string{"requests_total", "requests_total", "pod_requests_total", "restarts_total", "events_total", "latency"}
	all := append([]string{"ratio", "ratio", "ratio", "level"}, counters...)

	var expr string
	switch kind := r.rng.IntN(9); {
	case kind < 2 || isGraph && kind < 6:
		expr = over(r.pick("increase", "rate", "delta"), r.pick(" anchored", " smoothed"), counters[:5]...)
	case kind < 4:
		expr = fmt.Sprintf(r.pick("%s", "sum by (g) (%s)"), over(r.pick("increase", "rate"), "", counters...))
	case kind == 4:
		expr = over("sum_over_time", "", "ratio") + " / " + over("count_over_time", "", "ratio")
	case kind == 5:
		expr = over(r.pick("sum_over_time", "avg_over_time"), "", "ratio", "ratio", "level", "requests_total", "latency")
	case kind == 6:
		expr = over("absent_over_time", "", append(all, "nothing", "nothing")...)
	case kind == 7:
		join := r.pick("* on (g, i) group_left () topk by (g, i) (1, %s)", "and on (g, i) %s", "unless on (i) %s", "* on (g, i) group_left () %s")
		expr = over("increase", "", "requests_total") + " " + fmt.Sprintf(join, r.pick("pod_info", "last_over_time(pod_info[7h])"))
	default:
		functions := []string{"min_over_time", "max_over_time", "count_over_time", "first_over_time", "last_over_time", "changes", "resets", "delta"}
		expr = over(r.pick(functions...), "", all...)
	}
	return repeatedQuery{expr: expr, reach: window + 12*hourMillis, isGraph: isGraph, scope: r.pick("", "", "", `{g!="b"}`)}
}

// compareRepeated compares a query at the present time. Prometheus' engine cannot read windows, so queries of downsampled days are
// compared with our own engine, which gets no summaries.
func (r *repetition) compareRepeated(q repeatedQuery) {
	now, opts := r.clock.millis.Load(), r.opts
	var store leaf.Store = samplesOnly{r.reference}
	r.user = nil
	if q.scope != "" {
		r.user = userWith(r.t, q.scope)
		store = restricted{store, r.user.Scope.Matchers()}
	}
	opts.Plain = now-q.reach >= r.downsampledTo
	oracle, err := querier.New(store, opts)
	require.NoError(r.t, err)
	defer func() { require.NoError(r.t, oracle.Close()) }()
	r.plain, r.again = oracle, oracle

	if q.isGraph {
		const step = 2 * serviceInterval
		end := now / step * step
		window := querier.Window{Start: time.UnixMilli(end - 60*step), End: time.UnixMilli(end), Step: step * time.Millisecond}
		r.compareWith(r.rangeQuery(q.expr, window), true)
		return
	}
	ask := func(e *querier.Engine, opts querier.QueryOptions) (*querier.Result, error) {
		return e.Instant(r.context(e), q.expr, time.UnixMilli(now), opts)
	}
	r.compareWith(request{expr: q.expr, times: fmt.Sprint("at ", now), ask: ask}, !opts.Plain) // The statistics count windows.
}

// restricted is a store that has only the matching series.
type restricted struct {
	leaf.Store
	matchers []*labels.Matcher
}

func (s restricted) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	sel.Matchers = slices.Concat(sel.Matchers, s.matchers)
	return s.Store.Select(ctx, sel)
}

func (r *repetition) changeSomething() {
	switch n := r.rng.IntN(20); {
	case n < 4:
		r.advance(serviceInterval * (1 + r.rng.Int64N(3)))
	case n < 8:
		r.advance(r.rng.Int64N(wholeDay))
		r.eachDB((*storage.DB).Flush)
	case n < 11:
		r.writeLateSample()
	case n < 13:
		r.eachDB((*storage.DB).Flush)
	case n < 15:
		r.eachDB((*storage.DB).Seal)
	case n == 15:
		r.deleteSamples()
	case n == 16:
		r.downsample()
	case n == 17:
		r.expire()
	case r.cluster != nil:
		r.moveShard()
	}
}

func (r *repetition) eachDB(do func(*storage.DB, context.Context) error) {
	for _, db := range append([]*storage.DB{r.reference}, r.dbs...) {
		require.NoError(r.t, do(db, r.t.Context()))
	}
}

func (r *repetition) write(s workloadSeries) {
	appendSamples(r.t, r.reference, s.labels, s.samples)
	for node, db := range r.dbs {
		if r.cluster == nil || r.cluster.Holds(node, s.labels) {
			appendSamples(r.t, db, s.labels, s.samples)
		}
	}
}

func (r *repetition) advance(millis int64) {
	from := r.clock.millis.Load()
	to := from + millis/serviceInterval*serviceInterval
	r.clock.millis.Store(to)
	for _, s := range r.service.scrape(from, to) {
		r.write(s)
		r.known = append(r.known, s)
	}
}

// writeLateSample adds a float between the samples of a series, or at the time of one.
func (r *repetition) writeLateSample() {
	s := r.known[r.rng.IntN(len(r.known))]
	late := s.samples[r.rng.IntN(len(s.samples))]
	if late.FH != nil || s.labels.IsDelta() {
		return
	}
	late.T += r.rng.Int64N(2) * (1 + r.rng.Int64N(serviceInterval/4))
	late.V = []float64{0, 1e6, staleMarker}[r.rng.IntN(3)]
	r.write(workloadSeries{labels: s.labels, samples: []series.Sample{late}})
}

func (r *repetition) deleteSamples() {
	from := repetitionStart + r.rng.Int64N(r.clock.millis.Load()-repetitionStart)
	to := min(from+r.rng.Int64N(2*wholeDay), r.clock.millis.Load()-1)
	matchers := []*labels.Matcher{
		labels.MustNewMatcher(labels.MatchEqual, "i", fmt.Sprint(r.rng.IntN(4))),
		labels.MustNewMatcher(labels.MatchNotEqual, "__name__", "latency"),
	}
	r.eachDB(func(db *storage.DB, ctx context.Context) error { return db.Delete(ctx, from, to, matchers...) })
	if r.rng.IntN(3) == 0 {
		r.eachDB((*storage.DB).CleanTombstones)
	}
}

func (r *repetition) downsample() {
	r.eachDB(func(db *storage.DB, ctx context.Context) error {
		tiered := storage.Retention{Raw: repetitionRaw, Tiers: []storage.Tier{{Width: 5 * time.Minute, Retention: repetitionKept}}}
		return errors.Join(db.SetRetention(tiered), db.Downsample(ctx), db.SetRetention(storage.Retention{Raw: repetitionKept}))
	})
	r.downsampledTo = r.clock.millis.Load() - repetitionRaw.Milliseconds()
}

// expire keeps the series of one instance for two days.
func (r *repetition) expire() {
	rule, err := expiry.NewRule([]*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "i", "2")}, 2*expiry.Day)
	require.NoError(r.t, err)
	r.policies++
	policy := expiry.Policy{Origin: "test", Number: r.policies, Rules: expiry.Rules{rule}, Today: r.clock.millis.Load() / wholeDay * wholeDay}
	r.eachDB(func(db *storage.DB, ctx context.Context) error { return db.Expire(ctx, expiry.History{policy}) })
}

// moveShard moves a replica of a shard that has series to the node without one.
func (r *repetition) moveShard() {
	ctx, example := r.t.Context(), r.known[r.rng.IntN(len(r.known))].labels
	from, to := r.rng.IntN(len(r.dbs)), 0
	for r.cluster.Holds(to, example) {
		to++
	}
	if from == to {
		return
	}
	shard, shards := example.Fingerprint().Shard(r.cluster.ShardBits()), &series.ShardSet{Bits: r.cluster.ShardBits()}
	shards.Add(shard)

	set, err := r.dbs[from].Select(ctx, series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64, Shards: shards, Bulk: true})
	require.NoError(r.t, err)
	_, err = r.dbs[to].Import(ctx, set)
	require.NoError(r.t, err)
	r.cluster.Move(shard, from, to)

	// The next sample begins a chunk on the receiver, and the first histogram of a chunk has no hint about counter resets. So it
	// must begin one in the reference too.
	r.eachDB((*storage.DB).Flush)
	holdings, err := r.dbs[from].Holdings(ctx)
	require.NoError(r.t, err)
	require.NoError(r.t, r.dbs[from].DropShards(ctx, shards, holdings.Before))
}

func (r *repetition) addSummaryMetrics(totals map[string]float64) {
	families, err := r.registry.Gather()
	require.NoError(r.t, err)
	for _, f := range families {
		if name, ok := strings.CutPrefix(f.GetName(), "barograph_summaries_"); ok && strings.HasSuffix(name, "_total") {
			totals[strings.TrimSuffix(name, "_total")] += f.GetMetric()[0].GetCounter().GetValue()
		}
	}
}
