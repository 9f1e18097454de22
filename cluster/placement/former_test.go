//go:build !race

package placement

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/series"
)

func releaseAll(p *Placement) *Placement { return p.Release(func(NodeID) uint64 { return p.Epoch }) }

func checkPeersAreSymmetric(t *testing.T, p *Placement) {
	t.Helper()
	for _, n := range p.Nodes {
		for _, peer := range p.Peers(n.ID) {
			require.Contains(t, p.Peers(peer), n.ID)
		}
	}
}

func TestStartForwarding(t *testing.T) {
	before := found(t, 4, 2, fleet(9, 3))
	require.EqualValues(t, firstVersion, before.Append(nil)[0], "earlier releases can read it")
	require.Len(t, before.Peers(id(0)), 8)

	p := before.StartForwarding()
	require.Same(t, p, p.StartForwarding())
	require.Equal(t, p.Epoch, p.Fence)
	require.Len(t, p.Writers(id(0)), 8, "any node may still have hints for any other")
	decoded, err := Decode(p.Append(nil))
	require.NoError(t, err)
	require.Equal(t, p, decoded)

	p = releaseAll(p)
	require.Nil(t, p.Former)
	for writer, shards := range p.Writers(id(0)) {
		for _, s := range shards {
			require.True(t, p.Holds(s, writer) && p.Holds(s, id(0)))
		}
	}
	require.Less(t, len(p.Peers(id(0))), 8)
	checkPeersAreSymmetric(t, p)
}

// A node that gives up a replica, by a move or by a lower replication factor, stays a writer of the shard until it is released.
func TestFormerReplicas(t *testing.T) {
	for name, change := range map[string]func(*Placement) (*Placement, error){
		"drain":        func(p *Placement) (*Placement, error) { return p.Drain(id(0)) },
		"lower factor": func(p *Placement) (*Placement, error) { return p.SetFactor(2) },
	} {
		t.Run(name, func(t *testing.T) {
			first, err := BootstrapGrouped(4, 3, fleet(9, 3))
			require.NoError(t, err)
			p, err := change(first)
			require.NoError(t, err)
			p, _ = settle(t, p)
			require.Nil(t, first.Former, "earlier placements are not modified")
			require.NotEmpty(t, p.Former)
			checkPeersAreSymmetric(t, p)
			for s, replicas := range first.Shards {
				for _, was := range replicas {
					for _, now := range p.Shards[s] {
						require.True(t, was.Node == now.Node || slices.Contains(p.Writers(now.Node)[was.Node], series.Shard(s)))
					}
				}
			}

			f := p.Former[0]
			require.LessOrEqual(t, f.Since, p.Fence)
			require.False(t, p.Coordinates(f.Shards[0], f.Node))
			report := func(epoch uint64) func(NodeID) uint64 {
				return func(id NodeID) uint64 { return map[NodeID]uint64{f.Node: epoch}[id] }
			}
			require.Same(t, p, p.Release(report(f.Since-1)), "it has given up another replica since")
			require.Len(t, p.Release(report(f.Since)).Former, len(p.Former)-1)

			lost, err := p.Lose(f.Node)
			require.NoError(t, err)
			require.Equal(t, p.Former, lost.Former, "a lost node may come back with its hints")
			removed, err := lost.Remove(f.Node, false)
			require.NoError(t, err)
			require.NoError(t, removed.Validate())
			require.Equal(t, removed.Epoch, removed.Removed)
			require.Len(t, removed.Former, len(p.Former)-1)
		})
	}
}
