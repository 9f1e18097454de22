package links

import (
	"cmp"
	"maps"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Sparing reports whether the cluster works without some nodes.
type Sparing func(without []placement.NodeID) bool

// whoYields returns the nodes without which no link is broken, or none if the cluster can't spare them.
func whoYields(links []Link, ranks map[placement.NodeID]rank, canSpare Sparing) []placement.NodeID {
	// A node that is only waiting for its links to prove themselves is better than one that is cut off now.
	failing := slices.DeleteFunc(slices.Clone(links), Link.IsHealing)
	for _, some := range [][]Link{links, failing} {
		if nodes := cover(some, ranks); len(nodes) > 0 && canSpare(nodes) {
			return nodes
		}
	}
	return nil
}

// cover returns a few nodes that include an end of each link.
func cover(links []Link, ranks map[placement.NodeID]rank) (nodes []placement.NodeID) {
	for cutOff := neighbours(links); len(cutOff) > 0; {
		worst := slices.MaxFunc(slices.Collect(maps.Keys(cutOff)), func(a, b placement.NodeID) int {
			return cmp.Or(cmp.Compare(len(cutOff[a]), len(cutOff[b])), cmp.Compare(ranks[a], ranks[b]), a.Compare(b))
		})
		nodes = append(nodes, worst)

		for other := range cutOff[worst] {
			delete(cutOff[other], worst)
			if len(cutOff[other]) == 0 {
				delete(cutOff, other)
			}
		}
		delete(cutOff, worst)
	}
	return nodes
}

// neighbours returns for each node those with which it has a link, in either direction.
func neighbours(links []Link) map[placement.NodeID]map[placement.NodeID]bool {
	all := map[placement.NodeID]map[placement.NodeID]bool{}
	add := func(node, other placement.NodeID) {
		if all[node] == nil {
			all[node] = map[placement.NodeID]bool{}
		}
		all[node][other] = true
	}
	for _, l := range links {
		add(l.From, l.To)
		add(l.To, l.From)
	}
	return all
}
