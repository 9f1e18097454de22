package querier_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/queriertest"
	"github.com/barograph-db/barograph/querier/regions"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// pointKind is a kind of place at which a query can be interrupted.
type pointKind int

const (
	atCheck     pointKind = iota // An operator checks its context, between series or within one.
	atSelection                  // The store begins to select, or checks for cancellation.
	atSeries                     // A selection returns its next series.
	atTake                       // The store takes memory. It may hold a lock, so nothing may wait there.
	pointKinds
)

// tripwire counts the points that a query passes, and calls a function at one of them.
type tripwire struct {
	passed [pointKinds]atomic.Int64

	kind    pointKind
	number  int64 // of the point among those of its kind, from 1; 0 is none
	trip    func()
	tripped atomic.Bool
	done    chan struct{} // gets an element when trip has returned
}

func (w *tripwire) pass(kind pointKind) {
	if w == nil || w.passed[kind].Add(1) != w.number || kind != w.kind {
		return
	}
	w.tripped.Store(true)
	w.trip()
	w.done <- struct{}{}
}

// wiredStore reports the points within the storage. All nodes share it, and select their own shards.
type wiredStore struct {
	*storage.DB
	wire atomic.Pointer[tripwire]
	// bytesPerHour is what it estimates for any selection, which decides on batches.
	bytesPerHour int64
	openSets     atomic.Int64
}

func (s *wiredStore) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	wire, take := s.wire.Load(), sel.Take
	sel.Take = func(bytes int64) error {
		if bytes == 0 {
			wire.pass(atSelection)
		} else {
			wire.pass(atTake)
		}
		return take(bytes)
	}

	wire.pass(atSelection)
	set, err := s.DB.Select(ctx, sel)
	if err != nil {
		return nil, err
	}
	s.openSets.Add(1)
	return wiredSet{SeriesSet: set, wire: wire, closed: sync.OnceFunc(func() { s.openSets.Add(-1) })}, nil
}

func (s *wiredStore) EstimateBytes(_ context.Context, sel series.Selector) (int64, error) {
	return s.bytesPerHour * (sel.Maxt - sel.Mint) / time.Hour.Milliseconds(), nil
}

type wiredSet struct {
	chunk.SeriesSet
	wire   *tripwire
	closed func()
}

func (s wiredSet) Close() error {
	s.closed()
	return s.SeriesSet.Close()
}

func (s wiredSet) Next() bool {
	s.wire.pass(atSeries)
	return s.SeriesSet.Next()
}

func (s wiredSet) Left() int { return chunk.Left(s.SeriesSet) }

// newWiredStore returns a store with 60 hours of samples up to a time, of which the last hour is in the head. Ten hours have 120
// samples, from which on slow functions check their context at each step.
func newWiredStore(t *testing.T, rng *rand.Rand, end time.Time) *wiredStore {
	const interval, count, inHead = 5 * time.Minute, 60 * 12, 12
	var parts []chunk.Series
	var head []sample
	add := func(metric string, instance int, pairs ...string) {
		ls := series.FromStrings(append(pairs,
			"__name__", metric, "job", "app", "instance", strconv.Itoa(instance), "g", strconv.Itoa(instance%2))...)
		samples := make([]series.Sample, count)
		for i := range samples {
			samples[i] = series.Sample{T: end.Add(time.Duration(i+1-count) * interval).UnixMilli(), V: rng.Float64()}
			if metric == "native" {
				low, high := float64(i), float64(i*instance)
				samples[i].FH = &histogram.FloatHistogram{
					Count: low + high, Sum: low + 2*high, PositiveSpans: []histogram.Span{{Length: 2}}, PositiveBuckets: []float64{low, high},
				}
			}
		}

		chunks, _ := chunksOf(t, samples[:count-inHead], math.MinInt64)
		parts = append(parts, chunk.Series{Labels: ls, Fingerprint: ls.Fingerprint(), Chunks: chunks})
		for _, s := range samples[count-inHead:] {
			head = append(head, sample{ls, s})
		}
	}

	const few, enoughForTwoWorkers = 6, 64
	for i := range few {
		add("gauge", i)
		add("other", i)
		add("target_info", i, "version", fmt.Sprint("v", i))
		add("latency_bucket", i/2, "le", []string{"1", "+Inf"}[i%2])
	}
	for i := range few / 2 {
		add("native", i)
	}
	for i := range enoughForTwoWorkers {
		add("many", i)
	}

	db := openDB(t)
	sortSeries(parts)
	_, err := db.Import(t.Context(), chunk.SetOf(parts))
	require.NoError(t, err)
	write(t, db, head)
	return &wiredStore{DB: db}
}

// promQLEngine is an Engine, or the engine for several regions.
type promQLEngine interface {
	Instant(ctx context.Context, expr string, t time.Time, opts querier.QueryOptions) (*querier.Result, error)
	Range(ctx context.Context, expr string, w querier.Window, opts querier.QueryOptions) (*querier.Result, error)
}

// deployment is the node that gets the queries, and those that it asks.
type deployment struct {
	asker *querier.Engine
	peers []*querier.Engine
	// merging is nil unless the peers merge replicas. It is their cluster.
	merging *queriertest.Cluster
	// regions is nil unless the peers are other regions, which are in others.
	regions *regions.Regions
	others  []regions.Region
}

// connectRegions also forgets that a region was down, which would otherwise take a probe.
func (d *deployment) connectRegions() {
	if d.regions != nil {
		d.regions.Set("region", d.others)
	}
}

// peerTimeout is shorter than the timeout of the node that asks, so that it can end alone.
const peerTimeout = time.Second

func interruptibleOptions(timeout time.Duration) querier.Options {
	return querier.Options{
		Features: []string{"promql-experimental-functions", "promql-binop-fill-modifiers"},
		Timeout:  timeout, MaxConcurrency: 4, CacheBytes: 64 << 20,
	}
}

// deployments open engines over a store whose samples end at some time.
var deployments = map[string]func(t *testing.T, store leaf.Store, end time.Time) deployment{
	"one node": func(t *testing.T, store leaf.Store, _ time.Time) deployment {
		return deployment{asker: openChurnEngine(t, store, interruptibleOptions(time.Minute))}
	},
	"three nodes": func(t *testing.T, store leaf.Store, _ time.Time) deployment {
		const nodes, replicas = 3, 1
		askers, peers := openAskersAndPeers(t, slices.Repeat([]leaf.Store{store}, nodes), replicas)
		return deployment{asker: askers.Engines[0], peers: peers.Engines}
	},
	"four nodes that merge replicas": func(t *testing.T, store leaf.Store, end time.Time) deployment {
		const nodes, replicas = 4, 3 // A node with a replica of every shard would merge them itself.
		askers, peers := openAskersAndPeers(t, slices.Repeat([]leaf.Store{store}, nodes), replicas)
		for node := range peers.Engines {
			from := end.Add(-time.Duration(node+2) * time.Hour)
			askers.AddGap(node, from.UnixMilli(), from.Add(time.Minute).UnixMilli())
			peers.AddGap(node, from.UnixMilli(), from.Add(time.Minute).UnixMilli())
		}
		return deployment{asker: askers.Engines[0], peers: peers.Engines, merging: peers}
	},
	"two regions": func(t *testing.T, store leaf.Store, _ time.Time) deployment {
		asker := openChurnEngine(t, store, interruptibleOptions(time.Minute))
		peer := openChurnEngine(t, store, interruptibleOptions(peerTimeout))
		transport := handlerTransport{regions.New(regions.Options{Engine: peer, Region: "b"})}
		return deployment{
			asker: asker, peers: []*querier.Engine{peer}, regions: regions.New(regions.Options{Engine: asker, Region: "a"}),
			others: []regions.Region{{Name: "b", URLs: []string{"http://b"}, Client: &http.Client{Transport: transport}}},
		}
	},
}

// openAskersAndPeers returns a cluster twice, since all its nodes have the same timeout. The first one asks the second.
func openAskersAndPeers(t *testing.T, stores []leaf.Store, replicas int) (askers, peers *queriertest.Cluster) {
	askers = queriertest.NewCluster(t, stores, replicas, interruptibleOptions(time.Minute))
	peers = queriertest.NewCluster(t, stores, replicas, interruptibleOptions(peerTimeout))
	askers.Ask(peers)
	return askers, peers
}

// handlerTransport passes requests to a handler. As on a network, it gets the end of their context, but not its values.
type handlerTransport struct{ http.Handler }

func (h handlerTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer context.AfterFunc(req.Context(), cancel)()

	response := httptest.NewRecorder()
	h.ServeHTTP(response, req.WithContext(ctx))
	if err := req.Context().Err(); err != nil {
		return nil, err
	}
	return response.Result(), nil
}
