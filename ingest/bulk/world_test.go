package bulk

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/intake"
	"github.com/barograph-db/barograph/ingest/limit"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const testRetention = 30 * 24 * time.Hour

// world is a cluster in memory.
type world struct {
	sync.Mutex // guards the changing fields of all nodes
	nodes      []*node
	cluster    *peerstest.Cluster
}

// node implements the Peers, the Member and the Store of one node.
type node struct {
	*peerstest.Node
	world   *world
	limits  *limit.Limiter
	handler *Handler

	deletion uint64
	samples  map[string]int // how often each sample was stored
	losses   map[placement.NodeID]series.Span
	// leavesOut is what the node reports of each series.
	leavesOut chunk.LeftOut
	// onStore and onLoss are called first, without the lock; they may be nil.
	onStore func(context.Context) error
	onLoss  func() error
}

// newWorld returns nodes with up to three replicas, followed by spare nodes that are not in the placement.
func newWorld(t testing.TB, placed, spare int, limits limit.Options) *world {
	p, err := placement.Bootstrap(4, 3, peerstest.Members(placed))
	require.NoError(t, err)

	w := &world{cluster: peerstest.New(p)}
	for range placed + spare {
		n := &node{Node: w.cluster.Add(), world: w, samples: map[string]int{}, losses: map[placement.NodeID]series.Span{}}
		n.limits, err = limit.New(limits, nil)
		require.NoError(t, err)
		c := NewCluster(ClusterOptions{Peers: n, Member: n, Backfill: n.store, Limits: n.limits, Logger: slog.New(slog.DiscardHandler)})
		n.handler = NewHandler(c, intake.New(n.limits, nil), HandlerOptions{
			ClusterID: func() string { return "id" }, MaxFuture: 10 * time.Minute,
			Retention: func() time.Duration { return testRetention }, RawRetention: func() time.Duration { return 24 * time.Hour },
			RetentionText: func() string { return "1d,5m:30d" },
		})
		w.nodes = append(w.nodes, n)
	}
	return w
}

func (w *world) node(id placement.NodeID) *node { return w.nodes[id[0]-1] }

func (w *world) change(f func()) {
	w.Lock()
	defer w.Unlock()
	f()
}

func locked[T any](w *world, f func() T) T {
	w.Lock()
	defer w.Unlock()
	return f()
}

func (n *node) LastDeletion() uint64 { return locked(n.world, func() uint64 { return n.deletion }) }

func (n *node) Joined() <-chan struct{} {
	joined := make(chan struct{})
	close(joined)
	return joined
}

func (n *node) CatchUp(_ context.Context, from placement.NodeID, epoch uint64) error {
	if n.Placement().Epoch < epoch {
		n.SetPlacement(n.world.node(from).Placement())
	}
	return nil
}

func (n *node) RecordLoss(nodes []placement.NodeID, span series.Span) error {
	if n.onLoss != nil {
		if err := n.onLoss(); err != nil {
			return err
		}
	}
	n.world.change(func() {
		for _, id := range nodes {
			n.losses[id] = span
		}
	})
	return nil
}

// AfterDeletion carries out a deletion as soon as it is asked to. Each deletes everything.
func (n *node) AfterDeletion(_ context.Context, number uint64, f func(uint64) error) error {
	n.world.change(func() {
		if number > n.deletion {
			n.deletion = number
			clear(n.samples)
		}
	})
	return f(n.LastDeletion())
}

func (n *node) store(ctx context.Context, all []chunk.Series, leftOut func(series.Fingerprint, chunk.LeftOut)) error {
	if n.leavesOut != (chunk.LeftOut{}) {
		for _, s := range all {
			leftOut(s.Fingerprint, n.leavesOut)
		}
	}
	if n.onStore != nil {
		if err := n.onStore(ctx); err != nil {
			return err
		}
	}
	if !slices.IsSortedFunc(all, chunk.CompareSeries) {
		return bundle.ErrOrder
	}
	keys, err := samplesOf(all...)
	n.world.change(func() {
		for _, k := range keys {
			n.samples[k]++
		}
	})
	return err
}

func (n *node) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet {
		n.handler.ServeTarget(w, r)
	} else {
		n.handler.ServeHTTP(w, r)
	}
}

// post sends a body to the node.
func (n *node) post(t testing.TB, body []byte) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	n.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, Path, bytes.NewReader(body)))
	return w
}

// transport lets a Client call a handler without a network.
type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func serve(h http.Handler, r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Result(), nil
}

func clientWith(f transport) *Client {
	return NewClient(&url.URL{Scheme: "http", Host: "node"}, &http.Client{Transport: f})
}

func clientOf(h http.Handler) *Client {
	return clientWith(func(r *http.Request) (*http.Response, error) { return serve(h, r) })
}

// samplesOf returns a key for each sample.
func samplesOf(all ...chunk.Series) (keys []string, _ error) {
	for _, s := range all {
		if !slices.IsSortedFunc(s.Chunks, func(a, b chunk.Chunk) int { return int(a.MinT - b.MinT) }) {
			return nil, fmt.Errorf("the chunks of %s are not sorted", s.Labels)
		}
		name := s.Labels.String()
		it := chunk.NewIterator(s.Chunks)
		for it.Next() != chunkenc.ValNone {
			keys = append(keys, fmt.Sprint(name, it.AtT(), it.Sample().V))
		}
		if it.Err() != nil {
			return nil, it.Err()
		}
	}
	return keys, nil
}

// requireHas checks that the node has stored exactly these samples, each once.
func (n *node) requireHas(t *testing.T, all ...chunk.Series) {
	t.Helper()
	keys, err := samplesOf(all...)
	require.NoError(t, err)
	require.Len(t, n.samples, len(keys))
	for _, k := range keys {
		require.Equal(t, 1, n.samples[k], k)
	}
}

// floats returns a chunk of n samples, a minute apart.
func floats(from time.Time, n int) chunk.Chunk {
	ts, vs := make([]int64, n), make([]float64, n)
	for i := range n {
		ts[i] = from.Add(time.Duration(i) * time.Minute).UnixMilli()
		vs[i] = float64(ts[i] / 60_000 * 7919 % 1009)
	}
	c, _ := chunk.EncodeFloats(nil, ts, vs)
	return c
}

func seriesOf(ls series.Labels, chunks ...chunk.Chunk) chunk.Series {
	return chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls, Chunks: chunks}
}

func named(name string, chunks ...chunk.Chunk) chunk.Series {
	return seriesOf(series.FromStrings("__name__", name), chunks...)
}

func yesterday() time.Time { return time.Now().Add(-24 * time.Hour).Truncate(time.Hour) }

// fleet returns n series with ten samples each.
func fleet(n int) (all []chunk.Series) {
	c := floats(yesterday(), 10)
	for i := range n {
		all = append(all, named(fmt.Sprint("m", i), c))
	}
	return all
}

func encode(t testing.TB, all ...chunk.Series) []byte {
	var w bundle.Writer
	for _, s := range slices.SortedFunc(slices.Values(all), chunk.CompareSeries) {
		require.NoError(t, w.Add(s))
	}
	return w.Finish(nil)
}
