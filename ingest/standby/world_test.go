package standby

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/standby/source"
	"github.com/barograph-db/barograph/ingest/standby/wire"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest"
)

// world has a region and its standby in memory, and a link between them.
type world struct {
	t       *testing.T
	rng     *rand.Rand
	region  site
	copy    site
	log     *changes.Log
	state   *State
	sources map[string]*source.Source // by host
	serves  *source.Options           // A setup may change them.
	erased  feed.Deletions
	bytes   atomic.Int64 // that have crossed the link

	// These apply from the next start.
	settings  Settings
	size      int                                        // of the standby, in nodes
	configure func(node int, opts *Options, s *Settings) // may be nil
	followers []*Follower                                // The first one leads.
	// afterRead is called when the region has read a time range, unless it is nil.
	afterRead func(ctx context.Context, of feed.TimeRange)
	pollers   atomic.Int64 // that the region has made

	mu                  sync.Mutex
	cut                 bool               // The link is cut.
	breaks              int                // Answers end after so many bytes, unless it is 0.
	missing             *series.ShardSet   // can't be read in the region
	refuses             bool               // The standby can't store anything.
	exemplars, metadata int                // that the standby has received
	kept                time.Duration      // for how long the standby keeps samples that were not folded
	stored              int                // samples that it has received as the region has stored them
	mute                bool               // The nodes of the standby can't agree.
	life                context.CancelFunc // ends the follower
	ended               chan error

	groups, mirrored *catalog.Catalog // of the region and of the standby
	clusterID        string           // of the region
	groupsErr        error            // The region can't read its groups.
	mirrors          int              // calls of Options.Mirror
}

// site is a store.
type site struct {
	*storagetest.Oracle
	known map[string]series.Ref
}

func (s *site) Refs(ctx context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error) {
	refs, err := s.Oracle.Refs(ctx, nil, sets)
	for i, r := range refs {
		s.known[string(sets[i])] = r
	}
	return append(dst, refs...), err
}

func (s *site) Find(dst []series.Ref, sets []series.Labels) []series.Ref {
	for _, set := range sets {
		dst = append(dst, s.known[string(set)])
	}
	return dst
}

func (s *site) Active() int { return len(s.known) }

// pieces is a number of active series for which samples are read in several pieces.
func pieces() int { return 5000 }

// oraclePoller polls the region for half of the shards, and sometimes for none.
type oraclePoller struct{ *world }

func (w *oraclePoller) Poll(shards *series.ShardSet, mint, maxt int64, known func(series.Ref) bool, visit feed.Visit) (*series.ShardSet, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	own, some := &series.ShardSet{Bits: shards.Bits}, false
	for s := range shards.All() {
		if s%2 == 1 && (w.missing == nil || !w.missing.Contains(s)) {
			own.Add(s)
			some = true
		}
	}
	if !some {
		return nil, nil
	}
	set, err := w.region.Select(context.Background(), series.Selector{Mint: mint, Maxt: maxt, Shards: own})
	if err != nil {
		return nil, err
	}
	for set.Next() {
		s := set.At()
		ref := w.region.known[string(s.Labels)]
		if known(ref) {
			s.Labels = nil
		}
		var ts []int64
		var vs []float64
		if len(s.Chunks) == 1 && s.Fingerprint%2 == 0 {
			if ts, vs, err = chunk.Decode(nil, nil, s.Chunks[0]); err != nil {
				return nil, err
			}
			s.Chunks = nil
		}
		if err := visit(ref, s, ts, vs); err != nil {
			return nil, err
		}
	}
	if w.rng.IntN(4) == 0 { // Some samples have left the memory meanwhile.
		return nil, nil
	}
	return own, set.Err()
}

// newWorld starts a world, after setup has changed it.
func newWorld(t *testing.T, seed uint64, setup ...func(*world)) *world {
	w := &world{
		t: t, rng: rand.New(rand.NewPCG(seed, 1)), log: changes.New(), state: NewState(), kept: 6 * time.Hour,
		region: site{storagetest.NewOracle(), map[string]series.Ref{}}, copy: site{storagetest.NewOracle(), map[string]series.Ref{}},
		groups: &catalog.Catalog{}, mirrored: &catalog.Catalog{}, clusterID: "first",
	}
	opts := source.Options{
		Groups: func(context.Context) (c *catalog.Catalog, err error) {
			w.set(func() { c, err = w.groups, w.groupsErr })
			return c, err
		},
		ClusterID: func() (id string) {
			w.set(func() { id = w.clusterID })
			return id
		},
		Region: "shanghai", Retention: func() time.Duration { return 6 * time.Hour },
		Reporter: &feed.Reporter{
			Deletions: &w.erased,
			Changed: func(_ context.Context, before map[placement.NodeID]changes.Stamp) (feed.Changed, error) {
				w.mu.Lock()
				defer w.mu.Unlock()
				id := placement.NodeID{}
				now, spans := w.log.Since(before[id])
				c := feed.Changed{Stamps: map[placement.NodeID]changes.Stamp{id: now}, Complete: now.Life == before[id].Life}
				if c.Complete {
					c.Spans = spans
				}
				return c, nil
			},
			First: func(context.Context) int64 { return math.MinInt64 },
		},
		Poller: func() feed.Poller {
			w.pollers.Add(1)
			return &oraclePoller{w}
		},
		Metadata: func(context.Context) ([]frame.Metadata, error) {
			return []frame.Metadata{{Metric: "m", Type: "gauge"}}, nil
		},
		Exemplars: func(context.Context, int64, int64) ([]frame.ExemplarSeries, error) {
			x := frame.Exemplar{T: 1, V: 2, Labels: series.FromStrings("trace_id", "x")}
			return []frame.ExemplarSeries{{Labels: series.FromStrings("__name__", "m", "i", "1"), Exemplars: []frame.Exemplar{x}}}, nil
		},
		Active: pieces, Read: func(ctx context.Context, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, *series.ShardSet, error) {
			if w.afterRead != nil {
				defer w.afterRead(ctx, feed.TimeRange{Mint: mint, Maxt: maxt, Partitions: feed.PartitionsOf(shards)})
			}
			w.mu.Lock()
			defer w.mu.Unlock()
			var missing *series.ShardSet
			if w.missing != nil {
				none, gone := series.ShardSet{Bits: shards.Bits}, *w.missing
				missing = &none
				for s := range shards.All() {
					if gone.Contains(s) {
						missing.Add(s)
					}
				}
				seen := none
				if shards = shards.Without(&seen); shards == nil {
					return nil, missing, nil
				}
			}
			set, err := w.region.Select(ctx, series.Selector{Mint: mint, Maxt: maxt, Shards: shards})
			return set, missing, err
		},
	}
	w.serves = &opts
	w.settings = Settings{URLs: []string{"http://sh-1", "http://sh-2"}, Client: &http.Client{Transport: w}, Every: time.Minute, Rate: 1 << 20}
	w.size = 1
	for _, change := range setup {
		change(w)
	}
	w.sources = map[string]*source.Source{"sh-2": source.New(opts), "sh-3": source.New(opts)}
	w.start()
	t.Cleanup(w.stop)
	return w
}

// start starts the nodes of the standby.
func (w *world) start() {
	writer, err := ingest.NewWriter(&w.copy, ingest.Options{MaxFuture: time.Hour})
	require.NoError(w.t, err)
	opts := Options{
		Region: "shanghai", State: w.state, Retention: func() feed.Retention { return feed.Retention{Samples: w.kept, Longest: 6 * time.Hour} },
		Groups: func() (c *catalog.Catalog) {
			w.set(func() { c = w.mirrored })
			return c
		},
		Mirror: w.mirror,
		Import: func(ctx context.Context, of feed.TimeRange, blocks [][]byte) error {
			w.mu.Lock()
			defer w.mu.Unlock()
			if w.refuses {
				return errors.New("no room")
			}
			set := wire.StoredIn(blocks)
			for set.Next() {
				refs, err := w.copy.Refs(ctx, nil, []series.Labels{set.At().Labels})
				require.NoError(w.t, err)
				f := &frame.Frame{}
				it := chunk.NewIterator(set.At().Chunks)
				for typ := it.Seek(of.Mint); typ != chunkenc.ValNone && it.AtT() <= of.Maxt; typ = it.Next() {
					s := it.Sample()
					f.Refs, f.Times, f.Values = append(f.Refs, refs[0]), append(f.Times, s.T), append(f.Values, s.V)
				}
				_, err = w.copy.Append(ctx, f)
				require.NoError(w.t, errors.Join(it.Err(), err))
				w.stored += len(f.Refs)
			}
			return set.Err()
		},
		Appender: gated{w, writer},
		Delete: func(ctx context.Context, d *feed.Deletion) error {
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.copy.Delete(ctx, d.Mint, d.Maxt, d.Matchers...)
		},
		Store: feed.Store{Active: pieces, Read: func(ctx context.Context, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, *series.ShardSet, error) {
			w.mu.Lock()
			defer w.mu.Unlock()
			set, err := w.copy.Select(ctx, series.Selector{Mint: mint, Maxt: maxt, Shards: shards})
			return set, nil, err
		}},
		Propose: func(_ context.Context, _ string, command []byte) ([]byte, error) {
			w.mu.Lock()
			defer w.mu.Unlock()
			if w.mute {
				return nil, errors.New("no quorum")
			}
			return w.state.Apply(command), nil
		},
	}

	ctx, cancel := context.WithCancel(context.Background())
	w.life, w.ended, w.followers = cancel, make(chan error, w.size), nil
	for i, node := range newFakeNodes(w.t, w.size) {
		opts, settings := opts, w.settings
		opts.Leads = func() bool { return i == 0 }
		opts.cluster = NewCluster(node, w.state)
		if w.configure != nil {
			w.configure(i, &opts, &settings)
		}
		f := New(opts)
		f.Set(settings)
		w.followers = append(w.followers, f)
	}
	for _, f := range slices.Backward(w.followers) {
		synctest.Wait() // The leader finds the others running.
		go func() { w.ended <- f.Run(ctx) }()
	}
}

func (w *world) stop() {
	w.life()
	for range w.followers {
		require.NoError(w.t, <-w.ended)
	}
}

// set changes the world.
func (w *world) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

// gated is an appender that may refuse.
type gated struct {
	world *world
	to    ingest.Appender
}

func (g gated) Append(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
	g.world.mu.Lock()
	defer g.world.mu.Unlock()
	if g.world.refuses {
		return ingest.Result{}, &ingest.Error{Reason: ingest.StoreUnavailable}
	}
	g.world.exemplars += len(b.Exemplars)
	g.world.metadata += len(b.Metadata)
	return g.to.Append(ctx, b)
}

// RoundTrip is the link.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	w.mu.Lock()
	cut, breaks := w.cut || r.URL.Host == "sh-1", w.breaks
	w.mu.Unlock()
	if cut {
		return nil, errors.New("no route to host")
	}
	if breaks == 0 {
		breaks = math.MaxInt
	}
	from, to := io.Pipe()
	out := &pipeWriter{to: to, left: breaks, bytes: &w.bytes, header: http.Header{}, begun: make(chan int, 1)}
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.sources[r.URL.Host].ServeHTTP(out, r)
		out.WriteHeader(http.StatusOK)
		_ = to.Close()
	}()
	stop := context.AfterFunc(r.Context(), func() { _ = from.CloseWithError(r.Context().Err()) })
	return &http.Response{StatusCode: <-out.begun, Header: out.header, Body: body{from, func() { stop(); _ = from.Close(); <-done }}, Request: r}, nil
}

type body struct {
	io.Reader
	end func()
}

func (b body) Close() error {
	b.end()
	return nil
}

// pipeWriter is a response that may break off.
type pipeWriter struct {
	to     *io.PipeWriter
	left   int
	bytes  *atomic.Int64
	header http.Header
	begun  chan int
	once   sync.Once
}

func (r *pipeWriter) Header() http.Header { return r.header }

func (r *pipeWriter) WriteHeader(status int) { r.once.Do(func() { r.begun <- status }) }

func (r *pipeWriter) Write(p []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	r.bytes.Add(int64(len(p)))
	if r.left -= len(p); r.left < 0 {
		_ = r.to.CloseWithError(io.ErrUnexpectedEOF)
		return 0, io.ErrClosedPipe
	}
	return r.to.Write(p)
}

// write writes some samples to the region, most of them new.
func (w *world) write(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f := &frame.Frame{}
	for range 1 + w.rng.IntN(20) {
		ls := series.FromStrings("__name__", "m", "i", fmt.Sprint(w.rng.IntN(30)))
		refs, err := w.region.Refs(context.Background(), nil, []series.Labels{ls})
		require.NoError(w.t, err)
		at := now.UnixMilli() - w.rng.Int64N(1000)
		if w.rng.IntN(10) == 0 {
			at -= w.rng.Int64N((5 * time.Hour).Milliseconds())
		}
		f.Refs, f.Times, f.Values = append(f.Refs, refs[0]), append(f.Times, at), append(f.Values, float64(w.rng.IntN(1000)))
	}
	_, err := w.region.Append(context.Background(), f)
	require.NoError(w.t, err)
	for _, t := range f.Times {
		w.log.Add(series.Span{Mint: t, Maxt: t})
	}
}

// put writes a sample that no change is recorded for.
func (w *world) put(ls series.Labels, t int64, v float64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	refs, err := w.region.Refs(context.Background(), nil, []series.Labels{ls})
	require.NoError(w.t, err)
	_, err = w.region.Append(context.Background(), &frame.Frame{Refs: refs, Times: []int64{t}, Values: []float64{v}})
	require.NoError(w.t, err)
}

// received returns how many bytes the standby has received.
func (w *world) received() int64 { return w.bytes.Load() }

// samples returns all samples of a site.
func (w *world) samples(s *site) map[string]float64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	set, err := s.Select(context.Background(), series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64})
	require.NoError(w.t, err)
	all := map[string]float64{}
	for set.Next() {
		it := chunk.NewIterator(set.At().Chunks)
		for it.Next() != chunkenc.ValNone {
			t, v := it.At()
			all[fmt.Sprint(set.At().Labels, t)] = v
		}
		require.NoError(w.t, it.Err())
	}
	return all
}

// lacks returns how many of the region's samples the standby lacks, or has with other values.
func (w *world) lacks() (n int) {
	has := w.samples(&w.copy)
	for key, v := range w.samples(&w.region) {
		if got, ok := has[key]; !ok || got != v {
			n++
		}
	}
	return n
}
