package repair

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const retention = 20 * 24 * time.Hour

// sample is a sample of a series that is only known by its fingerprint.
type sample struct {
	fp series.Fingerprint
	t  int64
}

// world has some nodes with the same samples.
type world struct {
	t         *testing.T
	placement *placement.Placement
	nodes     map[placement.NodeID]*member
	// aged makes the nodes store everything before this month as merged months, and share their checks.
	aged bool

	mu      sync.Mutex
	changed chan struct{}
}

type member struct {
	*Repairer // for calls by the test
	running   atomic.Pointer[Repairer]
	world     *world
	id        placement.NodeID
	disk      vfs.FS
	reg       *prometheus.Registry
	stop      func()

	// Guarded by world.mu.
	samples map[sample]bool
	dead    bool
	fail    error
	lost    map[placement.NodeID]placement.HintLoss
	fetched int
	dropped []string
	read    map[sample]int // how often the row of each sample was read for digests
	fetches []TimeRange
	corrupt *series.Span // the times of a corrupt part that is still in use
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, placement: three(t), nodes: map[placement.NodeID]*member{}, changed: make(chan struct{})}
	for i := range 3 {
		disk := vfs.NewMem()
		require.NoError(t, disk.MkdirAll("data", 0o755))
		m := &member{world: w, id: node(i + 1), disk: disk, samples: map[sample]bool{}, lost: map[placement.NodeID]placement.HintLoss{}}
		w.nodes[m.id] = m
	}
	return w
}

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
	close(w.changed)
	w.changed = make(chan struct{})
}

// start runs the node's Repairer until stop is called.
func (m *member) start() {
	w := m.world
	m.reg = prometheus.NewRegistry()
	r, err := New(Options{Self: m.id, Cluster: m, Store: m, Hints: m, Replica: m, Dir: "data", FS: m.disk, Registerer: m.reg})
	require.NoError(w.t, err)
	m.Repairer = r
	m.running.Store(r)
	ctx, cancel := context.WithCancel(w.t.Context())
	done := make(chan error, 1)
	go func() { done <- r.Run(ctx) }()
	m.stop = func() {
		m.running.Store(nil)
		cancel()
		require.NoError(w.t, <-done)
	}
}

func locked[T any](w *world, f func() T) T {
	w.mu.Lock()
	defer w.mu.Unlock()
	return f()
}

func (m *member) Placement() *placement.Placement {
	return locked(m.world, func() *placement.Placement { return m.world.placement })
}

func (m *member) Changed() <-chan struct{} {
	return locked(m.world, func() <-chan struct{} { return m.world.changed })
}

func (m *member) Alive(id placement.NodeID) bool {
	return locked(m.world, func() bool { return !m.world.nodes[id].dead })
}

func (m *member) Call(ctx context.Context, to placement.NodeID, method string, req []byte) ([]byte, error) {
	fail := locked(m.world, func() error { return m.world.nodes[to].fail })
	other := m.world.nodes[to].running.Load()
	switch {
	case to == m.id:
		return nil, errors.New("a node called itself")
	case fail != nil:
		return nil, fail
	case other == nil:
		return nil, errors.New("it does not run")
	case method == checkMethod:
		return other.serveCheck(ctx, m.id, req)
	case method == LostMethod:
		return other.ServeLost(ctx, m.id, req)
	case method == RepairedMethod:
		return other.ServeRepaired(ctx, m.id, req)
	}
	return other.Serve(ctx, req)
}

func (m *member) Reporters() (ids []placement.NodeID) {
	m.world.mu.Lock()
	defer m.world.mu.Unlock()
	for id, n := range m.world.nodes {
		if _, ok := n.lost[m.id]; ok {
			ids = append(ids, id)
		}
	}
	return ids
}

func (m *member) Lost(id placement.NodeID) (placement.HintLoss, bool) {
	m.world.mu.Lock()
	defer m.world.mu.Unlock()
	l, ok := m.lost[id]
	return l, ok
}

func (m *member) Repaired(id placement.NodeID, l placement.HintLoss) error {
	m.world.mu.Lock()
	defer m.world.mu.Unlock()
	if m.lost[id] == l {
		delete(m.lost, id)
	}
	return nil
}

func (m *member) DropParts(_ context.Context, parts []string) error {
	m.world.mu.Lock()
	defer m.world.mu.Unlock()
	m.dropped = append(m.dropped, parts...)
	return nil
}

func (*member) KeptFrom(now time.Time) int64                                 { return now.Add(-retention).UnixMilli() }
func (*member) Active() int                                                  { return 0 }
func (*member) Deleting() bool                                               { return false }
func (*member) Incomplete(series.Span) []placement.NodeID                    { return nil }
func (*member) Unrecoverable(context.Context, *series.ShardSet, int64) error { return nil }

func (m *member) Digests(_ context.Context, query series.DigestQuery) ([]series.Digest, error) {
	q := DigestRequest(query)
	m.world.mu.Lock()
	defer m.world.mu.Unlock()
	place := map[series.Shard]int{}
	for i, s := range list(q.Shards) {
		place[s] = i * q.slots()
	}
	out := make([]series.Digest, len(place)*q.slots())
	for s := range m.samples {
		if m.read != nil && q.Shards.Has(s.fp) && m.world.extentOf(s).Overlaps(series.Span{Mint: q.Mint, Maxt: q.Maxt}) {
			m.read[s]++
		}
		if s.t >= q.Mint && s.t <= q.Maxt && q.Shards.Has(s.fp) {
			h := fnv.New64()
			fmt.Fprint(h, s)
			out[place[s.fp.Shard(q.Shards.Bits)]+int((s.t-q.Mint)/q.Slot)].Add(series.Digest{Sum: h.Sum64(), Samples: 1})
		}
	}
	return out, nil
}

func (m *member) Fetch(_ context.Context, from placement.NodeID, s TimeRange, take Take) (n int64, err error) {
	m.world.mu.Lock()
	defer m.world.mu.Unlock()
	m.fetches = append(m.fetches, s)
	for o := range m.world.nodes[from].samples {
		if o.t >= s.Mint && o.t <= s.Maxt && s.Shards.Has(o.fp) {
			m.fetched++
			if !m.samples[o] {
				m.samples[o] = true
				n++
			}
		}
	}
	return n, take(int(n))
}

// everywhere adds samples of the last days to all nodes.
func (w *world) everywhere(days int) {
	now := time.Now().UnixMilli()
	for i := range int64(days) * 24 * 4 {
		s := sample{series.Fingerprint(i * 0x9e3779b97f4a7c1), now - i*hourMillis/4}
		for _, n := range w.nodes {
			n.samples[s] = true
		}
	}
}

// lose deletes a node's samples in a time range, but keeps one in n, or none if n is 0.
func (m *member) lose(from, to int64, n int) (lost int) {
	for s := range m.samples {
		if s.t >= from && s.t <= to && (n == 0 || s.t/(hourMillis/4)%int64(n) != 0) {
			delete(m.samples, s)
			lost++
		}
	}
	return lost
}

// same reports whether two nodes have the same samples up to some time.
func (w *world) same(a, b placement.NodeID, until int64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	of := func(n placement.NodeID) map[sample]bool {
		all := maps.Clone(w.nodes[n].samples)
		maps.DeleteFunc(all, func(s sample, _ bool) bool { return s.t > until })
		return all
	}
	return maps.Equal(of(a), of(b))
}

// wait waits for a condition, and returns how long that took.
func (w *world) wait(what string, most time.Duration, f func() bool) time.Duration {
	w.t.Helper()
	begin := time.Now()
	for !f() {
		if time.Since(begin) > most {
			w.t.Fatal(what)
		}
		time.Sleep(max(time.Second, most/200))
	}
	return time.Since(begin)
}

func inWorld(t *testing.T, f func(t *testing.T, w *world, one *member)) {
	bubble.Test(t, func(t *testing.T) {
		time.Sleep(100 * 24 * time.Hour) // A bubble's clock starts at midnight.
		w := newWorld(t)
		w.everywhere(15)
		f(t, w, w.nodes[node(1)])
	})
}

func (w *world) startAll() (stop func()) {
	for _, n := range w.nodes {
		n.start()
	}
	return func() {
		for _, n := range w.nodes {
			n.stop()
		}
	}
}

// Differences are found within a week, whichever node lacks samples, and only these are fetched.
func TestRounds(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, one *member) {
		old := time.Now().UnixMilli() - 10*dayMillis
		stop := w.startAll()
		defer func() { stop() }()
		passed := func() bool {
			c := one.calendar(time.Now())
			_, ok := c.pass()
			return ok
		}
		require.True(t, math.IsInf(one.passed(), 1))
		w.wait("a first pass", time.Hour, passed)
		require.Less(t, one.passed(), time.Hour.Seconds())
		require.Zero(t, one.fetched, "all nodes have the same samples")

		var lost int
		w.change(func() {
			lost = one.lose(old, old+3*hourMillis, 3)
			w.nodes[node(2)].lose(old+2*hourMillis, old+5*hourMillis, 0)
		})
		require.Positive(t, lost)
		until := time.Now().UnixMilli()
		stop()
		time.Sleep(pastEvery - 2*time.Hour)
		stop = w.startAll()
		w.wait("differences are found", 3*time.Hour, func() bool {
			return w.same(node(1), node(3), until) && w.same(node(2), node(3), until)
		})
		require.Less(t, one.fetched, 2*lost+100, "few other samples are fetched")
		require.LessOrEqual(t, one.passed(), (pastEvery + time.Hour).Seconds())
		require.Empty(t, one.Gaps())

		// The comparisons are known after a restart.
		stop()
		before := one.calendar(time.Now()).compared
		stop = w.startAll()
		require.Equal(t, before, one.calendar(time.Now()).compared)
	})
}

// Failing and dead nodes don't prevent a day from being compared with others.
func TestRoundsGoOn(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, one *member) {
		day := time.Now().UnixMilli() - 5*dayMillis
		w.change(func() {
			one.lose(day, day+dayMillis, 0)
			w.nodes[node(2)].fail = errors.New("no")
		})
		stop := w.startAll()
		defer stop()
		w.wait("it is fetched from the other", time.Hour, func() bool { return w.same(node(1), node(3), math.MaxInt64) })
		time.Sleep(time.Hour)
		require.True(t, math.IsInf(one.passed(), 1), "not all nodes were compared")
		w.change(func() { w.nodes[node(2)].dead = true })
		w.wait("all living nodes were compared", time.Hour, func() bool { return !math.IsInf(one.passed(), 1) })
	})
}

// Samples that a sender could not deliver are fetched at once. Then the sender forgets the loss, unless it has grown.
func TestMissed(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, one *member) {
		now := time.Now().UnixMilli()
		three := w.nodes[node(3)]
		w.change(func() {
			one.lose(now-30*hourMillis, now, 2)
			three.lost[one.id] = placement.HintLoss{From: now - 30*hourMillis, To: now, Number: 1}
			w.nodes[node(2)].fail = errors.New("no")
		})
		stop := w.startAll()
		defer stop()
		time.Sleep(time.Minute)
		require.Contains(t, three.lost, one.id, "a living node could not be asked")
		w.change(func() { w.nodes[node(2)].dead = true })
		w.wait("the gap is closed", lastWait+time.Minute, func() bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			return len(three.lost) == 0
		})
		require.True(t, w.same(node(1), node(3), math.MaxInt64))
		require.Zero(t, one.countGaps())

		// The loss changes during the repair.
		one.stop()
		defer one.start()
		w.change(func() {
			one.lose(now-hourMillis, now, 0)
			three.lost[one.id] = placement.HintLoss{From: now - hourMillis, To: now, Number: 2}
		})
		l, _, err := one.loss(t.Context(), three.id)
		require.NoError(t, err)
		w.change(func() { three.lost[one.id] = placement.HintLoss{From: now - hourMillis, To: now, Number: 3} })
		require.NoError(t, one.repaired(t.Context(), three.id, l))
		require.Contains(t, three.lost, one.id)
	})
}

// A time range that several nodes report is compared once.
func TestSameLossOfSeveralNodes(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, one *member) {
		defer w.startAll()()
		one.stop()
		defer one.start()
		now := time.Now().UnixMilli()
		comparisons := func(tellers ...int) float64 {
			w.change(func() {
				for _, i := range tellers {
					w.nodes[node(i)].lost[one.id] = placement.HintLoss{From: now - 30*hourMillis, To: now}
				}
			})
			before := testutil.ToFloat64(one.metrics.compared)
			clear(one.tried)
			require.True(t, one.repairGaps(t.Context(), w.placement))
			require.Empty(t, one.opts.Hints.Reporters())
			return testutil.ToFloat64(one.metrics.compared) - before
		}
		require.Equal(t, comparisons(2), comparisons(2, 3))
	})
}

// A node that lost acknowledged samples has them again only after a comparison with enough of the others. Until then
// others don't rely on it.
func TestForgot(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, one *member) {
		now := time.Now().UnixMilli()
		w.change(func() {
			one.lose(0, math.MaxInt64, 0)
			w.nodes[node(3)].dead = true
		})
		stop := w.startAll()
		defer func() { stop() }()
		gap := Gap{From: math.MinInt64, To: now, Forgot: true, Parts: []string{"a"}}
		require.NoError(t, one.Lacks(gap))
		<-one.Wake()
		w.wait("the samples of the other node are fetched", time.Minute, func() bool { return w.same(node(1), node(2), math.MaxInt64) })
		time.Sleep(time.Hour)
		require.Equal(t, []Gap{gap}, one.Gaps(), "the other node may lack samples, too")
		require.True(t, one.forgot(now-1000, now-1000))
		require.EqualValues(t, 1, one.countGaps())

		one.stop()
		one.start()
		require.Equal(t, []Gap{gap}, one.Gaps(), "the gap survives a restart")
		w.change(func() { w.nodes[node(3)].dead = false })
		w.wait("the gap is closed", lastWait+time.Minute, func() bool { return len(one.Gaps()) == 0 })
		require.Equal(t, []string{"a"}, one.dropped)
		require.False(t, one.forgot(now-1000, now-1000))
	})
}

// If all nodes have lost samples of one time, the gaps are closed nevertheless.
func TestAllForgot(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, one *member) {
		now := time.Now().UnixMilli()
		stop := w.startAll()
		defer stop()
		w.change(func() {
			for i := range int64(3) {
				w.nodes[node(int(i)+1)].lose(now-(i+2)*hourMillis, now-(i+1)*hourMillis, 0)
			}
		})
		for _, n := range w.nodes {
			require.NoError(t, n.Lacks(Gap{From: now - dayMillis, To: now, Forgot: true}))
		}
		w.wait("the gaps are closed", time.Hour, func() bool {
			return len(one.Gaps())+len(w.nodes[node(2)].Gaps())+len(w.nodes[node(3)].Gaps()) == 0
		})
		require.True(t, w.same(node(1), node(2), math.MaxInt64))
		require.True(t, w.same(node(1), node(3), math.MaxInt64))
	})
}

// A gap is not closed while the node copies shards, since the copy may lack the same samples.
func TestNotWhileFilling(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world, one *member) {
		whole := w.placement
		p, err := placement.Bootstrap(2, 2, []placement.Node{{ID: node(2), Name: "two", Weight: 1}, {ID: node(3), Name: "three", Weight: 1}})
		require.NoError(t, err)
		p, err = p.Join(placement.Node{ID: node(1), Name: "one", Weight: 1})
		require.NoError(t, err)
		w.placement = p.Next(1)
		require.True(t, fills(w.placement, node(1)))
		stop := w.startAll()
		defer stop()
		require.NoError(t, one.Lacks(Gap{From: 0, To: time.Now().UnixMilli()}))
		time.Sleep(time.Hour)
		require.Len(t, one.Gaps(), 1)
		q := DigestRequest{Shards: setOf(2, []series.Shard{0, 1, 2, 3}), Maxt: 1, Slot: 1}
		_, err = one.Serve(t.Context(), q.encode())
		require.ErrorIs(t, err, ErrNotWhole)
		w.change(func() { w.placement = whole })
		w.wait("the gap is closed", lastWait+time.Minute, func() bool { return len(one.Gaps()) == 0 })
		_, err = one.Serve(t.Context(), q.encode())
		require.NoError(t, err)
		fine := finer(2, []series.Shard{3})
		fine.Maxt, fine.Slot = 1, 1
		_, err = one.Serve(t.Context(), fine.encode())
		require.NoError(t, err)
		_, err = one.Serve(t.Context(), []byte{9})
		require.ErrorIs(t, err, errMessage)
	})
}

func TestOptions(t *testing.T) {
	_, err := New(Options{})
	require.Error(t, err)
	_, err = New(Options{Self: node(1), Dir: "x"})
	require.Error(t, err)
}
