package share

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// Nodes are added, and the others learn of them and of each other's views in any order. A node claims a pushed group only if
// all others assign the group to it, so that no two nodes repeat it. Once all nodes know all views they agree.
func TestKeepers(t *testing.T) {
	testenv.NoRace(t)
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 3))
		all := nodesOf(1, 1, 2, 1, 3)
		here := map[placement.NodeID]bool{}
		type node struct {
			knows   map[placement.NodeID]bool
			views   map[placement.NodeID]uint64
			keepers []Node
			alike   bool
		}
		nodes := map[placement.NodeID]*node{}
		for _, n := range all {
			here[n.ID] = rng.IntN(2) == 0
			nodes[n.ID] = &node{knows: map[placement.NodeID]bool{}, views: map[placement.NodeID]uint64{}}
		}
		// hear tells one node the current state of another.
		hear := func(to, of placement.NodeID) {
			n := nodes[to]
			n.knows[of] = here[of]
			n.views[of] = View(nodes[of].keepers)
			n.knows[to] = here[to]
			known := slices.DeleteFunc(slices.Clone(all), func(o Node) bool { return !n.knows[o.ID] })
			n.keepers, n.alike = Keepers(to, known, n.views, true)
		}
		some := func() placement.NodeID { return all[rng.IntN(len(all))].ID }
		for range 5 {
			for range 10 { // Every node hears of every other one, often enough.
				for _, a := range all {
					for _, b := range all {
						hear(a.ID, b.ID)
					}
				}
			}
			want := slices.DeleteFunc(slices.Clone(all), func(n Node) bool { return !here[n.ID] })
			for _, n := range want {
				require.Equal(t, want, nodes[n.ID].keepers, "seed %d", seed)
				require.True(t, nodes[n.ID].alike, "seed %d", seed)
			}
			joins := some()
			if here[joins] {
				continue
			}
			here[joins] = true
			for range 40 {
				hear(some(), some())
				for key := range uint64(20) {
					if owner, ok := Owner(key, nodes[joins].keepers); ok && owner == joins {
						for _, n := range want {
							theirs, _ := Owner(key, nodes[n.ID].keepers)
							require.Equal(t, joins, theirs, "seed %d: the joining node accepts a push as its own, and another node would repeat the group", seed)
						}
					}
				}
			}
		}
	}
}

func TestKeepersDontWaitForever(t *testing.T) {
	nodes := nodesOf(1, 1)
	keepers, alike := Keepers(id(1), nodes, nil, true)
	require.Equal(t, nodes[1:], keepers)
	require.False(t, alike)
	keepers, alike = Keepers(id(1), nodes, nil, false)
	require.Equal(t, nodes, keepers)
	require.True(t, alike)
	keepers, alike = Keepers(id(1), nodes[:1], nil, true)
	require.Equal(t, nodes[:1], keepers)
	require.True(t, alike)
}
