package querier_test

import (
	"context"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/internal/slicing"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	churnDays, churnPods = 60, 10
	churnDay             = 24 * 3_600_000
	churnSeriesBytes     = 4 << 10

	churnJoin = "sum by (node) (memory * on (pod) group_left (node) pod_info)"
	// churnLimit is half of the memory that one selector needs for the whole range.
	churnLimit = churnDays * churnPods * churnSeriesBytes / 2
)

var churnWindow = querier.Window{Start: time.UnixMilli(0), End: time.UnixMilli(churnDays*churnDay - 1), Step: 6 * time.Hour}

// churnStore has pods that are replaced daily, and as many long-lived nodes. Each selected series takes churnSeriesBytes.
type churnStore struct{ fixedStore }

func newChurnStore(t *testing.T) *churnStore {
	s := &churnStore{}
	add := func(firstDay, days int64, value int, pairs ...string) {
		var samples []series.Sample
		for at := firstDay * churnDay; at < (firstDay+days)*churnDay; at += churnWindow.Step.Milliseconds() {
			samples = append(samples, series.Sample{T: at, V: float64(value)})
		}
		chunks, _ := chunksOf(t, samples, math.MinInt64)
		ls := series.FromStrings(pairs...)
		s.series = append(s.series, chunk.Series{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: chunks})
	}
	for i := range churnPods {
		node := fmt.Sprint(i)
		add(0, churnDays, 1, "__name__", "node_info", "node", node)
		for day := range int64(churnDays) {
			pod := fmt.Sprint(day, "-", i)
			add(day, 1, int(day)+i, "__name__", "memory", "pod", pod)
			add(day, 1, 1, "__name__", "pod_info", "pod", pod, "node", node)
		}
	}
	add(0, churnDays, 2, "__name__", "falling_bucket", "le", "1")
	add(0, churnDays, 1, "__name__", "falling_bucket", "le", "+Inf")
	sortSeries(s.series)
	return s
}

func (s *churnStore) EstimateBytes(ctx context.Context, sel series.Selector) (bytes int64, _ error) {
	set, err := s.fixedStore.Select(ctx, sel)
	for err == nil && set.Next() {
		bytes += churnSeriesBytes
	}
	return bytes, err
}

func (s *churnStore) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	bytes, _ := s.EstimateBytes(ctx, sel) // The selection returns the same error.
	if err := sel.Take(bytes); err != nil {
		return nil, err
	}
	return s.fixedStore.Select(ctx, sel)
}

// underestimated is a store whose samples all seem to be in the head.
type underestimated struct{ *churnStore }

func (underestimated) EstimateBytes(context.Context, series.Selector) (int64, error) { return 0, nil }

func openChurnEngine(t *testing.T, store leaf.Store, opts querier.Options) *querier.Engine {
	e, err := querier.New(store, opts)
	require.NoError(t, err)
	t.Cleanup(func() {
		require.Zero(t, e.HeldBytes())
		require.NoError(t, e.Close())
	})
	return e
}

func churnGraph(ctx context.Context, t *testing.T, e *querier.Engine, expr string, opts querier.QueryOptions) *querier.Result {
	t.Helper()
	res, err := e.Range(ctx, expr, churnWindow, opts)
	require.NoError(t, err, expr)
	t.Cleanup(res.Close)
	return res
}

func TestJoinInSlices(t *testing.T) {
	store, small := newChurnStore(t), querier.Options{MaxQueryBytes: churnLimit}
	oracle := openChurnEngine(t, store, querier.Options{Plain: true})
	want := churnGraph(t.Context(), t, oracle, churnJoin, querier.QueryOptions{})
	require.Zero(t, oracle.SliceCount("computed"), "a small query runs whole")

	_, err := openChurnEngine(t, store, small).Range(leaf.ForRule(t.Context()), churnJoin, churnWindow, querier.QueryOptions{})
	require.ErrorContains(t, err, "max_query_bytes", "a rule runs whole")

	// withShards returns a node that has some of 16 shards.
	withShards := func(n int) *querier.Engine {
		p := &placement.Placement{Epoch: 1, Bits: 4, Factor: 1, Nodes: []placement.Node{queriertest.NewNode(0), queriertest.NewNode(1)}}
		for shard := range 16 {
			holder := p.Nodes[1]
			if shard < n {
				holder = p.Nodes[0]
			}
			p.Shards = append(p.Shards, []placement.Replica{{Node: holder.ID}})
		}
		own := &churnStore{}
		c := queriertest.NewPlacedCluster(t, p, []leaf.Store{own, store}, small)
		for _, s := range store.series {
			if c.Holds(0, s.Labels) {
				own.series = append(own.series, s)
			}
		}
		return c.Engines[0]
	}

	for name, tc := range map[string]struct {
		engine *querier.Engine
		halves bool
	}{
		"standalone":       {engine: openChurnEngine(t, store, small)},
		"with the cache":   {engine: openChurnEngine(t, store, querier.Options{MaxQueryBytes: churnLimit, CacheBytes: 1 << 20})},
		"with few shards":  {engine: withShards(1)},
		"without shards":   {engine: withShards(0)},
		"estimate too low": {engine: openChurnEngine(t, underestimated{store}, small), halves: true},
	} {
		got := churnGraph(t.Context(), t, tc.engine, churnJoin, querier.QueryOptions{})
		require.Empty(t, difference(want.Value, got.Value), name)
		require.Greater(t, tc.engine.SliceCount("computed"), 2, name)
		require.Equal(t, tc.halves, tc.engine.SliceCount("halved") > 0, name)
	}
}

func TestLimitsOfSlices(t *testing.T) {
	const (
		both      = "sum(memory) + sum(node_info)"
		allSeries = (churnDays + 1) * churnPods
		allPoints = 4 * churnDays * churnPods
	)
	longLabels := fmt.Sprintf(`label_replace(memory, "long", %q, "", "")`, strings.Repeat("x", churnSeriesBytes))
	store := newChurnStore(t)
	for name, tc := range map[string]struct {
		opts          querier.Options
		defaultSeries int
		expr, exceeds string
	}{
		"default series":         {defaultSeries: 3 * churnPods, expr: both},
		"default series, a day":  {defaultSeries: churnPods, expr: both, exceeds: "max_series"},
		"series, each once":      {opts: querier.Options{MaxSeries: allSeries}, expr: both},
		"series, one too many":   {opts: querier.Options{MaxSeries: allSeries - 1}, expr: both, exceeds: "max_series"},
		"samples":                {opts: querier.Options{MaxSamples: allPoints}, expr: "memory"},
		"samples, one too many":  {opts: querier.Options{MaxSamples: allPoints - 1}, expr: "memory", exceeds: "max_samples"},
		"samples, with overlap":  {opts: querier.Options{MaxSamples: allPoints, MaxSeries: allSeries}, expr: "memory"},
		"a long range with @":    {expr: churnJoin + " * on (node) max_over_time(node_info[30d] @ 2592000)"},
		"bytes of the result":    {expr: longLabels, exceeds: "max_query_bytes"},
		"steps of the subquery":  {opts: querier.Options{MaxSubquerySteps: 1000}, expr: "max_over_time(memory[6h:1h])", exceeds: "max_subquery_steps"},
		"whole is preferred":     {expr: "topk(1 + time() % 2, " + churnJoin + ")"},
		"annotation with counts": {expr: churnJoin + " or histogram_quantile(0.5, falling_bucket)"},
	} {
		tc.opts.MaxQueryBytes = churnLimit
		for _, e := range []*querier.Engine{
			openChurnEngine(t, store, tc.opts), queriertest.NewCluster(t, []leaf.Store{store, store}, 1, tc.opts).Engines[0],
		} {
			if tc.defaultSeries > 0 {
				e.SetDefaultMaxSeries(tc.defaultSeries)
			}
			res, err := e.Range(t.Context(), tc.expr, churnWindow, querier.QueryOptions{})
			if tc.exceeds != "" {
				require.ErrorContains(t, err, tc.exceeds, name)
				continue
			}
			require.NoError(t, err, name)
			require.Positive(t, e.SliceCount("computed"), name)
			res.Close()
		}
	}
}

func TestResultOfSlicesMayFillTheLimit(t *testing.T) {
	const points, pointBytes = churnDays * 24 * 6 * churnPods, 16
	w := churnWindow
	w.Step = 10 * time.Minute
	e := openChurnEngine(t, newChurnStore(t), querier.Options{MaxQueryBytes: points * pointBytes * 5 / 4})

	res, err := e.Range(t.Context(), "sum by (node) (last_over_time(pod_info[6h]))", w, querier.QueryOptions{})
	require.NoError(t, err)
	defer res.Close()
	require.Equal(t, points, res.Value.(promql.Matrix).TotalSamples())
	require.Positive(t, e.SliceCount("computed"))
}

func TestSeriesBetweenSlicesCount(t *testing.T) {
	const days, matched = 56, 57 * churnPods
	w := querier.Window{Start: time.UnixMilli(0), End: time.UnixMilli(days * churnDay), Step: 8 * 24 * time.Hour}
	store := newChurnStore(t)

	e := openChurnEngine(t, store, querier.Options{MaxQueryBytes: churnLimit, MaxSeries: matched})
	res, err := e.Range(t.Context(), "sum(memory)", w, querier.QueryOptions{})
	require.NoError(t, err)
	res.Close()
	require.Positive(t, e.SliceCount("computed"))

	e = openChurnEngine(t, store, querier.Options{MaxQueryBytes: churnLimit, MaxSeries: matched - 1})
	_, err = e.Range(t.Context(), "sum(memory)", w, querier.QueryOptions{})
	require.ErrorContains(t, err, "max_series")
}

// deadlineStore records the deadlines of its selections.
type deadlineStore struct {
	*churnStore
	deadlines map[time.Time]int
	mu        *sync.Mutex
}

func (s deadlineStore) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	deadline, _ := ctx.Deadline()
	s.mu.Lock()
	s.deadlines[deadline]++
	s.mu.Unlock()
	return s.churnStore.Select(ctx, sel)
}

func TestSlicesShareTheTimeoutAndStatistics(t *testing.T) {
	store, opts := newChurnStore(t), querier.Options{Features: []string{"promql-per-step-stats"}}
	const expr = "max_over_time((" + churnJoin + ")[1h:1h])" // Its slices overlap.
	perStep := querier.QueryOptions{PerStepStats: true}
	want := churnGraph(t.Context(), t, openChurnEngine(t, store, opts), expr, perStep).Stats.Samples

	recorder := deadlineStore{store, map[time.Time]int{}, new(sync.Mutex)}
	opts.MaxQueryBytes = churnLimit
	got := churnGraph(t.Context(), t, openChurnEngine(t, recorder, opts), expr, perStep).Stats.Samples
	require.Len(t, recorder.deadlines, 1)
	require.Len(t, got.TotalSamplesPerStep, 4*churnDays)

	got.PeakSamples, got.TotalSeries = want.PeakSamples, want.TotalSeries // These depend on the slices.
	require.Equal(t, want, got)
}

// The last slices have the info only from the left operand, but promql keeps that of the right one.
func TestPositionOfAnnotationsInSlices(t *testing.T) {
	const expr = "sum(rate(memory[1d])) or sum(rate(memory[1d] offset -30d))"
	e := openChurnEngine(t, newChurnStore(t), querier.Options{})
	want := notes(churnGraph(t.Context(), t, e, expr, querier.QueryOptions{}), expr)
	require.Len(t, want, 1)

	e.SetSliceSizes(slicing.SizesWithin(churnLimit))
	require.Equal(t, want, notes(churnGraph(t.Context(), t, e, expr, querier.QueryOptions{}), expr))
	require.Positive(t, e.SliceCount("computed"))
}

func TestCoverageOfSlices(t *testing.T) {
	store := newChurnStore(t)
	c := queriertest.NewCluster(t, []leaf.Store{store, store}, 1, querier.Options{})
	c.Bury(1)
	e, partial := c.Engines[0], querier.QueryOptions{Policy: coverage.PartialQuery}
	want := churnGraph(t.Context(), t, e, churnJoin, partial)
	require.Len(t, want.Coverage.Missing, 1)
	require.Zero(t, e.SliceCount("computed"))

	e.SetSliceSizes(slicing.SizesWithin(churnLimit))
	require.Equal(t, want.Coverage, churnGraph(t.Context(), t, e, churnJoin, partial).Coverage)
	require.Positive(t, e.SliceCount("computed"))
}

func TestExplainSlicesWithinAScope(t *testing.T) {
	e := openChurnEngine(t, newChurnStore(t), querier.Options{MaxQueryBytes: churnLimit})
	all := churnGraph(t.Context(), t, e, "sum(memory)", querier.QueryOptions{Explain: true}).Explanation
	require.Len(t, all.Slices, e.SliceCount("computed"))
	require.EqualValues(t, churnDays*churnPods, all.Nodes[0].Series)
	require.EqualValues(t, churnWindow.End.UnixMilli(), all.End)
	require.Contains(t, all.String(), fmt.Sprintf("in %d slices", len(all.Slices)))

	plan := churnGraph(t.Context(), t, e, "sum(memory)", querier.QueryOptions{Plan: true}).Plan
	require.Len(t, plan.Slices, len(all.Slices))

	// Only the series of a scope are read, and only they decide the slices.
	own := churnGraph(scope.WithUser(t.Context(), userWith(t, `{pod=~".*-1"}`)), t, e, "sum(memory)", querier.QueryOptions{Explain: true}).Explanation
	require.NotEmpty(t, own.Slices)
	require.Less(t, len(own.Slices), len(all.Slices))
	require.EqualValues(t, churnDays, own.Nodes[0].Series)
}
