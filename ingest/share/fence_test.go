package share

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// fenced is the Fence of node 1 of three, whose surroundings the test sets between two confirmations.
type fenced struct {
	*Fence
	t        *testing.T
	keepers  []Node
	reports  map[placement.NodeID]Report
	errs     map[placement.NodeID]error
	applied  uint64
	draining []placement.NodeID

	mu    sync.Mutex
	calls int
}

// withFence runs a test with a Fence that has confirmed its groups.
func withFence(t *testing.T, test func(*fenced)) {
	bubble.Test(t, func(t *testing.T) {
		f := &fenced{t: t, keepers: nodesOf(1, 1, 1), errs: map[placement.NodeID]error{}}
		f.reports = map[placement.NodeID]Report{id(2): {View: View(f.keepers)}, id(3): {View: View(f.keepers)}}
		f.Fence = NewFence(FenceOptions{
			Self: id(1), Keepers: func() []Node { return f.keepers },
			Applied:    func() uint64 { return f.applied },
			Witnesses:  func() []placement.NodeID { return append(OtherIDs(f.keepers, id(1)), f.draining...) },
			IsMajority: func(has func(placement.NodeID) bool) bool { return has(id(1)) && (has(id(2)) || has(id(3))) },
			Ask: func(_ context.Context, node placement.NodeID) (Report, error) {
				f.mu.Lock()
				defer f.mu.Unlock()
				f.calls++
				return f.reports[node], f.errs[node]
			},
		})
		f.expectReload()
		test(f)
	})
}

func (f *fenced) expect(wantOK, wantReload bool) {
	f.t.Helper()
	ok, reload := f.Confirm(f.t.Context())
	require.Equal(f.t, [2]bool{wantOK, wantReload}, [2]bool{ok, reload}, "ok and reload")
}

// expectReload expects repeats to wait until other nodes' samples are visible, and to continue after a reload.
func (f *fenced) expectReload() {
	f.t.Helper()
	f.expect(false, true)
	f.expect(false, false)
	time.Sleep(visibleAfter)
	f.expect(true, true)
	f.expect(true, false)
}

// A node that was frozen learns from the reports that it was replaced, even if the others have taken it back.
func TestFenceAfterReplacement(t *testing.T) {
	withFence(t, func(f *fenced) {
		f.reports[id(2)] = Report{View: View(f.keepers[1:]), Generation: 1}
		f.expect(false, false)
		f.reports[id(2)] = Report{View: View(f.keepers), Generation: 2}
		f.expectReload()
		f.Invalidate()
		f.expectReload()
	})
}

func TestFenceWaitsForTheLists(t *testing.T) {
	withFence(t, func(f *fenced) {
		f.reports[id(2)] = Report{View: View(f.keepers), Generation: 1, Applied: 7}
		f.expect(false, true)
		time.Sleep(time.Minute)
		f.expect(false, false)
		f.applied = 7
		f.reports[id(2)] = Report{View: View(f.keepers), Generation: 1, Applied: 9}
		f.expect(true, true)
	})
}

func TestFenceWithUnreachableNodes(t *testing.T) {
	withFence(t, func(f *fenced) {
		f.errs[id(2)] = errors.New("timeout")
		f.expect(false, false)
		time.Sleep(time.Hour) // A pause of the process is no reason to give up on the other node.
		f.expect(false, false)
		f.errs[id(2)] = nil
		f.expect(true, false)

		f.errs[id(2)] = errors.New("timeout")
		for end := time.Now().Add(Doubt - time.Second); time.Now().Before(end); {
			f.expect(false, false)
		}
		time.Sleep(2 * time.Second)
		f.expect(true, true)
		f.errs[id(3)] = errors.New("timeout")
		f.expect(false, false)
	})
}

func TestFenceInAMinority(t *testing.T) {
	withFence(t, func(f *fenced) {
		f.keepers = f.keepers[:1]
		for range 2 * Doubt / time.Second {
			f.expect(false, false)
			time.Sleep(time.Second)
		}
	})
}

// A node that takes itself for the only keeper learns from a draining node that there is another.
func TestFenceAsksDrainingNodes(t *testing.T) {
	withFence(t, func(f *fenced) {
		f.keepers, f.draining = f.keepers[:1], []placement.NodeID{id(2)}
		f.reports[id(2)] = Report{View: View(f.keepers)}
		f.expectReload()
		f.errs[id(2)] = errors.New("timeout")
		f.expect(false, false)
		f.errs[id(2)], f.reports[id(2)] = nil, Report{View: View(nodesOf(1, 1, 1)[2:]), Generation: 1}
		f.expect(false, false)
	})
}

func TestFenceWithOlderNodes(t *testing.T) {
	withFence(t, func(f *fenced) {
		f.errs[id(2)] = ErrNoReports
		f.expect(true, false)
	})
}

func TestFenceLimitsItsCalls(t *testing.T) {
	withFence(t, func(f *fenced) {
		f.calls = 0
		for end := time.Now().Add(10 * time.Second); time.Now().Before(end); {
			f.expect(true, false)
		}
		require.LessOrEqual(t, f.calls, 200)
	})
}

func TestReportEncoding(t *testing.T) {
	want := Report{View: 1, Generation: 2, Applied: 3}
	encoded := want.Append(nil)
	require.Equal(t, "\x01\x01\x00\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00", string(encoded))
	got, err := DecodeReport(append(encoded, "later"...))
	require.NoError(t, err)
	require.Equal(t, want, got)
	for n := range encoded {
		_, err := DecodeReport(encoded[:n])
		require.Error(t, err)
	}
}

func TestPauses(t *testing.T) {
	var p Pauses
	now := time.Now()
	require.False(t, p.Within(time.Second, now))
	p.check(now)
	require.False(t, p.Within(time.Second, now.Add(time.Second)))
	now = now.Add(10 * time.Second)
	require.True(t, p.Within(time.Second, now), "the pause counts before the next check")
	p.check(now)
	require.True(t, p.Within(time.Second, now.Add(900*time.Millisecond)))
	require.False(t, p.Within(time.Second, now.Add(time.Second)))
}
