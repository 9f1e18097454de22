package move

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/throttle"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func id(i int) placement.NodeID { return placement.NodeID{15: byte(i)} }

// world is the surroundings of a Mover, with the copies that it has made.
type world struct {
	t    *testing.T
	disk vfs.FS
	rate int64
	// extents implements Extents.
	extents func(context.Context, *series.ShardSet, series.Span) ([]series.Extent, error)

	mu        sync.Mutex
	changed   chan struct{}
	placement *placement.Placement
	known     uint64
	gaps      []Gap
	fail      error
	overtaken bool // The moves start again before the next report is recorded.
	bytes     int  // of each day
	copied    []TimeRange
	filled    []series.Shard
	reports   []Progress
}

// newWorld returns a world with 8 shards on node 1. Node 2 copies n of them.
func newWorld(t *testing.T, n int) *world {
	p, err := placement.Bootstrap(3, 1, []placement.Node{{ID: id(1), Name: "one", Weight: 1}})
	require.NoError(t, err)
	p, err = p.Join(placement.Node{ID: id(2), Name: "two", Weight: 1})
	require.NoError(t, err)
	p = p.Next(n)
	disk := vfs.NewMem()
	require.NoError(t, disk.MkdirAll("data", 0o755))
	return &world{t: t, disk: disk, changed: make(chan struct{}), placement: p, known: p.Epoch, bytes: 1000, extents: rawDays}
}

// rawDays returns an extent for each day up to today, which is too large to share a request with another one.
func rawDays(_ context.Context, _ *series.ShardSet, within series.Span) (all []series.Extent, _ error) {
	for at := floor(within.Mint, day); at <= min(within.Maxt, time.Now().UnixMilli()); at += day {
		all = append(all, series.Extent{Mint: at, Maxt: at + day - 1, Bytes: littleBytes})
	}
	return all, nil
}

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
	close(w.changed)
	w.changed = make(chan struct{})
}

func (w *world) Copy(_ context.Context, s TimeRange, take Take) error {
	w.mu.Lock()
	fail, bytes := w.fail, w.bytes
	w.mu.Unlock()
	if fail != nil {
		return fail
	}
	if err := take(bytes, bytes/2); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.copied = append(w.copied, s)
	return nil
}

// moveAgain cancels all moves, and starts them again.
func (w *world) moveAgain() {
	p := *w.placement
	p.Epoch += 2
	p.Shards = slices.Clone(p.Shards)
	for i, replicas := range p.Shards {
		if r := replicas[len(replicas)-1]; r.Filling {
			r.Since = p.Epoch
			p.Shards[i] = append(slices.Clone(replicas[:len(replicas)-1]), r)
		}
	}
	w.placement, w.known = &p, p.Epoch
}

func (w *world) Filled(_ context.Context, since uint64, shards []series.Shard) (err error) {
	w.change(func() {
		if w.overtaken {
			w.overtaken = false
			w.moveAgain()
		}
		if epoch(filling(w.placement, id(2))) > since {
			return
		}
		var next *placement.Placement
		if next, err = w.placement.Filled(id(2), shards...); err == nil {
			w.placement, w.known = next, next.Epoch
			w.filled = append(w.filled, shards...)
		}
	})
	return err
}

// start runs a Mover until stop is called.
func (w *world) start() (stop func(), reg *prometheus.Registry) {
	w.t.Helper()
	reg = prometheus.NewRegistry()
	m, err := New(Options{
		Self: id(2), Retention: func() time.Duration { return 10 * 24 * time.Hour }, Throttle: throttle.New(w.rate), Dir: "data", FS: w.disk, Registerer: reg,
		Cluster: w, Replica: w,
	})
	require.NoError(w.t, err)
	ctx, cancel := context.WithCancel(w.t.Context())
	done := make(chan error, 1)
	go func() { done <- m.Run(ctx) }()
	return func() {
		cancel()
		require.NoError(w.t, <-done)
	}, reg
}

func (w *world) Placement() *placement.Placement {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.placement
}

func (w *world) Changed() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.changed
}

func (w *world) Fenced(epoch uint64, shards []series.Shard) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	require.NotEmpty(w.t, shards)
	return w.known >= epoch
}

func (w *world) Gaps() []Gap {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.gaps
}

func (w *world) Extents(ctx context.Context, shards *series.ShardSet, within series.Span) ([]series.Extent, error) {
	return w.extents(ctx, shards, within)
}

func (w *world) Report(p Progress) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reports = append(w.reports, p)
}

// covered checks that the copies from number from on have all samples of these shards.
func (w *world) covered(from int, shards ...series.Shard) {
	w.t.Helper()
	end := int64(math.MaxInt64)
	for i, s := range w.copies()[from:] {
		if i == 0 {
			require.Equal(w.t, end, s.Maxt)
		} else {
			require.Equal(w.t, end-1, s.Maxt, "the copies leave no hole")
		}
		require.LessOrEqual(w.t, s.Mint, s.Maxt)
		end = s.Mint
		for shard := range series.Shard(8) {
			has := s.Shards.Has(series.Fingerprint(shard) << 61)
			require.Equal(w.t, slices.Contains(shards, shard), has, "shard %d", shard)
		}
	}
	require.LessOrEqual(w.t, end, time.Now().Add(-10*24*time.Hour).UnixMilli())
}

func (w *world) wait(what string, f func() bool) {
	w.t.Helper()
	for range 10_000 {
		w.mu.Lock()
		ok := f()
		w.mu.Unlock()
		if ok {
			return
		}
		time.Sleep(time.Second)
	}
	w.t.Fatal(what)
}

func (w *world) copies() []TimeRange {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.copied)
}

func (w *world) whole() []series.Shard {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.filled)
}

func (w *world) told() []Progress {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.reports)
}

func (w *world) shards() []series.Shard { return shardsOf(filling(w.placement, id(2))) }

func TestFills(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		shards := w.shards()
		require.Len(t, shards, 3)
		w.known--
		stop, reg := w.start()
		time.Sleep(time.Hour)
		require.Empty(t, w.copies(), "too few nodes know the placement")

		w.change(func() { w.known++; w.gaps = []Gap{{From: 5, To: math.MaxInt64}} })
		begin := time.Now()
		w.wait("the copy begins", func() bool { return len(w.copied) > 0 })
		require.GreaterOrEqual(t, time.Since(begin), 12*time.Second)
		time.Sleep(time.Hour)
		require.Empty(t, w.whole(), "some samples are still to be delivered")
		w.covered(0, shards...)
		copies := len(w.copies())

		w.change(func() { w.gaps = nil })
		time.Sleep(time.Second)
		require.Equal(t, shards, w.whole())
		require.Len(t, w.copies(), copies)
		require.Zero(t, w.told()[len(w.told())-1], "the copy has ended")
		require.Equal(t, 3, w.told()[0].Shards)
		require.Equal(t, 11, w.told()[0].DaysLeft)
		require.InDelta(t, float64(copies*1000), testutil.ToFloat64(counterOf(t, reg, "barograph_move_bytes_total")), 0)

		// Replicas that start later are copied next.
		w.change(func() { w.placement = w.placement.Next(1); w.known = w.placement.Epoch })
		w.wait("the next replica is complete", func() bool { return len(w.filled) == 4 })
		stop()
	})
}

func counterOf(t *testing.T, reg *prometheus.Registry, name string) prometheus.Collector {
	t.Helper()
	families, err := reg.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if f.GetName() == name {
			c := prometheus.NewCounter(prometheus.CounterOpts{Name: name})
			c.Add(f.GetMetric()[0].GetCounter().GetValue())
			return c
		}
	}
	t.Fatalf("there is no %s", name)
	return nil
}

// A restarted node continues its copy, and copies nothing twice.
func TestGoesOnAfterARestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		shards := w.shards()
		w.bytes = 30 << 20 // Days are large enough to be copied one by one.
		stop, _ := w.start()
		w.wait("some days", func() bool { return len(w.copied) >= 4 })
		w.change(func() { w.fail = errors.New("nobody is there") })
		time.Sleep(time.Minute)
		stop()
		before := len(w.copies())
		require.Less(t, before, 11)

		w.fail, w.known = nil, 0 // The node has not heard any other one yet, and need not.
		stop, reg := w.start()
		w.wait("all replicas are complete", func() bool { return len(w.filled) == 2 })
		stop()
		w.covered(0, shards...)
		require.Zero(t, testutil.ToFloat64(counterOf(t, reg, "barograph_move_restarts_total")))
	})
}

// A copy starts again if it may lack a write.
func TestBeginsAnew(t *testing.T) {
	for name, c := range map[string]struct{ do, undo func(*world) }{
		"samples are lost": {
			func(w *world) { w.gaps = []Gap{{From: 7, To: 9}} }, func(*world) {},
		},
		"it was given up and began again": {
			(*world).moveAgain, func(*world) {},
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, 2)
				shards := w.shards()
				w.bytes = 30 << 20
				w.gaps = []Gap{{From: 1, To: 2}} // This gap is older than the copy, which has its samples.
				stop, _ := w.start()
				w.wait("some days", func() bool { return len(w.copied) >= 4 })
				w.change(func() { c.do(w) })
				time.Sleep(5 * time.Second)
				before := len(w.copies())
				w.change(func() { c.undo(w) })
				w.wait("all replicas are complete", func() bool { return len(w.filled) == 2 })
				stop()
				for i := range w.copies()[1:] {
					if w.copies()[i+1].Maxt == math.MaxInt64 {
						before = i + 1
					}
				}
				require.Positive(t, before)
				w.covered(before, shards...)
			})
		})
	}
}

// A move that starts again while its copy is reported as complete is copied again, and counted once.
func TestOvertakenReport(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		shards := w.shards()
		w.overtaken = true
		stop, reg := w.start()
		w.wait("the first report", func() bool { return !w.overtaken })
		before := len(w.copies())
		w.wait("all replicas are complete", func() bool { return len(w.filled) == 2 })
		stop()
		w.covered(before, shards...)
		require.InDelta(t, 2, testutil.ToFloat64(counterOf(t, reg, "barograph_move_shards_total")), 0)
	})
}

// A cancelled copy ends.
func TestGivenUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.bytes = 30 << 20
		stop, _ := w.start()
		w.wait("some days", func() bool { return len(w.copied) >= 4 })
		w.change(func() {
			p, err := w.placement.Drain(id(2))
			require.NoError(t, err)
			w.placement = p.Next(2)
		})
		time.Sleep(time.Second)
		before := len(w.copies())
		time.Sleep(time.Hour)
		require.Len(t, w.copies(), before)
		require.Empty(t, w.whole())
		stop()
	})
}

func TestTriesAgain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.fail = errors.New("too much")
		stop, reg := w.start()
		time.Sleep(10 * time.Minute)
		failures := testutil.ToFloat64(counterOf(t, reg, "barograph_move_failures_total"))
		require.Greater(t, failures, 10.0)
		require.Less(t, failures, 40.0, "retries are not too frequent")
		w.change(func() { w.fail = nil })
		w.wait("all replicas are complete", func() bool { return len(w.filled) == 1 })
		stop()
	})
}

func TestThrottle(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.rate, w.bytes = 1<<20, 20<<20
		stop, _ := w.start()
		begin := time.Now()
		w.wait("all replicas are complete", func() bool { return len(w.filled) == 1 })
		stop()
		took, bytes := time.Since(begin), len(w.copies())*w.bytes
		require.InEpsilon(t, float64(bytes)/(1<<20), (took - 12*time.Second).Seconds(), 0.05)
	})
}

func TestOptions(t *testing.T) {
	_, err := New(Options{Dir: "x"})
	require.ErrorContains(t, err, "ID")
	_, err = New(Options{Self: id(1)})
	require.ErrorContains(t, err, "directory")
	_, err = New(Options{Self: id(1), Dir: "x"})
	require.ErrorContains(t, err, "interface")
}
