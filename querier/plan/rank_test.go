//go:build !race

package plan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/placement"
)

// replicaSets returns a placement of disjoint triples of nodes. Node i is in zone i%zones. Each node that is left over
// takes an equal share of replicas from the nodes of its zone.
func replicaSets(t testing.TB, nodes, zones int, bits uint8) *placement.Placement {
	p := &placement.Placement{Epoch: 7, Bits: bits, Factor: 3, Forwarding: true}
	for i := range nodes {
		n := placement.Node{ID: id(i), Name: fmt.Sprint("n", i), Weight: 1}
		if zones > 0 {
			n.Zone = fmt.Sprint("z", i%zones)
		}
		p.Nodes = append(p.Nodes, n)
	}
	r, sets := rand.New(rand.NewPCG(1, 2)), nodes/3
	for s := range 1 << bits {
		first := s * sets >> bits * 3
		on := []placement.Replica{{Node: id(first)}, {Node: id(first + 1)}, {Node: id(first + 2)}}
		if spare := 3*sets + r.IntN(sets+1); spare < nodes {
			replaced := r.IntN(3)
			for p.Nodes[first+replaced].Zone != p.Nodes[spare].Zone {
				replaced = r.IntN(3)
			}
			on = append(slices.Delete(on, replaced, replaced+1), placement.Replica{Node: id(spare)})
		}
		p.Shards = append(p.Shards, on)
	}
	require.NoError(t, p.Validate())
	return p
}

// TestFewNodes plans a query on every node: each plan has few calls, and all plans together load the nodes evenly.
func TestFewNodes(t *testing.T) {
	for _, zones := range []int{0, 2, 3} {
		for _, nodes := range []int{9, 12, 24, 25, 26, 48, 50} {
			t.Run(fmt.Sprintf("%d nodes in %d zones", nodes, zones), func(t *testing.T) {
				p := replicaSets(t, nodes, zones, 8)
				load, calls := map[Node]int{}, 0
				for self := range nodes {
					plan := Make(Query{Maxt: 1}, NewView(Cluster{Placement: p, Self: id(self), Alive: without()}))
					calls += len(plan.Parts) - 1
					for _, part := range plan.Parts {
						load[part.Node] += part.Shards.Len()
						if zones == 3 {
							require.Equal(t, plan.Self.Zone, part.Node.Zone)
						}
					}
					if zones == 3 || nodes%3 == 0 {
						require.LessOrEqual(t, len(plan.Parts)-1, nodes/3)
					}
				}
				t.Logf("%.1f calls for each query", float64(calls)/float64(nodes))
				require.LessOrEqual(t, calls, nodes*(nodes/3+nodes%3), "one call for each replica set and each spare node")
				for node, shards := range load {
					require.Less(t, shards, 2*256, "%s reads twice the mean", node)
				}
			})
		}
	}
}

// TestBalance spreads the queries of many nodes over the replicas, also if these are scattered and one is dead.
func TestBalance(t *testing.T) {
	const askers = 500
	p, load := region(t, 6, 3, 8), map[Node]int{}
	for self := range askers {
		for _, part := range Make(Query{Maxt: 1}, NewView(Cluster{Placement: p, Self: id(9 + self), Alive: without(2)})).Parts {
			load[part.Node] += part.Shards.Len()
		}
	}
	require.Len(t, load, 5)
	for node, shards := range load {
		require.Less(t, float64(shards), 1.25*askers*256/5, "%s is overloaded", node)
	}
}

// A node whose zone lacks a living replica reads that replica set from one node of another zone.
func TestOtherZone(t *testing.T) {
	p := Make(Query{Maxt: 1}, NewView(Cluster{Placement: replicaSets(t, 24, 3, 8), Self: id(0), Alive: without(3)}))
	require.Len(t, p.Parts, 8)
	require.Len(t, slices.DeleteFunc(p.Parts, func(part Part) bool { return part.Node.Zone == p.Self.Zone }), 1)
}
