package querier_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// userWith returns a user whose scope is a selector.
func userWith(t testing.TB, selector string) *scope.User {
	ms, err := querier.NewParser(nil).ParseMetricSelector(selector)
	require.NoError(t, err)
	return &scope.User{Name: "user", Scope: scope.New(labels.EmptyLabels(), ms)}
}

func within(t testing.TB, selector string) context.Context {
	return scope.WithUser(t.Context(), userWith(t, selector))
}

func openEngine(t testing.TB, store *fixedStore, opts querier.Options) *querier.Engine {
	e, err := querier.New(store, opts)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, e.Close()) })
	return e
}

// TestScopedDifferential compares random queries of a user with a scope over all series with the same queries without a
// scope over only that user's series. Other users have filled the cache with the same queries.
func TestScopedDifferential(t *testing.T) {
	testenv.Slow(t)
	scopes := []string{`{g="a"}`, `{g=~"b|c"}`, `{g!="a", i!~"1.*"}`, `{__name__=~"gauge|req_total|many|native", g!="b"}`}
	pushed, hits := 0, 0.0
	for _, setup := range []string{"promql", "columns", "cluster"} {
		for seed := range dataSets(t, 0, func() {}) {
			t.Run(fmt.Sprint(setup, "/", seed), func(t *testing.T) {
				d := newDifferential(t, seed, false)
				user, other := userWith(t, scopes[seed%uint64(len(scopes))]), userWith(t, `{i=~".*[13579]"}`)
				own, opts := &fixedStore{}, d.opts
				for _, s := range d.store.series {
					if user.Scope.Contains(func(name string) string { return string(s.Labels.Get(name)) }) {
						own.series = append(own.series, s)
					}
				}
				opts.Plain = true
				d.plain = openEngine(t, own, opts)
				d.again = d.plain
				d.metrics = prometheus.NewRegistry()
				opts.Plain, opts.CacheBytes, opts.Registerer = setup == "promql", 64<<20, d.metrics
				d.hasCache = true
				if setup == "cluster" {
					d.columns = d.openCluster(opts)[:1]
				} else {
					d.columns = []*querier.Engine{openEngine(t, d.store, opts)}
				}
				for range 40 {
					q := d.request()
					for _, d.user = range []*scope.User{nil, other} {
						if r, err := q.ask(d.columns[0], querier.QueryOptions{}); err == nil {
							r.Close()
						}
					}
					d.user = user
					d.compareWith(q, false)
					d.compareWith(q, true)
				}
				pushed += d.counted("barograph_querier_pushed_parts_total", "computed")
				hits += float64(d.counted("barograph_result_cache_requests_total", "hit"))
			})
		}
	}
	t.Logf("%d parts pushed down, %.0f results from the cache", pushed, hits)
	require.Positive(t, pushed)
	require.Greater(t, hits, 100.0)
}

// teams returns an engine with series of the teams, which have equal names and targets.
func teams(t *testing.T, names ...string) *querier.Engine {
	m := &queriertest.Mem{}
	var metadata []frame.Metadata
	for _, team := range names {
		for i, ls := range [][]string{
			{"__name__", "up"},
			{"__name__", "target_info", "of_" + team, "x"},
			{"__name__", team + "_seconds_bucket", "le", "1"},
			{"__name__", team + "_requests_total"},
		} {
			l := series.FromStrings(append(ls, "job", "web", "instance", "one", "team", team)...)
			require.NoError(t, m.Write(t.Context(), []queriertest.Sample{{Labels: l, T: 5000 + int64(team[0]), V: float64(i + 1)}}))
			m.AddExemplars(frame.ExemplarSeries{Labels: l, Exemplars: []frame.Exemplar{{T: 5000, Labels: series.FromStrings("trace", team)}}})
		}
		metadata = append(metadata, frame.Metadata{Metric: team + "_seconds", Type: "histogram"}, frame.Metadata{Metric: team + "_requests", Type: "counter"})
	}
	if len(names) > 1 { // A gauge has no series with a suffix.
		metadata = append(metadata, frame.Metadata{Metric: "a_requests", Type: "gauge"})
	}
	m.SetMetadata(append(metadata, frame.Metadata{Metric: "up", Type: "gauge"}))
	e, err := querier.New(m, querier.Options{Features: []string{"promql-experimental-functions"}})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, e.Close()) })
	return e
}

// TestScopedEntryPoints compares each way to read with an engine that has only the user's series.
func TestScopedEntryPoints(t *testing.T) {
	mixed, own := teams(t, "a", "b"), teams(t, "a")
	up := []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "__name__", "up")}
	at := time.Unix(10, 0)
	exec := func(ctx context.Context, q promql.Query, err error) (any, error) {
		require.NoError(t, err)
		defer q.Close()
		res := q.Exec(ctx)
		return res.String(), res.Err
	}
	open := func(e *querier.Engine) promstorage.Querier {
		q, err := e.Queryable().Querier(0, 10_000)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, q.Close()) })
		return q
	}
	reads := map[string]func(context.Context, *querier.Engine) (any, error){
		"prepared with the scope": func(ctx context.Context, e *querier.Engine) (any, error) {
			q, err := e.NewInstantQuery(ctx, e.Queryable(), nil, "count(up or up) + count(up)", at)
			return exec(t.Context(), q, err)
		},
		"executed with the scope": func(ctx context.Context, e *querier.Engine) (any, error) {
			q, err := e.NewInstantQuery(t.Context(), e.Queryable(), nil, "count(up or up) + count(up)", at)
			return exec(ctx, q, err)
		},
		"another Queryable": func(ctx context.Context, e *querier.Engine) (any, error) {
			q, err := e.NewInstantQuery(ctx, &promstorage.MockQueryable{MockQuerier: &promstorage.MockQuerier{
				SelectMockFunction: func(sorted bool, h *promstorage.SelectHints, ms ...*labels.Matcher) promstorage.SeriesSet {
					return open(e).Select(t.Context(), sorted, h, ms...)
				},
			}}, nil, "count(up)", at)
			return exec(ctx, q, err)
		},
		"label names": func(ctx context.Context, e *querier.Engine) (any, error) {
			names, _, err := open(e).LabelNames(ctx, nil)
			return names, err
		},
		"label values": func(ctx context.Context, e *querier.Engine) (any, error) {
			values, _, err := open(e).LabelValues(ctx, "team", nil)
			return values, err
		},
		"chunks": func(ctx context.Context, e *querier.Engine) (any, error) {
			selection, err := e.Select(ctx, querier.SelectRequest{Maxt: 10_000, Selectors: [][]*labels.Matcher{nil}, Sorted: true})
			if err != nil {
				return nil, err
			}
			defer selection.Close()
			var found []string
			for _, s := range selection.Series {
				found = append(found, s.Labels.String())
			}
			return found, nil
		},
		"newest": func(ctx context.Context, e *querier.Engine) (any, error) {
			newest, _, err := e.Newest(ctx, 0, 10_000, up)
			return newest, err
		},
		"exemplars": func(ctx context.Context, e *querier.Engine) (any, error) { return e.Exemplars(ctx, 0, 10_000, up) },
		"metadata":  func(ctx context.Context, e *querier.Engine) (any, error) { return e.Metadata(ctx) },
		"cardinality": func(ctx context.Context, e *querier.Engine) (any, error) {
			c, err := e.Cardinality(ctx, querier.Counted{Ranking: 10, Mint: 1, Maxt: 10_000})
			require.NoError(t, err)
			return c.Series, nil
		},
	}
	for _, expr := range []string{
		"info(up)", `info(up, {of_b=~".*"})`, `absent(up{team="b"})`, `absent(b_requests_total)`, `absent_over_time(b_requests_total{job="web"}[1m])`,
		`up{team=~"a|b"}`, `up{team!="a"}`, `count({__name__=~".+"})`, "up[1m]",
	} {
		reads[expr] = func(ctx context.Context, e *querier.Engine) (any, error) {
			r, err := e.Instant(ctx, expr, at, querier.QueryOptions{})
			if err != nil {
				return err.Error(), nil
			}
			defer r.Close()
			return r.Value.String(), nil
		}
	}
	for name, read := range reads {
		want, err := read(t.Context(), own)
		require.NoError(t, err, name)
		got, err := read(within(t, `{team="a"}`), mixed)
		require.NoError(t, err, name)
		require.Equal(t, want, got, name)
		all, _ := read(t.Context(), mixed)
		require.NotEqual(t, want, all, "%s does not depend on the scope", name)
	}
	for _, expr := range []string{`{}`, `{job=~".*"}`} {
		_, err := mixed.Instant(within(t, `{team="a"}`), expr, at, querier.QueryOptions{})
		require.ErrorContains(t, err, "at least one non-empty matcher")
	}
	_, _, err := mixed.Shards().Read(within(t, `{team="a"}`), nil, 0, 10_000)
	require.ErrorContains(t, err, "a user with a scope may not")
}

// TestScopeInDelegatedMerges has a replica read and merge the series of another one.
func TestScopeInDelegatedMerges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newSharded(t, triples(6, true), querier.Options{})
		c.crash()
		samples, err := c.samples(within(t, `{job="1"}`), 0)
		require.NoError(t, err)
		require.Equal(t, 42.0/3, samples)
		require.EqualValues(t, 1, c.delegated("merged"))
	})
}

func TestScopedUsersSeeNoNodes(t *testing.T) {
	var reported []error
	c := threeNodes(t, 1, querier.Options{OnQuery: func(_ context.Context, f querier.Finished) { reported = append(reported, f.Err) }})
	e, ctx := c.Engines[0], within(t, `{i=~"1."}`)
	r, err := e.Instant(ctx, "sum(up)", time.Unix(10, 0), querier.QueryOptions{Explain: true})
	require.NoError(t, err)
	require.Equal(t, "this node", r.Explanation.Node)
	require.Len(t, r.Explanation.Nodes, 1)
	require.EqualValues(t, 10, r.Explanation.Nodes[0].Series)
	require.NotContains(t, r.Explanation.String(), "shards")
	r.Close()
	r, err = e.Instant(ctx, "sum(up)", time.Unix(10, 0), querier.QueryOptions{Plan: true})
	require.NoError(t, err)
	require.Equal(t, "this node", r.Plan.Node)
	require.NotContains(t, r.Plan.String(), "shards")
	r.Close()

	c.Kill(1)
	for _, expr := range []string{"sum(up)", "count(up or up)"} {
		_, err = count(ctx, t, e, expr)
		require.EqualError(t, err, "some of the nodes that have the series are unavailable")
		require.Equal(t, querier.Unavailable, querier.KindOf(err))
		require.ErrorContains(t, reported[len(reported)-1], "node b", "the query log has the details")
	}
	partial := coverage.Begin(ctx, coverage.PartialQuery)
	_, err = count(partial, t, e, "sum(up)")
	require.NoError(t, err)
	require.Equal(t, "[the answer is not complete: some of the nodes that have the series are unavailable]", fmt.Sprint(coverage.Of(partial).Annotations()))
	require.Len(t, reported, 4)

	strict, asked := threeNodes(t, 1, querier.Options{MaxSeries: 1}), threeNodes(t, 1, querier.Options{})
	asked.Ask(strict)
	_, err = count(ctx, t, asked.Engines[0], "sum(up)")
	require.EqualError(t, err, "a node could not evaluate its part of the request (err-barograph-query-max-series)")
}

func TestOnQuery(t *testing.T) {
	var all []querier.Finished
	d := newDashboard(t, querier.Options{OnQuery: func(_ context.Context, f querier.Finished) { all = append(all, f) }})
	d.scrape(2, time.Minute)
	for range 3 {
		d.ask("sum(m_total)", querier.QueryOptions{})
	}
	require.Positive(t, d.requests("hit"))
	_, err := d.engine.Instant(querier.AskedBy(t.Context(), querier.Asker{Rule: true}), "sum(", time.Unix(1, 0), querier.QueryOptions{})
	require.Len(t, all, 4)
	require.False(t, slices.ContainsFunc(all[:3], func(f querier.Finished) bool {
		return f.Query != "sum(m_total)" || f.Step != time.Minute || f.End.Sub(f.Start) != time.Hour || f.Stats == nil
	}))
	require.Equal(t, err, all[3].Err)
	require.True(t, all[3].Rule)
}
