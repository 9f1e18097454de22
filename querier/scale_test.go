package querier_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/promql"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// triples returns a placement of disjoint replica sets: nodes 0 to 2, 3 to 5, and so on. Node i is in zone i%3.
func triples(nodes int, upgraded bool) *placement.Placement {
	p := &placement.Placement{Epoch: 1, Bits: 5, Factor: 3, Forwarding: upgraded}
	for i := range nodes {
		n := queriertest.NewNode(i)
		n.Zone = fmt.Sprint("zone", i%3)
		p.Nodes = append(p.Nodes, n)
	}
	for s := range 1 << p.Bits {
		set := p.Nodes[s*(nodes/3)>>p.Bits*3:]
		p.Shards = append(p.Shards, []placement.Replica{{Node: set[0].ID}, {Node: set[1].ID}, {Node: set[2].ID}})
	}
	return p
}

// trackedMem is a store that reports its changes.
type trackedMem struct {
	queriertest.Mem
	written []series.Span // Tests don't write while queries run.
}

func (m *trackedMem) Changes(_ context.Context, since changes.Stamp) (changes.Stamp, []series.Span, error) {
	now := changes.Stamp{Life: 1, Count: uint64(len(m.written))}
	if since.Life != now.Life {
		return now, []series.Span{series.Always()}, nil
	}
	return now, m.written[since.Count:], nil
}

// sharded is a cluster of triples with 300 series m.
type sharded struct {
	*queriertest.Cluster
	t       *testing.T
	stores  []*trackedMem
	metrics *prometheus.Registry // of node 0
}

const shardedSeries = 300

// newSharded returns a cluster with a sample every 15 s, from 15 s to 10 min.
func newSharded(t *testing.T, p *placement.Placement, opts querier.Options) *sharded {
	c := &sharded{t: t, metrics: prometheus.NewRegistry()}
	var stores []leaf.Store
	for range p.Nodes {
		m := &trackedMem{}
		c.stores, stores = append(c.stores, m), append(stores, m)
	}
	opts.Registerer, opts.CacheBytes = c.metrics, 1<<20
	c.Cluster = queriertest.NewPlacedCluster(t, p, stores, opts)
	c.scrape(15_000, 600_000)
	return c
}

// scrape writes samples of all series to their replicas, except to some nodes.
func (c *sharded) scrape(mint, maxt int64, except ...int) {
	for n, store := range c.stores {
		if slices.Contains(except, n) {
			continue
		}
		for i := range shardedSeries {
			ls := series.FromStrings("__name__", "m", "i", fmt.Sprint(i), "job", fmt.Sprint(i%3))
			for at := mint; at <= maxt && c.Holds(n, ls); at += 15_000 {
				sample := queriertest.Sample{Labels: ls, T: at, V: float64(at/1000) * float64(i)}
				require.NoError(c.t, store.Write(context.Background(), []queriertest.Sample{sample}))
			}
		}
		store.written = append(store.written, series.Span{Mint: mint, Maxt: maxt})
	}
}

// crash kills node 4. Each of the other two replicas of its shards lacks a sample of each series that only it and the
// other one had, so that there are 42 samples of each series.
func (c *sharded) crash() {
	c.scrape(590_000, 590_000, 3)
	c.scrape(595_000, 595_000, 5)
	c.Crash(4, func(peer int) int64 { return 240_000 + 100*int64(peer) })
}

// traffic returns the calls between all nodes, and the bytes that one node receives, while a function runs.
func (c *sharded) traffic(node int, do func()) (calls, bytes int64) {
	add := func(sign int64) {
		for i := range c.stores {
			calls += sign * c.Traffic(i).Calls.Load()
		}
		bytes += sign * c.Traffic(node).Bytes.Load()
	}
	add(-1)
	do()
	c.Wait()
	add(1)
	return calls, bytes
}

const countSamples = "sum(count_over_time(m[1h]))"

// samples returns the mean number of samples of a series.
func (c *sharded) samples(ctx context.Context, node int) (float64, error) {
	r, err := c.Engines[node].Instant(ctx, countSamples, time.Unix(600, 0), querier.QueryOptions{})
	if err != nil {
		return 0, err
	}
	defer r.Close()
	return r.Value.(promql.Vector)[0].F / shardedSeries, nil
}

func (c *sharded) requireSamples(want float64) {
	c.t.Helper()
	got, err := c.samples(context.Background(), 0)
	require.NoError(c.t, err)
	require.Equal(c.t, want, got)
}

// panel runs a range query up to a second on node 0. It returns the total number of samples at the last step, and the
// calls between all nodes.
func (c *sharded) panel(end int64) (samples float64, calls int64) {
	calls, _ = c.traffic(0, func() {
		w := querier.Window{Start: time.Unix(60, 0), End: time.Unix(end, 0), Step: time.Minute}
		r, err := c.Engines[0].Range(context.Background(), countSamples, w, querier.QueryOptions{})
		require.NoError(c.t, err)
		defer r.Close()
		points := r.Value.(promql.Matrix)[0].Floats
		samples = points[len(points)-1].F
	})
	return samples, calls
}

func (c *sharded) delegated(result string) float64 {
	return counter(c.t, c.metrics, "barograph_fanout_delegated_parts_total", result)
}

func (c *sharded) cached(result string) float64 {
	return counter(c.t, c.metrics, "barograph_result_cache_requests_total", result)
}

// TestTrafficOf24Nodes counts the calls of a query, and the bytes that the asking node receives, before and after a crash.
func TestTrafficOf24Nodes(t *testing.T) {
	testenv.NoRace(t)
	const nodes, expr = 24, "sum by (job) (rate(m[5m]))"
	queries := map[string]func(*querier.Engine) (*querier.Result, error){
		"instant": func(e *querier.Engine) (*querier.Result, error) {
			return e.Instant(context.Background(), expr, time.Unix(600, 0), querier.QueryOptions{})
		},
		"range across the start of the gaps": func(e *querier.Engine) (*querier.Result, error) {
			w := querier.Window{Start: time.Unix(60, 0), End: time.Unix(600, 0), Step: time.Minute}
			return e.Range(context.Background(), expr, w, querier.QueryOptions{})
		},
	}
	for name, query := range queries {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := newSharded(t, triples(nodes, true), querier.Options{})
				measure := func(node int) (calls, bytes int64) {
					return c.traffic(node, func() {
						r, err := query(c.Engines[node])
						require.NoError(t, err)
						r.Close()
					})
				}
				var healthy [nodes]int64
				for node := range nodes {
					var calls int64
					calls, healthy[node] = measure(node)
					require.EqualValues(t, nodes/3-1, calls)
				}
				c.crash()
				worst, mostCalls := 0.0, int64(0)
				for node := range nodes {
					if node != 4 {
						calls, bytes := measure(node)
						worst, mostCalls = max(worst, float64(bytes)/float64(healthy[node])), max(mostCalls, calls)
					}
				}
				t.Logf("after the crash: at most %d calls, and %.2f times the bytes", mostCalls, worst)
				require.LessOrEqual(t, worst, 1.5)
				require.LessOrEqual(t, mostCalls, int64(nodes/3+1))
			})
		})
	}
}

func TestGoldenDelegatedExplanation(t *testing.T) {
	var text string
	bubble.Test(t, func(t *testing.T) {
		c := newSharded(t, triples(6, true), querier.Options{})
		c.crash()
		r, err := c.Engines[0].Instant(context.Background(), countSamples, time.Unix(600, 0), querier.QueryOptions{Explain: true})
		require.NoError(t, err)
		defer r.Close()
		text = r.Explanation.String()
	})
	golden.Equal(t, "testdata/explain/delegated.txt", text)
}

func TestDelegatedMerge(t *testing.T) {
	run := func(name string, upgraded bool, opts querier.Options, test func(*testing.T, *sharded)) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { test(t, newSharded(t, triples(6, upgraded), opts)) })
		})
	}
	run("two replicas", true, querier.Options{}, func(t *testing.T, c *sharded) {
		c.crash()
		c.requireSamples(42)
		require.EqualValues(t, 1, c.delegated("merged"))
	})
	run("for another region", true, querier.Options{}, func(t *testing.T, c *sharded) {
		c.crash()
		one := &placement.Placement{Epoch: 1, Factor: 1, Nodes: []placement.Node{queriertest.NewNode(0)}}
		one.Shards = [][]placement.Replica{{{Node: one.Nodes[0].ID}}}
		view := plan.NewView(plan.Cluster{Placement: one, Alive: func(placement.NodeID) bool { return true }})
		over := c.Engines[1].Over(querier.Cluster{
			View: func() plan.View { return view }, Reach: func(plan.Node) (leaf.Node, error) { return c.Engines[0].Whole(), nil },
		})
		r, err := over.Instant(context.Background(), countSamples, time.Unix(600, 0), querier.QueryOptions{})
		require.NoError(t, err)
		defer r.Close()
		require.EqualValues(t, 42*shardedSeries, r.Value.(promql.Vector)[0].F)
		require.EqualValues(t, 1, c.delegated("merged"))
	})
	run("not upgraded", false, querier.Options{}, func(t *testing.T, c *sharded) {
		c.crash()
		c.requireSamples(42)
		require.Zero(t, c.delegated("merged")+c.delegated("failed"))
	})
	run("only the asking node knows of the gaps", true, querier.Options{}, func(t *testing.T, c *sharded) {
		c.scrape(590_000, 590_000, 3)
		c.scrape(595_000, 595_000, 5)
		c.Bury(4)
		c.AddPrivateGap(0, 3, 590_000, math.MaxInt64)
		c.AddPrivateGap(0, 5, 590_000, math.MaxInt64)
		c.requireSamples(42)
		require.EqualValues(t, 1, c.delegated("merged"))
	})
	run("a replica knows of another gap", true, querier.Options{}, func(t *testing.T, c *sharded) {
		c.scrape(20_000, 20_000, 3)
		c.AddPrivateGap(3, 3, 20_000, 20_000)
		c.crash()
		c.requireSamples(43)
		require.EqualValues(t, 1, c.delegated("failed"))
	})
	run("the response is cut off", true, querier.Options{}, func(t *testing.T, c *sharded) {
		c.crash()
		var once sync.Once
		c.Tap(3, func(int, []byte) (err error) {
			once.Do(func() { err = errors.New("broken") })
			return err
		})
		c.requireSamples(42)
		require.EqualValues(t, 1, c.delegated("failed"))
	})
	for _, second := range []int{3, 5} {
		run(fmt.Sprintf("node %d dies too", second), true, querier.Options{}, func(t *testing.T, c *sharded) {
			c.crash()
			c.Kill(second)
			_, err := c.samples(context.Background(), 0)
			require.Equal(t, querier.Unavailable, querier.KindOf(err), err)
			ctx := coverage.Begin(context.Background(), coverage.PartialQuery)
			got, err := c.samples(ctx, 0)
			require.NoError(t, err)
			require.Less(t, got, 42.0)
			require.NotEmpty(t, coverage.Of(ctx).Annotations())
		})
	}
	run("a slow replica is needed", true, querier.Options{}, func(t *testing.T, c *sharded) {
		c.crash()
		c.Tap(5, func(int, []byte) error { time.Sleep(5 * time.Second); return nil })
		c.requireSamples(42)
		require.EqualValues(t, 1, c.delegated("merged"))
	})
	run("a frozen replica is not needed", true, querier.Options{}, func(t *testing.T, c *sharded) {
		for node := 3; node <= 5; node++ {
			c.AddGap(node, 300_000, math.MaxInt64)
		}
		c.Tap(5, func(int, []byte) error { time.Sleep(time.Minute); return nil })
		begin := time.Now()
		c.requireSamples(40)
		require.Less(t, time.Since(begin), 3*time.Second)
		require.EqualValues(t, 1, c.delegated("slow"))
	})
	run("the limits of the replica apply", true, querier.Options{MaxSeries: 100}, func(t *testing.T, c *sharded) {
		c.crash()
		asker := newSharded(t, triples(6, true), querier.Options{})
		asker.crash()
		asker.Ask(c.Cluster)
		_, err := asker.samples(context.Background(), 0)
		require.Equal(t, querier.Execution, querier.KindOf(err), err)
		require.ErrorContains(t, err, "max_series")
	})
	// Nodes 3 and 5 merge for different nodes, and read from each other. A shared queue would deadlock.
	run("replicas read from each other", true, querier.Options{MaxConcurrency: 1}, func(t *testing.T, c *sharded) {
		c.crash()
		for _, node := range []int{3, 5} {
			c.Tap(node, func(int, []byte) error { time.Sleep(time.Millisecond); return nil })
		}
		var all sync.WaitGroup
		got, errs := make([]float64, 20), make([]error, 20)
		for i := range got {
			all.Go(func() { got[i], errs[i] = c.samples(context.Background(), []int{0, 2, 3, 5}[i%4]) })
		}
		all.Wait()
		require.NoError(t, errors.Join(errs...))
		require.Equal(t, slices.Repeat([]float64{42}, 20), got)
	})
}

// TestDifferentialAfterCrash compares six nodes with one. A node has crashed, and the other two replicas of its shards
// each lack some chunks in their gaps.
func TestDifferentialAfterCrash(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	merged := 0
	for seed := range dataSets(t, *differentialTime/2, func() { require.Greater(t, merged, 5) }) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			d := newDifferential(t, seed, false)
			nodes, stores := make([]*fixedStore, 6), make([]leaf.Store, 6)
			for i := range nodes {
				nodes[i] = &fixedStore{}
				stores[i] = nodes[i]
			}
			opts := d.opts
			d.metrics = prometheus.NewRegistry()
			opts.Registerer = d.metrics
			c := queriertest.NewPlacedCluster(t, triples(6, true), stores, opts)
			since := d.rng.Int64N(3_000_000)
			c.Crash(4, func(peer int) int64 { return since - int64(peer) })
			for _, s := range d.store.series {
				chunks := s.Chunks
				lacking := make([]int, len(chunks))
				for i := range chunks {
					if lacking[i] = 3 + d.rng.IntN(3); chunks[i].MinT < since {
						lacking[i] = -1
					}
				}
				for n, store := range nodes {
					s.Chunks = nil
					for i := range chunks {
						if lacking[i] != n {
							s.Chunks = append(s.Chunks, chunks[i])
						}
					}
					if c.Holds(n, s.Labels) {
						store.series = append(store.series, s)
					}
				}
			}
			d.columns = []*querier.Engine{c.Engines[0], c.Engines[3], c.Engines[0], c.Engines[2]}
			for range 100 {
				d.compare()
			}
			merged += d.counted("barograph_fanout_delegated_parts_total", "merged")
		})
	}
	t.Logf("%d parts merged on a replica", merged)
}

func TestCacheChecksFewNodes(t *testing.T) {
	const all = 40.0 * shardedSeries
	run := func(name string, upgraded bool, test func(*testing.T, *sharded)) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) { test(t, newSharded(t, triples(9, upgraded), querier.Options{})) })
		})
	}
	expect := func(c *sharded, end int64, samples float64, calls int64) {
		c.t.Helper()
		gotSamples, gotCalls := c.panel(end)
		require.Equal(c.t, samples, gotSamples)
		require.Equal(c.t, calls, gotCalls)
	}
	run("the nodes of the plan", true, func(t *testing.T, c *sharded) {
		expect(c, 600, all, 2)
		expect(c, 600, all, 2)
		require.EqualValues(t, 1, c.cached("hit"))
		c.scrape(590_000, 590_000)
		expect(c, 600, all+shardedSeries, 4)
		require.EqualValues(t, 1, c.cached("partial"))
	})
	run("all nodes until the cluster is upgraded", false, func(t *testing.T, c *sharded) {
		expect(c, 600, all, 8+2)
		expect(c, 600, all, 8)
		require.EqualValues(t, 1, c.cached("hit"))
	})
	// Node 3 has a sample that is still on its way to the others when one of them answers in its place.
	for name, fault := range map[string]func(int, []byte) error{
		"a retry": func(int, []byte) error { return errors.New("broken") },
		"a hedge": func(int, []byte) error { time.Sleep(time.Minute); return nil },
	} {
		run(name, true, func(t *testing.T, c *sharded) {
			c.scrape(590_000, 590_000, 4, 5)
			c.Tap(3, fault)
			early, _ := c.panel(600)
			require.Less(t, early, all+shardedSeries)
			c.Tap(3, nil)
			c.scrape(590_000, 590_000, 0, 1, 2, 3, 6, 7, 8)
			late, _ := c.panel(600)
			require.Equal(t, all+shardedSeries, late)
			require.EqualValues(t, 1, c.cached("partial"))
		})
	}
	run("a refresh does not add a stand-in", true, func(t *testing.T, c *sharded) {
		expect(c, 480, 32*shardedSeries, 2)
		c.Tap(3, func(int, []byte) error { // The check for changes succeeds, and the next call fails.
			if c.Traffic(0).Calls.Load() > 4 {
				return errors.New("broken")
			}
			return nil
		})
		expect(c, 600, all, 2+3)
		c.Tap(3, nil)
		expect(c, 600, all, 2+2)
		expect(c, 600, all, 2)
	})
	run("a gap that only the replica knows of", true, func(t *testing.T, c *sharded) {
		expect(c, 600, all, 2)
		c.scrape(590_000, 590_000, 0, 1, 2, 3, 6, 7, 8)
		c.AddPrivateGap(3, 3, 590_000, math.MaxInt64)
		got, _ := c.panel(600)
		require.Greater(t, got, all)
	})
	run("replicas that were merged", true, func(t *testing.T, c *sharded) {
		c.crash()
		for range 3 {
			got, _ := c.panel(600)
			require.EqualValues(t, 42*shardedSeries, got)
		}
		require.EqualValues(t, 1, c.cached("hit"))
		c.scrape(597_000, 597_000, 0, 1, 2, 3, 4, 6, 7, 8)
		got, _ := c.panel(600)
		require.Greater(t, got, 42.0*shardedSeries)
	})
}
