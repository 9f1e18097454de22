package gaps

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
	"github.com/barograph-db/barograph/storage/storagetest/golden"
)

var (
	nodeA, nodeB, nodeC = placement.NodeID{1}, placement.NodeID{2}, placement.NodeID{3}
	start               = time.UnixMilli(1_700_000_000_000)
)

const second = time.Second

// seen is an observation of node a, in epoch 9 with a fence at 7.
type seen struct {
	now    time.Duration // since start
	nodes  []placement.Node
	heard  []peers.Heartbeat
	open   bool // Writes from before the fence may still be acknowledged.
	paused bool // The process was suspended since the last update.
}

func (s seen) by(st *state) bool {
	if !s.paused {
		st.updated = start.Add(s.now - UpdateInterval)
	}
	p := &placement.Placement{Epoch: 9, Fence: 7, Nodes: s.nodes}
	return st.update(observation{
		now: start.Add(s.now), self: nodeA, heartbeats: s.heard, maxAhead: 10 * time.Minute,
		placement: p, writers: p.Writers(nodeA),
		fenced: func() bool { return !s.open },
	})
}

func beat(n placement.NodeID, at time.Duration) peers.Heartbeat {
	return peers.Heartbeat{Node: n, At: start.Add(at), Epoch: 8}
}

func behind(n placement.NodeID, at time.Duration) peers.Heartbeat {
	return peers.Heartbeat{Node: n, At: start.Add(at), Epoch: 8, Behind: true}
}

func with(epoch uint64, h peers.Heartbeat) peers.Heartbeat { h.Epoch = epoch; return h }

// back is an hour before some time.
func back(d time.Duration) int64 { return start.Add(d - lateness).UnixMilli() }

func openFrom(t int64) []series.Span { return []series.Span{{Mint: t, Maxt: math.MaxInt64}} }

// unknown is the state of a node without a file.
func unknown() state { return newState(saved{at: math.MinInt64, peers: map[placement.NodeID]peer{}}) }

func TestUpdate(t *testing.T) {
	nodes := []placement.Node{{ID: nodeA}, {ID: nodeB}, {ID: nodeC}}
	b, c := func(d time.Duration) peers.Heartbeat { return beat(nodeB, d) }, func(d time.Duration) peers.Heartbeat { return beat(nodeC, d) }
	st := unknown()
	require.Empty(t, st.gaps())
	require.False(t, seen{nodes: nodes[:1]}.by(&st), "there is no other node")
	st = unknown()
	for _, step := range []struct {
		name string
		seen
		from int64 // 0: no gap
	}{
		{"no heartbeat yet", seen{now: 0, nodes: nodes}, math.MinInt64},
		{"one confirms", seen{now: second, nodes: nodes, heard: []peers.Heartbeat{b(second)}}, math.MinInt64},
		{"one has buffered something", seen{now: second, nodes: nodes, heard: []peers.Heartbeat{b(second), behind(nodeC, second)}}, math.MinInt64},
		{"all confirm", seen{now: 2 * second, nodes: nodes, heard: []peers.Heartbeat{b(2 * second), c(1500 * time.Millisecond)}}, 0},
		{"one is silent", seen{now: 3 * second, nodes: nodes, heard: []peers.Heartbeat{b(3 * second), c(1500 * time.Millisecond)}}, back(1500 * time.Millisecond)},
		{"it is back, but has buffered something", seen{now: 4 * second, nodes: nodes, heard: []peers.Heartbeat{b(4 * second), behind(nodeC, 4*second)}}, back(1500 * time.Millisecond)},
		{"another is silent", seen{now: 5 * second, nodes: nodes, heard: []peers.Heartbeat{b(4 * second), behind(nodeC, 5*second)}}, back(1500 * time.Millisecond)},
		{"only the other", seen{now: 6 * second, nodes: nodes, heard: []peers.Heartbeat{b(4 * second), c(6 * second)}}, back(4 * second)},
		{"its new process", seen{now: 7 * second, nodes: nodes, heard: []peers.Heartbeat{b(4 * second), b(7 * second), c(7 * second)}}, 0},
		{"one has a placement from before the fence", seen{now: 9 * second, nodes: nodes, heard: []peers.Heartbeat{with(6, b(9*second)), c(9 * second)}}, back(7 * second)},
		{"it has caught up", seen{now: 10 * second, nodes: nodes, heard: []peers.Heartbeat{with(7, b(10*second)), c(10 * second)}}, 0},
		{"one has a newer placement, for a moment", seen{now: 10500 * time.Millisecond, nodes: nodes, heard: []peers.Heartbeat{with(10, b(10400*time.Millisecond)), c(10400 * time.Millisecond)}}, 0},
		{"one has a newer placement", seen{now: 12 * second, nodes: nodes, heard: []peers.Heartbeat{with(10, b(12*second)), c(12 * second)}}, back(10 * second)},
		{"all confirm again", seen{now: 13 * second, nodes: nodes, heard: []peers.Heartbeat{b(13 * second), c(13 * second)}}, 0},
		{"one joins", seen{now: 13 * second, nodes: append(nodes[:3:3], placement.Node{ID: placement.NodeID{4}}), heard: []peers.Heartbeat{b(13 * second), c(13 * second)}}, back(13 * second)},
	} {
		before := st.gaps()
		changed := step.by(&st)
		after := st.gaps()
		if step.from == 0 {
			require.Empty(t, after, step.name)
		} else {
			require.Equal(t, openFrom(step.from), after, step.name)
		}
		require.Equal(t, len(before) != len(after) || len(after) > 0 && before[0] != after[0], changed, step.name)
	}
}

// A clock that was hours ahead during a confirmation, and is right again, hides no gap.
func TestUpdateAfterTheClockWasAhead(t *testing.T) {
	nodes := []placement.Node{{ID: nodeA}, {ID: nodeB}}
	st := unknown()
	seen{now: 8 * time.Hour, nodes: nodes, heard: []peers.Heartbeat{beat(nodeB, 8*time.Hour)}}.by(&st)
	clear(st.confirmed) // Within a process these times are monotonic.
	seen{now: second, nodes: nodes, heard: []peers.Heartbeat{beat(nodeB, second)}}.by(&st)
	require.Empty(t, st.gaps())
	seen{now: time.Minute, nodes: nodes}.by(&st)
	require.Equal(t, openFrom(back(second)), st.gaps())
}

// Heartbeats that a process reads when it continues may be from before others went on without it.
func TestUpdateAfterAPause(t *testing.T) {
	nodes := []placement.Node{{ID: nodeA}, {ID: nodeB}}
	st := unknown()
	seen{now: 0, nodes: nodes, heard: []peers.Heartbeat{beat(nodeB, 0)}}.by(&st)
	require.Empty(t, st.gaps())
	seen{now: 10 * second, nodes: nodes, heard: []peers.Heartbeat{beat(nodeB, 10*second)}, paused: true}.by(&st)
	require.Equal(t, openFrom(back(0)), st.gaps())
	seen{now: 11 * second, nodes: nodes, heard: []peers.Heartbeat{beat(nodeB, 10*second+UpdateInterval/2)}}.by(&st)
	require.NotEmpty(t, st.gaps())
	seen{now: 11 * second, nodes: nodes, heard: []peers.Heartbeat{beat(nodeB, 10*second+UpdateInterval)}}.by(&st)
	require.Empty(t, st.gaps())
}

// The gap because of a node that is lost or removed is closed once that node can't acknowledge any more.
func TestUpdateWithoutANode(t *testing.T) {
	nodes := []placement.Node{{ID: nodeA}, {ID: nodeB}}
	lost := []placement.Node{{ID: nodeA}, {ID: nodeB, State: placement.Lost}}
	heard := func(d time.Duration) []peers.Heartbeat { return []peers.Heartbeat{beat(nodeB, d)} }
	for name, gone := range map[string][]placement.Node{"lost": lost, "removed": nodes[:1]} {
		t.Run(name, func(t *testing.T) {
			st := unknown()
			seen{now: second, nodes: nodes, heard: heard(second)}.by(&st)
			require.Empty(t, st.gaps())
			require.True(t, seen{now: 300 * second, nodes: nodes}.by(&st))
			require.Equal(t, openFrom(back(second)), st.gaps())
			require.False(t, seen{now: 301 * second, nodes: gone, open: true}.by(&st), "writes of the node may still be acknowledged")
			require.Equal(t, openFrom(back(second)), st.gaps())
			st.unsaved = false
			require.True(t, seen{now: 302 * second, nodes: gone}.by(&st))
			want := []series.Span{{Mint: back(second), Maxt: start.Add(302*second + 10*time.Minute).UnixMilli()}}
			require.Equal(t, want, st.gaps())
			require.True(t, st.unsaved)
			require.False(t, seen{now: 400 * second, nodes: gone}.by(&st), "once")
			require.Equal(t, want, st.gaps())
			require.True(t, seen{now: 500 * second, nodes: nodes}.by(&st), "the node has returned")
			require.Len(t, st.gaps(), 2)
			seen{now: 501 * second, nodes: nodes, heard: heard(501 * second)}.by(&st)
			require.Equal(t, want, st.gaps())
		})
	}
}

// A node that confirms until it is removed leaves no gap.
func TestUpdateAfterADrain(t *testing.T) {
	st := unknown()
	heard := []peers.Heartbeat{beat(nodeB, second)}
	seen{now: second, nodes: []placement.Node{{ID: nodeA}, {ID: nodeB}}, heard: heard}.by(&st)
	seen{now: second, nodes: []placement.Node{{ID: nodeA}}, heard: heard}.by(&st)
	require.Empty(t, st.gaps())
	require.Empty(t, st.peers)
}

func TestJoined(t *testing.T) {
	span := func(from, to int64) series.Span { return series.Span{Mint: from, Maxt: to} }
	list := func() []series.Span {
		return []series.Span{span(50, 60), span(1, 5), span(4, 9), span(20, 30), span(12, 13)}
	}
	require.Equal(t, []series.Span{span(1, 9), span(12, 13), span(20, 30), span(50, 60)}, joined(list(), 4))
	require.Equal(t, []series.Span{span(1, 30), span(50, 60)}, joined(list(), 2))
}

// world is the surroundings of a Tracker on node a: its input, and the losses that it reports.
type world struct {
	placement *placement.Placement
	heard     []peers.Heartbeat
	lost      []series.Span
	failure   error // returned by repair
	fs        vfs.FS
}

func newWorld(nodes ...placement.Node) *world {
	return &world{fs: vfs.NewMem(), placement: &placement.Placement{Epoch: 9, Fence: 7, Nodes: nodes}}
}

func (w *world) tracker(t *testing.T, created bool) *Tracker {
	t.Helper()
	tracker, err := New(Options{
		Self: nodeA, Created: created, FS: w.fs, Dir: "/",
		Placement:  func() *placement.Placement { return w.placement },
		Heartbeats: func() []peers.Heartbeat { return w.heard },
		Fenced:     func(epoch uint64, _ []series.Shard) bool { return epoch == 7 },
		Lost:       func(s series.Span) error { w.lost = append(w.lost, s); return w.failure },
	})
	require.NoError(t, err)
	return tracker
}

// beats makes nodes confirm now, and updates the tracker.
func (w *world) beats(tracker *Tracker, ids ...placement.NodeID) {
	w.heard = nil
	for _, id := range ids {
		w.heard = append(w.heard, peers.Heartbeat{Node: id, At: time.Now(), Epoch: 9})
	}
	tracker.Update()
}

func want(from time.Time) []placement.Gap {
	return []placement.Gap{{Node: nodeA, Mint: from.Add(-lateness).UnixMilli(), Maxt: math.MaxInt64}}
}

// Gaps survive a restart.
func TestRestart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(placement.Node{ID: nodeA}, placement.Node{ID: nodeB})
		first := w.tracker(t, true)
		require.True(t, first.Unsaved())
		first.Update()
		time.Sleep(UpdateInterval)
		w.beats(first, nodeB)
		require.Empty(t, first.Gaps())
		require.False(t, first.Silent(nodeB))
		confirmed := time.Now()
		changes := first.Changes()
		time.Sleep(2 * second)
		require.True(t, first.Update())
		require.Equal(t, want(confirmed), first.Gaps())
		require.True(t, first.Silent(nodeB))
		require.Equal(t, changes+1, first.Changes())
		require.False(t, first.Update())
		stopped := time.Now()
		first.Save()
		require.False(t, first.Unsaved())

		time.Sleep(time.Hour)
		w.placement.Nodes = append(w.placement.Nodes, placement.Node{ID: nodeC})
		again := w.tracker(t, false)
		require.Equal(t, stopped.UnixMilli(), again.LastRun())
		again.Update()
		time.Sleep(UpdateInterval)
		w.beats(again, nodeC)
		require.Equal(t, want(confirmed), again.Gaps())

		again = w.tracker(t, false)
		again.Update()
		time.Sleep(UpdateInterval)
		w.beats(again, nodeB)
		require.Equal(t, want(stopped), again.Gaps(), "c joined while this node was away")
	})
}

// Without a usable file a node may lack anything, unless it is new.
func TestWithoutAFile(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		always := []placement.Gap{{Node: nodeA, Span: series.Always()}}
		w := newWorld(placement.Node{ID: nodeA}, placement.Node{ID: nodeB})
		created := w.tracker(t, true)
		created.Update()
		require.Equal(t, want(time.Now()), created.Gaps())
		require.Equal(t, time.Now().UnixMilli(), created.LastRun())
		missing := w.tracker(t, false)
		missing.Update()
		require.Equal(t, always, missing.Gaps())
		require.Equal(t, int64(math.MinInt64), missing.LastRun())

		for name, text := range map[string]string{
			"empty":                 "",
			"written in the future": string(saved{at: time.Now().Add(time.Hour).UnixMilli()}.encode()),
		} {
			f, err := w.fs.Create("/"+fileName, vfs.WriteCategoryUnspecified)
			require.NoError(t, err)
			_, err = f.Write([]byte(text))
			require.NoError(t, errors.Join(err, f.Close()))
			useless := w.tracker(t, true)
			useless.Update()
			require.Equal(t, always, useless.Gaps(), name)
		}
	})
}

// A node that has taken writes while this one was down is lost with its hints.
func TestLostHintsMayHaveAnyAge(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(placement.Node{ID: nodeA}, placement.Node{ID: nodeB})
		before := w.tracker(t, true)
		before.Update()
		before.Save()

		time.Sleep(time.Minute)
		w.placement = newWorld(placement.Node{ID: nodeA}, placement.Node{ID: nodeB, State: placement.Lost}).placement
		w.tracker(t, false).Update()
		require.Equal(t, []series.Span{{Mint: math.MinInt64, Maxt: time.Now().UnixMilli()}}, w.lost)
	})
}

// Repair takes over the gap that a lost node leaves. The gap stays until repair has saved it.
func TestLost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(placement.Node{ID: nodeA}, placement.Node{ID: nodeB, State: placement.Lost})
		w.failure = errors.New("no space left on device")
		tracker := w.tracker(t, true)
		gap := series.Span{Mint: time.Now().Add(-lateness).UnixMilli(), Maxt: time.Now().UnixMilli()}
		require.True(t, tracker.Update())
		require.Equal(t, []placement.Gap{{Node: nodeA, Span: gap}}, tracker.Gaps())
		tracker.Save()
		w.failure = nil
		require.True(t, tracker.Update())
		require.Equal(t, []series.Span{gap, gap}, w.lost)
		require.Empty(t, tracker.Gaps())
		require.True(t, tracker.Unsaved())
		require.False(t, tracker.Update())
		require.Len(t, w.lost, 2)
	})
}

func someSaved() saved {
	return saved{
		at:    1_700_000_000_000,
		peers: map[placement.NodeID]peer{{0xde, 0xad}: {1_699_999_990_000, true}, {0xbe, 0xef}: {1_699_999_999_900, false}},
		lost:  []series.Span{{Mint: 1_699_996_390_000, Maxt: 1_700_000_600_000}},
	}
}

func TestGoldenFile(t *testing.T) {
	want := golden.Fixture(t, "testdata/doubts.v1.json", someSaved().encode())
	require.Equal(t, string(want), string(someSaved().encode()))
	decoded, err := decode(want)
	require.NoError(t, err)
	require.Equal(t, someSaved(), decoded)

	withEpoch := someSaved()
	withEpoch.epoch = 41
	decoded, err = decode(golden.Fixture(t, "testdata/doubts.v2.json", withEpoch.encode()))
	require.NoError(t, err)
	require.Equal(t, withEpoch, decoded)
}

func FuzzDecode(f *testing.F) {
	f.Add(someSaved().encode())
	f.Add([]byte(`{"version":3}`))
	f.Add([]byte(`{"version":1,"nodes":{"x":{}}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		s, err := decode(text)
		if err != nil {
			return
		}
		again, err := decode(s.encode())
		require.NoError(t, err)
		require.Equal(t, s, again)
	})
}
