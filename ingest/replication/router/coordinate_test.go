package router

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestOnlyReplicasCoordinate(t *testing.T) {
	p, err := placement.BootstrapGrouped(4, 3, fleet(6, 3))
	require.NoError(t, err)
	g := newRegion(t, p, nil)
	refs := g.refs(t, sets(100)...)
	_, err = g.write(t, floats(1, refs...))
	require.ErrorIs(t, err, ingest.ErrNotCoordinator)
	for _, n := range p.Nodes {
		require.Empty(t, g.has(n.ID))
	}

	own := slices.DeleteFunc(refs, func(ref series.Ref) bool { return !p.Holds(g.Labels(ref).Fingerprint().Shard(p.Bits), id(0)) })
	_, err = g.write(t, floats(1, own...))
	require.NoError(t, err)
	require.Len(t, g.has(id(0)), len(own))
	require.Equal(t, len(own), g.Active(), "limits apply to the node's own head")
}

// A write that is in progress when the router stops is not acknowledged: its hints may come after the node's goodbye.
func TestStop(t *testing.T) {
	g := newRegion(t, found(t, 3, 3, 1), nil)
	g.own.before = g.Stop
	_, err := g.write(t, floats(1, g.refs(t, sets(1)...)...))
	require.ErrorContains(t, err, "shutting down")
}

func TestUnresponsiveReplicaIsNotAwaited(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		g := newRegion(t, found(t, 3, 3, 1), func(o *Options) {
			o.Patience = time.Minute
			o.Unresponsive = func(n placement.NodeID, _ time.Duration) bool { return n == id(1) }
		})
		refs := g.refs(t, sets(1)...)
		g.peers[id(1)].set(func(p *peer) { p.later = func(answer func()) { time.AfterFunc(time.Second, answer) } })
		began := time.Now()
		_, err := g.write(t, floats(1, refs...))
		require.NoError(t, err)
		require.Zero(t, time.Since(began))
		require.Equal(t, 1, g.missed.frames[id(1)])

		g.peers[id(2)].set(func(p *peer) { p.err = errFake })
		_, err = g.write(t, floats(2, refs...))
		require.NoError(t, err)
		require.Equal(t, time.Second, time.Since(began), "it is awaited if the quorum needs it")
	})
}

func TestBatchDelay(t *testing.T) {
	for nodes, want := range map[int]time.Duration{1: 0, 3: 0, 6: 12500 * time.Microsecond, 15: 50 * time.Millisecond, 27: maxDelay, 200: maxDelay} {
		require.Equal(t, want, batchDelay(&placement.Placement{Factor: 3, Nodes: make([]placement.Node, nodes)}), "%d nodes", nodes)
	}
}
