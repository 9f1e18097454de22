package forward

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// testNode is a Writer, a Forwarder and a Server. It is its own Store, which records what the node coordinates.
type testNode struct {
	cluster   *testCluster
	id        placement.NodeID
	placement atomic.Pointer[placement.Placement]
	writer    *ingest.Writer
	forwarder *Forwarder
	server    *Server

	calls  atomic.Int64 // received
	down   atomic.Bool  // calls fail at once
	frozen atomic.Bool  // calls get no answer
	silent atomic.Bool  // other nodes know that it is unhealthy
	full   atomic.Bool  // it has no memory for requests
	limit  atomic.Int64 // of its series; 0 is none

	mu     sync.Mutex
	labels []series.Labels
	refs   map[string]series.Ref
	stored []string
	gaps   []placement.Gap
}

type testCluster struct {
	nodes []*testNode
}

// newTestCluster returns nodes in three zones, with three replicas of each shard.
func newTestCluster(t testing.TB, size int) *testCluster {
	c := &testCluster{}
	var members []placement.Node
	for i := range size {
		members = append(members, placement.Node{ID: placement.NodeID{byte(i + 1)}, Name: fmt.Sprint("n", i), Zone: fmt.Sprint("z", i%3), Weight: 1})
	}
	p, err := placement.BootstrapGrouped(6, 3, members)
	require.NoError(t, err)
	for _, m := range members {
		n := &testNode{cluster: c, id: m.ID, refs: map[string]series.Ref{}}
		n.placement.Store(p)
		n.forwarder, err = New(Options{
			Self: n.id, Placements: n, Call: n.call,
			Healthy: func(id placement.NodeID) bool { return !c.node(id).silent.Load() },
		})
		require.NoError(t, err)
		t.Cleanup(n.forwarder.Close)
		n.writer, err = ingest.NewWriter(n, ingest.Options{Forwarder: n.forwarder, Guard: n, Newest: n.newest})
		require.NoError(t, err)
		n.server = NewServer(ServerOptions{Placements: n, Coordinate: n.writer.Coordinate, Reserve: n.reserve, Gaps: func() []placement.Gap {
			n.mu.Lock()
			defer n.mu.Unlock()
			return n.gaps
		}})
		c.nodes = append(c.nodes, n)
	}
	return c
}

func (c *testCluster) node(id placement.NodeID) *testNode { return c.nodes[id[0]-1] }

// take returns all that was stored since the last call, sorted.
func (c *testCluster) take() (all []string) {
	for _, n := range c.nodes {
		n.mu.Lock()
		all, n.stored = append(all, n.stored...), nil
		n.mu.Unlock()
	}
	slices.Sort(all)
	return all
}

var errDown = errors.New("connection refused")

func (n *testNode) call(ctx context.Context, id placement.NodeID, request []byte) ([]byte, error) {
	to := n.cluster.node(id)
	to.calls.Add(1)
	switch {
	case to.down.Load():
		return nil, errDown
	case to.frozen.Load():
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return to.server.Serve(ctx, n.id, slices.Clone(request))
}

func (n *testNode) reserve(int64) (func(), error) {
	if n.full.Load() {
		return nil, ingest.Errorf(ingest.InFlightFull, "the limit is 1 byte")
	}
	return func() {}, nil
}

func (n *testNode) Placement() *placement.Placement { return n.placement.Load() }

func (n *testNode) CatchUp(_ context.Context, from placement.NodeID, epoch uint64) bool {
	if p := n.cluster.node(from).Placement(); p.Epoch > n.Placement().Epoch {
		n.placement.Store(p)
	}
	return n.Placement().Epoch >= epoch
}

func (n *testNode) LabelLimits() ingest.LabelLimits { return ingest.LabelLimits{} }

func (n *testNode) Reserve(int64) (func(), error) { return func() {}, nil }

func (n *testNode) Times(context.Context) (earliest, latest time.Time) { return }

func (n *testNode) NewSeries(active, fresh int) (int, ingest.Reason) {
	if limit := int(n.limit.Load()); limit > 0 {
		return min(fresh, max(limit-active, 0)), ingest.TooManySeries
	}
	return fresh, 0
}

// newest pretends that each series that the node coordinates has a sample in the middle of the times of randomBatch.
func (n *testNode) newest(set series.Labels) int64 {
	if p := n.Placement(); p.Coordinates(set.Fingerprint().Shard(p.Bits), n.id) {
		return 5e5
	}
	return math.MinInt64
}

func (n *testNode) Active() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.labels)
}

func (n *testNode) Find(dst []series.Ref, sets []series.Labels) []series.Ref {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, set := range sets {
		dst = append(dst, n.refs[string(set)])
	}
	return dst
}

func (n *testNode) Refs(_ context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, set := range sets {
		if n.refs[string(set)] == 0 {
			n.labels = append(n.labels, slices.Clone(set))
			n.refs[string(set)] = series.Ref(len(n.labels))
		}
		dst = append(dst, n.refs[string(set)])
	}
	return dst, nil
}

// Append refuses frames with shards of other nodes, as the router does.
func (n *testNode) Append(_ context.Context, f *frame.Frame) ([]frame.Rejected, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p, foreign := n.Placement(), false
	var lines []string
	add := func(fp series.Fingerprint, values ...any) {
		foreign = foreign || !p.Coordinates(fp.Shard(p.Bits), n.id)
		lines = append(lines, fmt.Sprintln(values...))
	}
	for i, ref := range f.Refs {
		var start int64
		if len(f.Starts) > 0 {
			start = f.Starts[i]
		}
		add(n.labels[ref-1].Fingerprint(), n.labels[ref-1], f.Times[i], f.Values[i], start)
	}
	for _, h := range f.Histograms {
		add(n.labels[h.Ref-1].Fingerprint(), n.labels[h.Ref-1], h.T, h.H, h.ST)
	}
	for _, e := range f.Exemplars {
		add(n.labels[e.Ref-1].Fingerprint(), n.labels[e.Ref-1], e.T, e.V, e.Labels)
	}
	for i := range f.Metadata {
		add(ingest.MetadataFingerprint(&f.Metadata[i]), f.Metadata[i])
	}
	if foreign {
		return nil, ingest.ErrNotCoordinator
	}
	n.stored = append(n.stored, lines...)
	return nil, nil
}

// testBatch is a batch that is its own Labeler.
type testBatch struct {
	ingest.Batch
	sets []series.Labels
}

var testHasher = ingest.NewHasher()

func (b *testBatch) AppendPairs(dst []series.Pair, run int) ([]series.Pair, error) {
	for name, value := range b.sets[run].All() {
		dst = append(dst, series.Pair{Name: name, Value: value})
	}
	return dst, nil
}

// add adds a run with the elements that fill appends to the columns.
func (b *testBatch) add(set series.Labels, fill func()) {
	floats, histograms, exemplars := len(b.Times), len(b.Histograms), len(b.Exemplars)
	fill()
	span := func(from, to int) ingest.Span { return ingest.Span{From: uint32(from), To: uint32(to)} }
	b.Source, b.sets = b, append(b.sets, set)
	b.Runs = append(b.Runs, ingest.Run{
		Key: testHasher.Sum(set), Floats: span(floats, len(b.Times)),
		Histograms: span(histograms, len(b.Histograms)), Exemplars: span(exemplars, len(b.Exemplars)),
	})
}

func testLabels(i int) series.Labels { return series.FromStrings("__name__", "m", "i", fmt.Sprint(i)) }

// plainBatch has a sample of so many series, and one metadata entry for each.
func plainBatch(n int) *ingest.Batch {
	b := &testBatch{}
	for i := range n {
		b.add(testLabels(i), func() { b.Times, b.Values = append(b.Times, 1000), append(b.Values, float64(i)) })
		b.Metadata = append(b.Metadata, frame.Metadata{Metric: fmt.Sprint("m", i), Type: "gauge"})
	}
	return &b.Batch
}
