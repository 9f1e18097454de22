package quota

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

type directory struct{ limited []*scope.User }

func (*directory) ByOwner(string) (*scope.User, bool) { return nil, false }
func (d *directory) Limited() []*scope.User           { return d.limited }

func user(name string, limit int, forced ...string) *scope.User {
	return &scope.User{Name: name, Scope: scope.New(labels.FromStrings(forced...), nil), Limits: scope.Limits{ActiveSeries: limit}}
}

// node is a Writer with Quotas on a real storage.
type node struct {
	t        *testing.T
	db       *storage.DB
	close    func()
	writer   *ingest.Writer
	registry *prometheus.Registry
	users    atomic.Pointer[directory]
}

func newNode(t *testing.T, fs vfs.FS, opts Options, users ...*scope.User) *node {
	db, err := storage.Open("data", storage.Options{FS: fs})
	require.NoError(t, err)
	n := &node{t: t, db: db, registry: prometheus.NewPedanticRegistry()}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = db.Run(ctx) }) // A failure makes the writes fail.
	n.close = func() {
		cancel()
		running.Wait()
		require.NoError(t, db.Close())
	}
	n.users.Store(&directory{users})
	opts.Store, opts.Registerer, opts.Users = db, n.registry, func() scope.Directory { return n.users.Load() }
	q, err := New(opts)
	require.NoError(t, err)
	n.writer, err = ingest.NewWriter(db, ingest.Options{Quotas: q})
	require.NoError(t, err)
	return n
}

type sets []series.Labels

func (s sets) AppendPairs(dst []series.Pair, run int) ([]series.Pair, error) {
	for name, value := range s[run].All() {
		dst = append(dst, series.Pair{Name: name, Value: value})
	}
	return dst, nil
}

var hasher = ingest.NewHasher()

// write writes the series with the numbers in [from, to), as a forwarded batch, and returns how many were accepted.
func (n *node) write(from, to int, ls ...string) int {
	b, all := &ingest.Batch{}, sets{}
	for i := range uint32(to - from) {
		set := series.FromStrings(append([]string{"__name__", "m", "i", fmt.Sprint(from + int(i))}, ls...)...)
		all, b.Runs = append(all, set), append(b.Runs, ingest.Run{Key: hasher.Sum(set), Floats: ingest.Span{From: i, To: i + 1}})
		b.Times, b.Values = append(b.Times, time.Now().UnixMilli()), append(b.Values, 1)
	}
	b.Source = all
	res, err := n.writer.Coordinate(n.t.Context(), b)
	if err != nil {
		n.t.Error(err)
	}
	rejected := 0
	for _, r := range res.Rejections {
		if r.Reason == ingest.TooManyUserSeries {
			rejected += r.Counts.Samples
		}
	}
	if rejected+res.Written.Samples != len(all) {
		n.t.Errorf("the result of %d samples is %+v", len(all), res)
	}
	for i, ref := range n.db.Find(nil, all) {
		if !b.Runs[i].Refused && ref == 0 {
			n.t.Errorf("%s is neither refused nor stored", all[i])
		}
	}
	return res.Written.Samples
}

func TestLimitOutlastsRestartAndFollowsReload(t *testing.T) {
	fs, a := vfs.NewMem(), user("a", 100, "team", "a")
	n := newNode(t, fs, Options{}, a)
	require.Equal(t, 100, n.write(0, 150, "team", "a"))
	require.Equal(t, 150, n.write(0, 150, "team", "b"))
	n.close()

	n = newNode(t, fs, Options{}, a)
	defer n.close()
	require.Equal(t, 50, n.write(50, 200, "team", "a"), "known series are accepted")
	n.users.Store(&directory{[]*scope.User{user("a", 120, "team", "a"), user("b", 10, "team", "b")}})
	require.Equal(t, 20, n.write(200, 300, "team", "a"))
	require.Equal(t, 150, n.write(0, 200, "team", "b"))
	require.NoError(t, testutil.GatherAndCompare(n.registry, bytes.NewBufferString(`
# HELP barograph_quota_active_series_limit This node's share of a user's limits.active_series, by user.
# TYPE barograph_quota_active_series_limit gauge
barograph_quota_active_series_limit{user="a"} 120
barograph_quota_active_series_limit{user="b"} 10
`), "barograph_quota_active_series_limit"))
	n.users.Store(&directory{})
	require.Equal(t, 100, n.write(300, 400, "team", "a"))
}

func TestRemovedSeriesMakeRoom(t *testing.T) {
	n := newNode(t, vfs.NewMem(), Options{}, user("a", 100, "team", "a"))
	defer n.close()
	require.Equal(t, 100, n.write(0, 150, "team", "a"))
	require.NoError(t, n.db.Flush(t.Context()))
	for i := range time.Duration(3) {
		n.db.Maintain(t.Context(), time.Now().Add((1+i)*time.Hour))
	}
	require.Equal(t, 100, n.write(200, 350, "team", "a"))
}

func TestSeriesMustFitEveryQuota(t *testing.T) {
	n := newNode(t, vfs.NewMem(), Options{}, user("all", 150, "team", "a"), user("same", 1000, "team", "a"),
		user("dev", 50, "env", "dev", "team", "a"), user("small", 5, "env", "dev", "team", "a", "zone", "z"))
	defer n.close()
	require.Equal(t, 70, n.write(0, 70, "env", "dev", "team", "b"))
	require.Equal(t, 60, n.write(0, 60, "env", "prod", "team", "a"))
	require.Equal(t, 5, n.write(0, 70, "env", "dev", "team", "a", "zone", "z"))
	require.Equal(t, 45, n.write(0, 70, "env", "dev", "team", "a"))
	require.Equal(t, 40, n.write(0, 70, "team", "a"))
}

func TestConcurrentWritesFillTheQuotaExactly(t *testing.T) {
	n := newNode(t, vfs.NewMem(), Options{}, user("a", 1000, "team", "a"))
	defer n.close()
	var writers sync.WaitGroup
	for i := range 16 {
		writers.Go(func() { n.write(150*i, 150*i+300, "team", "a") })
	}
	writers.Wait()
	require.Equal(t, 1000, n.db.Active())
}

func TestSeriesOfFormerShardsDoNotCount(t *testing.T) {
	self, other := []placement.Replica{{Node: placement.NodeID{1}}}, []placement.Replica{{Node: placement.NodeID{2}}}
	p := &placement.Placement{Epoch: 1, Bits: 1, Shards: [][]placement.Replica{self, self}, Forwarding: true}
	n := newNode(t, vfs.NewMem(), Options{Self: self[0].Node, Placement: func() *placement.Placement { return p }}, user("a", 1000, "team", "a"))
	defer n.close()
	require.Equal(t, 800, n.write(0, 800, "team", "a"))
	p = &placement.Placement{Epoch: 2, Bits: 1, Shards: [][]placement.Replica{self, other}, Forwarding: true}
	kept := 0
	for i := range 800 {
		if series.FromStrings("__name__", "m", "i", fmt.Sprint(i), "team", "a").Fingerprint().Shard(1) == 0 {
			kept++
		}
	}
	require.Equal(t, 500-kept, n.write(800, 2000, "team", "a"))
}
