package forward

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// randomBatch has elements of all kinds, of which some are invalid.
func randomBatch(seed uint64) *ingest.Batch {
	rng := rand.New(rand.NewPCG(seed, 0))
	b, starts := &testBatch{}, rng.IntN(2) == 0
	at := func() int64 {
		if rng.IntN(30) == 0 {
			return math.MaxInt64 - rng.Int64N(10)
		}
		return rng.Int64N(1e6) - 1000
	}
	for range rng.IntN(200) {
		set := testLabels(rng.IntN(150))
		if rng.IntN(50) == 0 {
			set = series.FromStrings("unnamed", "x")
		}
		b.add(set, func() {
			for range rng.IntN(4) {
				if b.Times, b.Values = append(b.Times, at()), append(b.Values, rng.NormFloat64()); starts {
					b.Starts = append(b.Starts, rng.Int64N(3))
				}
			}
			for range rng.IntN(5) / 3 {
				h := &histogram.Histogram{Count: 3, Sum: rng.Float64(), PositiveSpans: []histogram.Span{{Length: 2}}, PositiveBuckets: []int64{1, 1}}
				h.Count += uint64(rng.IntN(10) / 9) // Then it is inconsistent.
				b.Histograms = append(b.Histograms, frame.Histogram{T: at(), ST: rng.Int64N(3), H: h})
			}
			for range rng.IntN(5) / 3 {
				b.Exemplars = append(b.Exemplars, frame.Exemplar{T: at(), V: rng.Float64(), Labels: series.FromStrings("trace", "t")})
			}
		})
	}
	for i := range rng.IntN(20) {
		b.Metadata = append(b.Metadata, frame.Metadata{Metric: fmt.Sprint("m", i), Type: "counter", Help: "Help.", Unit: "s"})
	}
	return &b.Batch
}

// summary returns what a client sees of a result, apart from the examples of rejections.
func summary(b *ingest.Batch, res ingest.Result) (lines []string) {
	for _, r := range res.Rejections {
		lines = append(lines, fmt.Sprint(r.Reason, r.Counts, r.Series, strings.Contains(r.First, "series {")))
	}
	slices.Sort(lines)
	for i := range b.Runs {
		if b.Runs[i].Refused {
			lines = append(lines, fmt.Sprint("run ", i))
		}
	}
	return append(lines, fmt.Sprint(res.Written, res.Rejections.Status()))
}

func (n *testNode) mustWrite(t *testing.T, b *ingest.Batch) ingest.Result {
	t.Helper()
	res, err := n.writer.Append(t.Context(), b)
	require.NoError(t, err)
	return res
}

// Nine nodes store and reject exactly what a node that holds all shards does.
func TestSameAsWithoutForwarding(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		whole, large := newTestCluster(t, 3), newTestCluster(t, 9)
		for seed := range uint64(100) {
			want, got := randomBatch(seed), randomBatch(seed)
			require.Equal(t, summary(want, whole.nodes[0].mustWrite(t, want)), summary(got, large.nodes[seed%9].mustWrite(t, got)), "seed %d", seed)
			require.Equal(t, whole.take(), large.take(), "seed %d", seed)
		}
		for _, n := range whole.nodes {
			require.Zero(t, n.calls.Load(), "a node that holds every shard forwards nothing")
		}
		for _, n := range large.nodes {
			require.Less(t, n.Active(), 75, "a node knows only the series of its own shards")
		}
	})
}

func TestCoordinatorDropsSupersededSamples(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 9)
		b := plainBatch(100)
		b.Metadata = nil
		for i := range b.Runs {
			b.Runs[i].InOrderOnly = i%2 == 0
			if i%4 == 0 {
				b.Times[i] = 6e5
			}
		}
		res := c.nodes[0].mustWrite(t, b)
		require.Empty(t, res.Rejections)
		require.Equal(t, 75, res.Written.Samples)
		require.Len(t, c.take(), 75)
	})
}

// The labels are larger than the Writer's pieces, so most series are forwarded before the last ones are read.
func TestLongLabelsAreForwardedInPieces(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 6)
		b, long := &testBatch{}, strings.Repeat("x", 8000)
		for i := range 1200 {
			b.add(series.FromStrings("__name__", "m", "i", fmt.Sprint(i), "long", long), func() {
				b.Times, b.Values = append(b.Times, 1000), append(b.Values, 1)
			})
		}
		require.Equal(t, 1200, c.nodes[0].mustWrite(t, &b.Batch).Written.Samples)
		stored := c.take()
		require.Len(t, stored, 1200)
		require.Len(t, slices.Compact(stored), 1200)
	})
}

func TestOwnZoneComesFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 12)
		c.nodes[1].mustWrite(t, plainBatch(500))
		for i, n := range c.nodes {
			want := 0
			if i%3 == 1 && i != 1 {
				want = 1
			}
			require.EqualValues(t, want, n.calls.Load(), "calls to node %d", i)
		}
	})
}

func TestRejectionsAreNotRetried(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 6)
		c.nodes[3].limit.Store(10)
		b := plainBatch(100)
		res := c.nodes[0].mustWrite(t, b)
		stored := c.nodes[0].Active() + 10
		require.Equal(t, stored, res.Written.Samples)
		require.Len(t, res.Rejections, 1)
		require.Equal(t, ingest.TooManySeries, res.Rejections[0].Reason)
		require.Equal(t, 100-stored, res.Rejections[0].Counts.Samples)
		require.Len(t, slices.DeleteFunc(b.Runs, func(r ingest.Run) bool { return r.Refused }), stored)
		require.Len(t, c.take(), stored+100)
		require.Zero(t, c.nodes[3].forwarder.suspects.count())
	})
}

func TestLargeBatchIsSentInRounds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 6)
		b := &testBatch{}
		for i := range 6 {
			b.add(series.FromStrings("__name__", "m", "i", strings.Repeat(fmt.Sprint(i), 100)), func() {
				for at := range int64(100_000) {
					b.Times, b.Values = append(b.Times, at), append(b.Values, 1)
				}
				b.Exemplars = append(b.Exemplars, frame.Exemplar{T: 1})
			})
		}
		var sent []item
		var buf []item
		r := &ingest.Remote{Batch: &b.Batch}
		for i, set := range b.sets {
			r.Runs = append(r.Runs, ingest.RemoteRun{Run: uint32(i), Labels: set})
		}
		require.NoError(t, rounds(r, &buf, func(round []item) error {
			var items []*item
			for i := range round {
				items = append(items, &round[i])
			}
			require.Less(t, len(appendRequest(nil, 1, &b.Batch, items)), roundBytes)
			sent = append(sent, round...)
			return nil
		}))
		require.Greater(t, len(sent), 2*len(b.Runs)-1, "each run is cut")
		var floats, exemplars uint32
		for _, it := range sent {
			require.Equal(t, floats, it.floats.From, "in order, and each sample once")
			floats, exemplars = it.floats.To, exemplars+uint32(it.exemplars.Len())
		}
		require.EqualValues(t, len(b.Times), floats)
		require.EqualValues(t, len(b.Exemplars), exemplars)

		c.nodes[0].mustWrite(t, plainBatch(50_000))
		require.Greater(t, c.nodes[3].calls.Load(), int64(1))
		require.Len(t, c.take(), 100_000)
	})
}

func TestFailover(t *testing.T) {
	for name, c := range map[string]struct {
		fault func(*testNode, bool)
		first time.Duration
	}{
		"down":      {func(n *testNode, on bool) { n.down.Store(on) }, 0},
		"no memory": {func(n *testNode, on bool) { n.full.Store(on) }, 0},
		"frozen":    {func(n *testNode, on bool) { n.frozen.Store(on) }, hedgeAfter},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				cluster := newTestCluster(t, 6)
				receiver, coordinator := cluster.nodes[0], cluster.nodes[3]
				write := func(want time.Duration) {
					began := time.Now()
					require.Equal(t, 100, receiver.mustWrite(t, plainBatch(100)).Written.Samples)
					require.Equal(t, want, time.Since(began))
					synctest.Wait()
					require.Len(t, slices.Compact(cluster.take()), 200)
				}
				c.fault(coordinator, true)
				write(c.first)
				const writes, pause = 200, 200 * time.Millisecond
				for range writes {
					time.Sleep(pause)
					write(0)
				}
				probes := testutil.ToFloat64(receiver.forwarder.metrics.probes)
				require.Positive(t, probes)
				require.LessOrEqual(t, probes, (writes * pause / probeInterval * time.Second).Seconds())
				require.EqualValues(t, 1+probes, coordinator.calls.Load())

				c.fault(coordinator, false)
				time.Sleep(callTimeout + probeInterval)
				write(0)
				require.Zero(t, receiver.forwarder.suspects.count(), "the probe has succeeded")
			})
		})
	}
}

// While this node is slow itself, a late coordinator gets more time, unless it falls silent.
func TestHedgeWaitsForTheAllowance(t *testing.T) {
	const allowance = 3 * time.Second
	for silentAfter, want := range map[time.Duration]time.Duration{time.Hour: hedgeAfter + allowance, time.Second: 2 * hedgeAfter} {
		bubble.Test(t, func(t *testing.T) {
			cluster := newTestCluster(t, 6)
			receiver, coordinator := cluster.nodes[0], cluster.nodes[3]
			receiver.forwarder.opts.Allowance = func() time.Duration { return allowance }
			coordinator.frozen.Store(true)
			defer time.AfterFunc(silentAfter, func() { coordinator.silent.Store(true) }).Stop()
			began := time.Now()
			receiver.mustWrite(t, plainBatch(100))
			require.Equal(t, want, time.Since(began))
		})
	}
}

// A coordinator that stores other writes is not frozen, so a copy of a late write would only add to the load.
func TestBusyCoordinatorIsNotHedged(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := newTestCluster(t, 6)
		receiver, coordinator := cluster.nodes[0], cluster.nodes[3]
		coordinator.frozen.Store(true) // for the first call only
		var late sync.WaitGroup
		began := time.Now()
		late.Go(func() { _, _ = receiver.writer.Append(t.Context(), plainBatch(100)) })
		synctest.Wait()
		coordinator.frozen.Store(false)
		for time.Since(began) < hedgeBusyAfter {
			require.Zero(t, testutil.ToFloat64(receiver.forwarder.metrics.hedges))
			receiver.mustWrite(t, plainBatch(100))
			time.Sleep(hedgeAfter / 2)
		}
		late.Wait()
		require.Equal(t, hedgeBusyAfter, time.Since(began))
	})
}

func TestSilentCoordinatorIsAvoided(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 6)
		c.nodes[3].silent.Store(true)
		c.nodes[0].mustWrite(t, plainBatch(100))
		require.Zero(t, c.nodes[3].calls.Load())

		for _, n := range c.nodes {
			n.silent.Store(true)
		}
		c.nodes[0].mustWrite(t, plainBatch(100))
		require.EqualValues(t, 1, c.nodes[3].calls.Load(), "if no replica is healthy, it is tried anyway")
	})
}

func TestAllCoordinatorsFail(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 6)
		for _, n := range c.nodes[1:] {
			n.down.Store(true)
		}
		_, err := c.nodes[0].writer.Append(t.Context(), plainBatch(100))
		require.Equal(t, ingest.StoreUnavailable, ingest.AsError(err).Reason)
		require.ErrorContains(t, err, "could coordinate the write: n3: connection refused; ")
		require.Equal(t, 3, strings.Count(err.Error(), "connection refused"))

		time.Sleep(probeInterval + forgetAfter + time.Second)
		require.Zero(t, c.nodes[0].forwarder.suspects.count())
		for _, n := range c.nodes[1:] {
			n.down.Store(false)
			n.frozen.Store(true)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, err = c.nodes[0].writer.Append(ctx, plainBatch(100))
		require.ErrorIs(t, err, context.DeadlineExceeded)

		c.nodes[0].forwarder.Close()
		_, err = c.nodes[0].writer.Append(t.Context(), plainBatch(100))
		require.ErrorContains(t, err, errClosed.Error())
	})
}

// drained returns the placement after a node has given up all its shards.
func drained(t *testing.T, p *placement.Placement, id placement.NodeID) *placement.Placement {
	p, err := p.Drain(id)
	require.NoError(t, err)
	for p = p.Next(64); len(p.Moves()) > 0; p = p.Next(64) {
		for _, m := range p.Moves() {
			p, err = p.Filled(m.To, m.Shard)
			require.NoError(t, err)
		}
	}
	return p
}

// A write succeeds whichever nodes know that shards have moved, also with references that were cached before.
func TestShardsMove(t *testing.T) {
	for name, c := range map[string]struct {
		leaves int
		know   []int
	}{
		"only the old coordinator knows":       {3, []int{3}},
		"only the receiving node knows":        {3, []int{0}},
		"the receiving node gives up its own":  {0, []int{0}},
		"the receiving node takes shards over": {3, []int{0, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				cluster := newTestCluster(t, 9)
				receiver := cluster.nodes[0]
				receiver.mustWrite(t, plainBatch(300))
				want := cluster.take()
				next := drained(t, receiver.Placement(), cluster.nodes[c.leaves].id)
				for _, i := range c.know {
					cluster.nodes[i].placement.Store(next)
				}
				res := receiver.mustWrite(t, plainBatch(300))
				require.Equal(t, ingest.Result{Written: ingest.Counts{Samples: 300, Metadata: 300}}, res)
				require.Empty(t, cluster.nodes[c.leaves].stored)
				require.Equal(t, want, cluster.take())
				require.Zero(t, testutil.ToFloat64(receiver.forwarder.metrics.failed))
			})
		})
	}
}

func TestGapsOfCoordinators(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 6)
		f, gap := c.nodes[0].forwarder, placement.Gap{Node: c.nodes[4].id, Mint: 1000, Maxt: math.MaxInt64}
		c.nodes[0].mustWrite(t, plainBatch(100))
		require.Empty(t, f.Gaps())

		c.nodes[3].gaps = []placement.Gap{gap}
		for range 3 {
			c.nodes[0].mustWrite(t, plainBatch(100))
			time.Sleep(gapLifetime)
			require.Equal(t, []placement.Gap{gap}, f.Gaps())
			require.EqualValues(t, 1, f.Changes())
		}
		time.Sleep(time.Millisecond)
		require.EqualValues(t, 2, f.Changes())
		require.Empty(t, f.Gaps())
	})
}
