package backup

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/backup/restore"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers/peerstest"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	testCluster = "cluster"
	testSeries  = 12
)

// samples are the timestamps of each series, sorted. A sample's value is its timestamp.
type samples map[string][]int64

// world is a cluster in memory whose nodes all read the same samples. It runs in a bubble.
type world struct {
	t         *testing.T
	nodes     []*testNode
	peers     *peerstest.Cluster
	state     *State
	deletions feed.Deletions
	deleting  atomic.Bool
	fs        *vfs.MemFS
	faults    *faults
	skew      atomic.Int64 // of the nodes' clocks, as a time.Duration
	archive   *archive.Archive
	bucket    bucket.Bucket
	settings  Settings
	retention time.Duration

	mu struct {
		sync.Mutex
		samples    samples
		log        *changes.Journal
		keptFrom   int64
		unreadable feed.Partitions
		postponed  bool
		// readCost is how long a read takes, and reading is the sum of that.
		readCost, reading time.Duration
		reads             map[int]int // by node
		rules             string
	}
}

// testNode is a node with a Backup. It is down until it is started.
type testNode struct {
	*peerstest.Node
	w      *world
	index  int
	backup *Backup
	stop   func()
}

func newWorld(t *testing.T, nodes int) *world {
	w := &world{t: t, state: NewState(), fs: vfs.NewMem(), retention: 800 * 24 * time.Hour}
	w.faults = &faults{}
	disk := errorfs.Wrap(laggingFS{w.fs, &w.faults.lag}, w.faults)
	w.settings = Settings{Bucket: bucket.Config{URL: "/backup", FS: disk}, Interval: 5 * time.Minute, Keep: 72 * time.Hour}
	require.NoError(t, w.fs.MkdirAll("/backup", 0o700))
	var err error
	w.bucket, err = bucket.Open(bucket.Config{URL: "/backup", FS: w.fs})
	require.NoError(t, err)
	w.archive = archive.New(w.bucket, testCluster)
	w.mu.samples, w.mu.log, w.mu.reads = samples{}, changes.NewJournal(false), map[int]int{}

	p, err := placement.Bootstrap(8, min(nodes, 2), peerstest.Members(nodes))
	require.NoError(t, err)
	w.peers = peerstest.New(p)
	w.peers.SetState(StateName, w.state)
	for i := range nodes {
		n := &testNode{Node: w.peers.Add(), w: w, index: i}
		n.SetDown(true)
		w.nodes = append(w.nodes, n)
	}

	t.Cleanup(func() {
		for _, n := range w.nodes {
			n.kill()
		}
	})
	return w
}

// locked calls f with the lock held.
func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) clock() time.Time { return time.Now().Add(time.Duration(w.skew.Load())) }

func (w *world) startAll() {
	for _, n := range slices.Backward(w.nodes) { // The leader is last.
		n.start(w.settings)
	}
}

func (n *testNode) start(settings Settings) {
	w := n.w
	n.Reset()
	n.backup = New(Options{
		Peers: n, State: w.state, ClusterID: func() string { return testCluster }, Name: "test",
		Changes: &feed.Reporter{Changed: w.changed, First: w.first, Deletions: &w.deletions},
		Store:   feed.Store{Read: n.read},
		Catalog: func(context.Context) (c *catalog.Catalog, _ error) {
			w.locked(func() {
				c = &catalog.Catalog{RuleGroups: []catalog.RuleGroup{{Namespace: "a", Name: "b", Definition: w.mu.rules}}}
			})
			return c, nil
		},
		KeptFrom: func(now time.Time) (t int64) {
			w.locked(func() { t = max(w.mu.keptFrom, now.Add(-w.retention).UnixMilli()) })
			return t
		},
		Retention: func() feed.Retention { return feed.Retention{Samples: w.retention, Longest: w.retention} }, Now: w.clock,
		Deleting: w.deleting.Load,
	})
	n.backup.Set(&settings)
	n.SetDown(false)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- n.backup.Run(ctx) }()
	n.stop = func() {
		cancel()
		require.NoError(w.t, <-done)
	}
}

func (n *testNode) kill() {
	if n.stop != nil {
		n.SetDown(true)
		n.stop()
		n.stop = nil
	}
}

func (w *world) changed(_ context.Context, before map[placement.NodeID]changes.Stamp) (feed.Changed, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	h := w.mu.log.History(before[peerstest.ID(0)])
	c := feed.Changed{Stamps: map[placement.NodeID]changes.Stamp{peerstest.ID(0): h.Now}, Postponed: w.mu.postponed}
	if c.Complete = !changes.Unknown(h.Added); c.Complete {
		c.Spans, c.Rewritten = h.Added, h.Rewritten
	}
	return c, nil
}

func (w *world) first(context.Context) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	first := time.Now().UnixMilli()
	for _, ts := range w.mu.samples {
		first = min(first, ts[0])
	}
	return first
}

func (n *testNode) read(_ context.Context, shards *series.ShardSet, mint, maxt int64) (chunk.SeriesSet, *series.ShardSet, error) {
	w := n.w
	var cost time.Duration
	w.locked(func() { cost = w.mu.readCost })
	time.Sleep(cost)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mu.reads[n.index]++
	w.mu.reading += cost
	var all []chunk.Series
	var missing *series.ShardSet
	if !w.mu.unreadable.Empty() {
		missing = w.mu.unreadable.Shards().Intersect(shards)
	}
	for name, ts := range w.mu.samples {
		ls := series.FromStrings("__name__", name)
		s := chunk.Series{Fingerprint: ls.Fingerprint(), Labels: ls}
		if !shards.Has(s.Fingerprint) || missing != nil && missing.Has(s.Fingerprint) {
			continue
		}
		from, _ := slices.BinarySearch(ts, mint)
		to, _ := slices.BinarySearch(ts, maxt+1)
		for part := range slices.Chunk(ts[max(from-2, 0):min(to+2, len(ts))], 120) { // Chunks are not cut to the range.
			vs := make([]float64, len(part))
			for i, t := range part {
				vs[i] = float64(t)
			}
			c, _ := chunk.EncodeFloats(nil, part, vs)
			s.Chunks = append(s.Chunks, c)
		}
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b chunk.Series) int { return series.Compare(a.Fingerprint, a.Labels, b.Fingerprint, b.Labels) })
	return chunk.SetOf(all), missing, nil
}

func seriesName(i int) string { return fmt.Sprint("series_", i) }

func (s samples) add(name string, t int64) {
	if i, found := slices.BinarySearch(s[name], t); !found {
		s[name] = slices.Insert(s[name], i, t)
	}
}

func (w *world) logLocked(cause changes.Cause, s series.Span) {
	e := &changes.Entry{Cause: cause, Spans: []series.Span{s}}
	w.mu.log.Begin(e)
	w.mu.log.End(e, e.Spans)
}

// write writes a sample of each series.
func (w *world) write(at time.Time) {
	w.locked(func() {
		for i := range testSeries {
			w.mu.samples.add(seriesName(i), at.UnixMilli())
		}
		w.logLocked(changes.Written, series.Span{Mint: at.UnixMilli(), Maxt: at.UnixMilli()})
	})
}

// history writes samples at some interval for a past period.
func (w *world) history(length, interval time.Duration) {
	for ago := length; ago > 0; ago -= interval {
		w.write(time.Now().Add(-ago))
	}
}

// live writes a sample each minute for some time.
func (w *world) live(d time.Duration) {
	for range d / time.Minute {
		w.write(time.Now())
		time.Sleep(time.Minute)
	}
}

// remove removes samples of a series without a reason.
func (w *world) remove(name string, s series.Span) {
	w.locked(func() {
		w.mu.samples[name] = slices.DeleteFunc(w.mu.samples[name], func(t int64) bool { return s.Mint <= t && t <= s.Maxt })
		maps.DeleteFunc(w.mu.samples, func(_ string, ts []int64) bool { return len(ts) == 0 })
		w.logLocked(changes.Rewritten, s)
	})
}

// drop drops the days before a time, as the limit on the size does.
func (w *world) drop(before time.Time) {
	end := series.Aligned(before.UnixMilli(), day).Mint
	w.locked(func() { w.mu.keptFrom = max(w.mu.keptFrom, end) })
	for i := range testSeries {
		w.remove(seriesName(i), series.Span{Mint: math.MinInt64, Maxt: end - 1})
	}
}

// delete removes samples as a user does.
func (w *world) delete(name string, s series.Span) {
	w.remove(name, s)
	w.record(name, s)
}

// record is the second half of a deletion.
func (w *world) record(name string, s series.Span) {
	d := feed.Deletion{Span: s, Matchers: []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, "__name__", name)}}
	require.Empty(w.t, w.deletions.Apply(feed.Record(w.clock(), d)))
}

// forget has the nodes forget their changes, as they do in a restart before finalizing.
func (w *world) forget() { w.locked(func() { w.mu.log = changes.NewJournal(false) }) }

func (w *world) truth() samples {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := samples{}
	for name, ts := range w.mu.samples {
		all[name] = slices.Clone(ts)
	}
	return all
}

// Add implements restore.Sink.
func (s samples) Add(one chunk.Series) error {
	for _, c := range one.Chunks {
		ts, vs, err := chunk.Decode(nil, nil, c)
		if err != nil {
			return err
		}
		for i, t := range ts {
			if vs[i] != float64(t) {
				return fmt.Errorf("%s has the value %v at %d", one.Labels, vs[i], t)
			}
			for _, name := range one.Labels.All() {
				s.add(string(name), t)
			}
		}
	}
	return nil
}

// Flush implements restore.Sink.
func (s samples) Flush() error { return nil }

func (w *world) open(asOf int64) *restore.Backup {
	w.t.Helper()
	clusters, err := restore.NewSource(w.bucket, restore.Options{}).Clusters(w.t.Context())
	require.NoError(w.t, err)
	b, err := clusters[0].Open(w.t.Context(), asOf)
	require.NoError(w.t, err)
	require.Empty(w.t, b.Losses)
	return b
}

func (w *world) newest() *archive.Manifest { return w.open(math.MaxInt64).Manifest }

// restored returns the samples that a restore sends.
func (w *world) restored(asOf int64) samples {
	w.t.Helper()
	p, err := w.open(asOf).Plan(w.t.Context(), restore.Selection{Span: series.Always()}, math.MinInt64)
	require.NoError(w.t, err)
	got := samples{}
	losses, err := p.Run(w.t.Context(), got, func(int64) {})
	require.NoError(w.t, err)
	require.Empty(w.t, losses)
	return got
}

// requireSame compares samples without printing all of them.
func (w *world) requireSame(want, got samples) {
	w.t.Helper()
	require.ElementsMatch(w.t, slices.Collect(maps.Keys(want)), slices.Collect(maps.Keys(got)))
	for name, ts := range want {
		require.True(w.t, slices.Equal(ts, got[name]), "%s has %d samples in the backup, and %d in the cluster", name, len(got[name]), len(ts))
	}
}

// requireCurrent requires that the newest backup is complete, and has what the cluster has.
func (w *world) requireCurrent() {
	w.t.Helper()
	require.True(w.t, w.newest().Complete)
	w.requireSame(w.truth(), w.restored(math.MaxInt64))
}

// damage returns what any manifest names, but the bucket lacks.
func (w *world) damage() []restore.Damage {
	w.t.Helper()
	c, err := w.open(math.MaxInt64).NewCheck(w.t.Context(), false)
	require.NoError(w.t, err)
	damage, err := c.Run(w.t.Context(), func(int64) {})
	require.NoError(w.t, err)
	return damage
}

// keys returns the keys in a directory of the archive.
func (w *world) keys(dir string) []string {
	w.t.Helper()
	all, err := w.archive.Keys(w.t.Context())
	require.NoError(w.t, err)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(key string) bool { return !strings.HasPrefix(key, dir) })
}

// segments returns those of the newest manifest.
func (w *world) segments() (all []archive.Segment) {
	w.t.Helper()
	for _, d := range w.newest().Days {
		segments, err := w.archive.Segments(w.t.Context(), d)
		require.NoError(w.t, err)
		all = append(all, segments...)
	}
	return all
}

// now requests a round through a node.
func (w *world) now(node int) Summary {
	w.t.Helper()
	s, err := w.nodes[node].backup.Now(w.t.Context(), Request{})
	require.NoError(w.t, err)
	return s
}

// reads counts the reads so far, including those of a round that is due at this very moment.
func (w *world) reads() (n int) {
	synctest.Wait()
	w.locked(func() {
		for _, each := range w.mu.reads {
			n += each
		}
	})
	return n
}
