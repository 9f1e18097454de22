package router

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
)

var errStale = errors.New("your placement is old")

// moving returns a placement of three nodes, and the next one, in which a fourth has filling replicas.
func moving(t testing.TB) (before, after *placement.Placement) {
	before = found(t, 3, 3, 1)
	joined, err := before.Join(fleet(4, 1)[3])
	require.NoError(t, err)
	after = joined.Next(64)
	require.Equal(t, after.Epoch, after.Fence)
	return before, after
}

// A write that nodes reject because of its placement is repeated with the newer one, which is fetched from the node that
// knows it.
func TestStale(t *testing.T) {
	before, after := moving(t)
	var g *region
	var asked []placement.NodeID
	g = newRegion(t, before, func(o *Options) {
		o.Stale = func(err error) bool { return errors.Is(err, errStale) }
		o.CatchUp = func(_ context.Context, n placement.NodeID) {
			asked = append(asked, n)
			g.peers[id(1)].set(func(p *peer) { p.err = nil })
			g.SetPlacement(after)
		}
	})
	g.peers[id(1)].set(func(p *peer) { p.err = errStale })
	refs := g.refs(t, sets(100)...)
	f := randomFrameOf(refs)
	want := wantOf(g, after, f)
	_, err := g.write(t, f)
	require.NoError(t, err)
	require.Equal(t, []placement.NodeID{id(1)}, asked)
	require.NotEmpty(t, want[id(3)])
	for n, has := range want {
		require.Subset(t, g.has(n), has)
	}
	require.Empty(t, g.missed.frames)
}

// If no newer placement is available, the write succeeds if it has a quorum.
func TestStaleForLong(t *testing.T) {
	before, _ := moving(t)
	g := newRegion(t, before, func(o *Options) { o.Stale = func(err error) bool { return errors.Is(err, errStale) } })
	refs := g.refs(t, sets(100)...)
	g.peers[id(1)].set(func(p *peer) { p.err = errStale })
	_, err := g.write(t, floats(1, refs...))
	require.NoError(t, err)
	require.Equal(t, 1, g.missed.frames[id(1)])
	g.peers[id(2)].set(func(p *peer) { p.err = errStale })
	_, err = g.write(t, floats(2, refs...))
	require.Equal(t, []string{"b", "c"}, failedNodes(t, err))
}

// A write that gets its last answer after its placement was excluded is not acknowledged: a copy for the filling replica may
// have been made meanwhile.
func TestShutOutMeanwhile(t *testing.T) {
	before, after := moving(t)
	g := newRegion(t, before, nil)
	refs := g.refs(t, sets(100)...)
	for _, n := range []int{1, 2} {
		g.peers[id(n)].set(func(p *peer) {
			p.later = func(answer func()) {
				g.SetPlacement(after)
				go answer()
			}
		})
	}
	f := randomFrameOf(refs)
	want := wantOf(g, after, f)
	_, err := g.write(t, f)
	require.NoError(t, err)
	require.Subset(t, g.has(id(3)), want[id(3)])
	require.True(t, g.Stale(before.Epoch))
	require.False(t, g.Stale(after.Epoch))
	require.Equal(t, after.Epoch, g.Epoch())
}

// A write outlasts a burst of placements, but the number of its attempts is limited.
func TestPlacementsInARow(t *testing.T) {
	require.NoError(t, writeDuringFences(t, 12))
	require.ErrorContains(t, writeDuringFences(t, 100), "changes too often")
}

// writeDuringFences makes a write whose attempts are each overtaken by a new placement, up to a number of them.
func writeDuringFences(t *testing.T, fences uint64) error {
	p, _ := moving(t)
	last := p.Epoch + fences
	g := newRegion(t, p, nil)
	refs := g.refs(t, sets(10)...)
	g.peers[id(1)].set(func(peer *peer) {
		peer.later = func(answer func()) {
			if p.Epoch < last {
				next := *p
				next.Epoch++
				next.Fence = next.Epoch
				p = &next
				g.SetPlacement(p)
			}
			go answer()
		}
	})
	_, err := g.write(t, floats(1, refs...))
	return err
}
