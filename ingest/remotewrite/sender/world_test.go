package sender

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

const oneDestination = `[{name: central, url: "http://receiver/write"}]`

// samples are the timestamps of each metric name, sorted. A sample's value is its timestamp.
type samples map[string][]int64

type sample struct {
	name string
	t    int64
}

// world is a cluster in memory whose nodes all read the same samples, and a receiver. It runs in a bubble.
type world struct {
	t          *testing.T
	nodes      []*testNode
	state      *Progress
	cluster    *peerstest.Cluster
	retention  time.Duration
	keptFrom   atomic.Int64
	outOfOrder atomic.Int64
	promotion  *Promotion
	latency    atomic.Int64 // of the receiver's responses, in ns
	conns      pipes

	mu struct {
		sync.Mutex
		stored     samples
		log        *changes.Log
		unreadable feed.Partitions
		reads      int
		onRead     func() // is called once, before the next read
		exemplars  []frame.ExemplarSeries

		// The receiver treats samples as Prometheus does with protocol 1.0. respond may replace its status; 0 doesn't.
		respond                      func(applied bool) int
		received                     samples
		accepted, requests, refusals int
		since                        int64 // Older samples are refused with the text tooOld.
		tooOld                       string
		denied                       map[sample]bool // The last request with the sample got a 400 or 422.
		receivedExemplars            []int64
		receivedMetadata             int
	}
}

// testNode is a node with a Sender. It is down until it is started.
type testNode struct {
	*peerstest.Node
	w        *world
	registry *prometheus.Registry
	disk     vfs.FS
	stop     func(clean bool)

	// Guarded by w.mu.
	sender *Sender
	cutOff bool // from the receiver
}

func newWorld(t *testing.T, nodes int) *world {
	w := &world{t: t, state: NewProgress(), retention: 24 * time.Hour, conns: pipes{make(chan net.Conn), make(chan struct{})}}
	w.mu.stored, w.mu.received, w.mu.log = samples{}, samples{}, changes.New()
	w.mu.denied = map[sample]bool{}

	p, err := placement.Bootstrap(8, min(nodes, 2), peerstest.Members(nodes))
	require.NoError(t, err)
	w.cluster = peerstest.New(p)
	w.cluster.SetState(StateName, w.state)
	for range nodes {
		n := &testNode{Node: w.cluster.Add(), w: w, disk: vfs.NewMem()}
		n.SetDown(true)
		w.nodes = append(w.nodes, n)
	}

	server, served := &http.Server{Handler: http.HandlerFunc(w.receive)}, make(chan error)
	go func() { served <- server.Serve(w.conns) }()
	t.Cleanup(func() {
		for _, n := range w.nodes {
			n.kill()
		}
		require.NoError(t, server.Close())
		require.ErrorIs(t, <-served, http.ErrServerClosed)
	})
	return w
}

// pipes is the receiver's listener.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }
func (p pipes) Close() error   { close(p.closed); return nil }

func (p pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

// locked returns the result of f, which is called with the lock held.
func locked[T any](w *world, f func() T) T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return f()
}

func (w *world) edit(f func()) { locked(w, func() bool { f(); return true }) }

func (w *world) startAll(config string) {
	for _, n := range slices.Backward(w.nodes) { // The leader is last.
		n.start(config)
	}
}

func entries(t *testing.T, config string) (all []Entry) {
	var document yaml.Node
	require.NoError(t, yaml.Unmarshal([]byte(config), &document))
	configs, invalid := client.Parse(document.Content[0], "", model.UTF8Validation)
	require.Empty(t, invalid)
	for _, c := range configs {
		all = append(all, Entry{ID: c.ID(), Variant: c.Variant(), Config: c})
	}
	return all
}

func (n *testNode) start(config string) {
	w := n.w
	n.Reset()
	n.registry = prometheus.NewRegistry()
	s := New(Options{
		Peers: n, State: w.state, Written: w.written, Store: feed.Store{Read: w.read, Active: func() int { return 100 }},
		FS: n.disk, Dir: "/", OutOfOrder: w.outOfOrder.Load, Poller: func() feed.Poller { return &testPoller{w: w} },
		Exemplars: func(context.Context, int64, int64) ([]frame.ExemplarSeries, error) {
			return locked(w, func() []frame.ExemplarSeries { return w.mu.exemplars }), nil
		},
		Metadata: func(context.Context) ([]frame.Metadata, error) {
			return []frame.Metadata{{Metric: "s0", Type: "gauge", Help: "A series."}}, nil
		},
		KeptFrom:  func(time.Time) int64 { return w.keptFrom.Load() },
		Retention: func() time.Duration { return w.retention }, Promotion: func() *Promotion { return w.promotion }, Client: client.Options{Dial: n.dial}, Registerer: n.registry,
	})
	ctx, cancel := context.WithCancel(context.Background())
	w.edit(func() { n.sender = s })
	n.SetDown(false)
	s.Set(entries(w.t, config))
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	n.stop = func(clean bool) {
		if !clean {
			n.SetDown(true)
		}
		cancel()
		require.NoError(w.t, <-done)
		n.SetDown(true)
		if clean {
			s.Close()
		}
		n.stop = nil
	}
}

// kill ends a node, which neither hands over nor saves anything.
func (n *testNode) kill() {
	if n.stop != nil {
		n.stop(false)
	}
}

func (n *testNode) shutDown() { n.stop(true) }

// restart restarts a single node after a crash that erases its log of writes, as one before finalizing does.
func (n *testNode) restart(config string) {
	n.kill()
	n.w.edit(func() { n.w.mu.log = changes.New() })
	n.start(config)
}

func (n *testNode) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	if locked(n.w, func() bool { return n.cutOff }) {
		return nil, errors.New("no route to host")
	}
	ours, theirs := net.Pipe()
	select {
	case n.w.conns.conns <- theirs:
		return ours, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// metric returns the value of a metric for the only destination, and a reason if it has one.
func (n *testNode) metric(name, reason string) (v float64) {
	families, err := n.registry.Gather()
	require.NoError(n.w.t, err)
	for _, f := range families {
		for _, m := range f.Metric {
			if f.GetName() == "barograph_remote_write_"+name && (reason == "" || m.Label[1].GetValue() == reason) {
				v += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return v
}

func (n *testNode) status() Status { return n.sender.Status()[0] }

func labelsOf(name string) series.Labels {
	return series.FromStrings("__name__", name)
}

// store stores samples as an import does.
func (w *world) store(name string, times ...int64) {
	w.edit(func() {
		w.mu.stored[name] = slices.Compact(slices.Sorted(slices.Values(slices.Concat(w.mu.stored[name], times))))
	})
}

// write stores samples through the WAL.
func (w *world) write(name string, times ...int64) {
	w.store(name, times...)
	for _, t := range times {
		locked(w, func() *changes.Log { return w.mu.log }).Add(series.Span{Mint: t, Maxt: t})
	}
}

// scrape writes a sample to each of some series at every interval, for some time. A target has ten series.
func (w *world) scrape(count int, interval, total time.Duration) {
	for range total / interval {
		time.Sleep(interval)
		for i := range count {
			w.write(fmt.Sprint("s", i), now()-int64(i/10))
		}
	}
}

func now() int64 { return time.Now().UnixMilli() }

func (w *world) written(_ context.Context, since map[placement.NodeID]changes.Stamp, _ *series.ShardSet) (feed.Changed, error) {
	before, known := since[peerstest.ID(0)]
	stamp, spans := locked(w, func() *changes.Log { return w.mu.log }).Since(before)
	c := feed.Changed{Stamps: map[placement.NodeID]changes.Stamp{peerstest.ID(0): stamp}, Spans: spans, Complete: true}
	if stamp.Life != before.Life {
		c.Spans, c.Complete, c.Restarted = nil, false, known
	}
	return c, nil
}

// testPoller has every second partition in memory, so that tasks are partly polled and partly read.
type testPoller struct {
	w     *world
	names []string // by the index of their reference
}

func (p *testPoller) Poll(shards *series.ShardSet, mint, maxt int64, known func(series.Ref) bool, visit feed.Visit) (*series.ShardSet, error) {
	var own feed.Partitions
	for part := range shards.All() {
		if part%2 == 0 {
			own = own.With(feed.OnePartition(part))
		}
	}
	set, missing, _ := p.w.read(context.Background(), own.Shards(), mint, maxt)
	var all []chunk.Series
	for set.Next() {
		all = append(all, set.At())
	}
	for _, s := range slices.Backward(all) { // A head has no useful order.
		index := slices.Index(p.names, string(s.Labels))
		if index < 0 {
			index, p.names = len(p.names), append(p.names, string(s.Labels))
		}
		ref := series.MakeRef(uint32(index), 1)
		if known(ref) {
			s.Labels = nil
		}
		var (
			times  []int64
			values []float64
			it     chunk.Iterator
		)
		if index%4 > 0 { // The others keep their chunks.
			for it.Reset(s.Chunks); it.Next() != chunkenc.ValNone; {
				t, v := it.At()
				times, values = append(times, t), append(values, v)
			}
			s.Chunks = nil
		}
		if err := visit(ref, s, times, values); err != nil {
			return nil, err
		}
	}
	if missing != nil || own.Empty() {
		return nil, nil
	}
	return own.Shards(), nil
}

func (w *world) read(_ context.Context, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, *series.ShardSet, error) {
	if hook := locked(w, func() (f func()) { f, w.mu.onRead = w.mu.onRead, nil; return f }); hook != nil {
		hook()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.reads++
	wanted := feed.PartitionsOf(shards)
	readable := wanted.Without(w.mu.unreadable).Shards()
	var all []chunk.Series
	for name, times := range w.mu.stored {
		s := chunk.Series{Labels: labelsOf(name)}
		if s.Fingerprint = s.Labels.Fingerprint(); !readable.Has(s.Fingerprint) {
			continue
		}
		kept, _ := slices.BinarySearch(times, w.keptFrom.Load())
		for times := range slices.Chunk(times[kept:], 20) { // Chunks reach beyond the range.
			if times[0] <= maxt && times[len(times)-1] >= mint {
				values := make([]float64, len(times))
				for i, t := range times {
					values[i] = float64(t)
				}
				c, _ := chunk.EncodeFloats(nil, times, values)
				s.Chunks = append(s.Chunks, c)
			}
		}
		if len(s.Chunks) > 0 {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, chunk.CompareSeries)
	if missing := wanted.And(w.mu.unreadable); !missing.Empty() {
		return chunk.SetOf(all), missing.Shards(), nil
	}
	return chunk.SetOf(all), nil, nil
}

func (w *world) receive(out http.ResponseWriter, r *http.Request) {
	var request prompb.WriteRequest
	body, err := io.ReadAll(r.Body)
	if err != nil { // The node has stopped.
		return
	}
	if body, err = snappy.Decode(nil, body); err != nil || request.Unmarshal(body) != nil {
		w.t.Error("the request can't be decoded")
	}
	defer time.Sleep(time.Duration(w.latency.Load()))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.requests++
	status := http.StatusNoContent
	refuse := func(text string, code int) {
		http.Error(out, text, code)
		status = code
	}
	defer func() {
		for _, s := range request.Timeseries {
			for _, p := range s.Samples {
				w.mu.denied[sample{s.Labels[0].Value, p.Timestamp}] = status == http.StatusBadRequest || status == http.StatusUnprocessableEntity
			}
		}
	}()
	interfere := func(applied bool) (replaced bool) {
		if w.mu.respond != nil {
			if code := w.mu.respond(applied); code != 0 {
				refuse("not now", code)
				return true
			}
		}
		return false
	}
	if interfere(false) {
		return
	}
	next, count := samples{}, 0
	for _, s := range request.Timeseries {
		name := s.Labels[0].Value
		if next[name] == nil {
			next[name] = slices.Clip(w.mu.received[name])
		}
		for _, sample := range s.Samples {
			had := next[name]
			switch count++; {
			case sample.Value != float64(sample.Timestamp):
				w.t.Errorf("%s has the value %v at %d", name, sample.Value, sample.Timestamp)
			case sample.Timestamp < w.mu.since:
				refuse(w.mu.tooOld, http.StatusBadRequest)
				return
			case len(had) == 0 || had[len(had)-1] < sample.Timestamp:
				next[name] = append(had, sample.Timestamp)
			case had[len(had)-1] > sample.Timestamp:
				w.mu.refusals++
				http.Error(out, "out of order sample", http.StatusBadRequest)
				return
			}
		}
		for _, e := range s.Exemplars {
			w.mu.receivedExemplars = append(w.mu.receivedExemplars, e.Timestamp)
		}
	}
	maps.Copy(w.mu.received, next)
	w.mu.accepted += count
	w.mu.receivedMetadata += len(request.Metadata)
	interfere(true)
}

func (w *world) respond(f func(applied bool) int) { w.edit(func() { w.mu.respond = f }) }

func (w *world) received() samples {
	return locked(w, func() samples { return maps.Clone(w.mu.received) })
}

// requireAll checks that the receiver has all stored samples within the time that a round may take.
func (w *world) requireAll() {
	w.t.Helper()
	time.Sleep(7 * time.Second)
	require.Equal(w.t, locked(w, func() samples { return maps.Clone(w.mu.stored) }), w.received())
}

// requireNoRepeats checks that every sample has been sent once.
func (w *world) requireNoRepeats() {
	w.t.Helper()
	count := 0
	for _, times := range w.received() {
		count += len(times)
	}
	require.Equal(w.t, count, locked(w, func() int { return w.mu.accepted }))
	require.Zero(w.t, locked(w, func() int { return w.mu.refusals }))
}

// missing returns the stored samples that the receiver lacks, apart from those in some losses.
func (w *world) missing(losses []Loss) (all []sample) {
	w.edit(func() {
		for name, times := range w.mu.stored {
			for _, t := range times {
				_, received := slices.BinarySearch(w.mu.received[name], t)
				if !received && !slices.ContainsFunc(losses, func(l Loss) bool { return l.Mint <= t && t <= l.Maxt }) {
					all = append(all, sample{name, t})
				}
			}
		}
	})
	return all
}
