package plan

import (
	"slices"

	"github.com/cespare/xxhash/v2"
)

// rankNodes returns the order in which this node prefers to read from the nodes: the result has each node's position.
// Each shard is read from its usable replica with the lowest position, so all shards of a replica set are read from
// the same node.
//
// This node comes first, then the nodes of its zone, then all others. Within these groups the order is a greedy set
// cover: the next node is the one with the largest share of shards that no earlier node holds. A random order would
// need two nodes for each replica set that shares some of its shards with a spare node.
func (l *layout) rankNodes() []int {
	nodes := l.placement.Nodes
	held := make([][]int32, len(nodes))
	for s, replicas := range l.whole {
		for _, i := range replicas {
			held[i] = append(held[i], int32(s))
		}
	}
	candidates := make([]candidate, len(nodes))
	for i := range nodes {
		candidates[i] = l.candidate(i, len(held[i]))
	}
	rank, covered := make([]int, len(nodes)), make([]bool, len(l.whole))
	for position := range nodes {
		best := -1
		for i := range candidates {
			if c := &candidates[i]; !c.ranked && (best < 0 || c.before(&candidates[best])) {
				best = i
			}
		}
		rank[best], candidates[best].ranked = position, true
		if !l.alive[best] || l.silent[best] {
			continue
		}
		for _, s := range held[best] {
			if !covered[s] {
				covered[s] = true
				for _, i := range l.whole[s] {
					candidates[i].uncovered--
				}
			}
		}
	}
	return rank
}

// candidate is a node that rankNodes has to place.
type candidate struct {
	distance  int // 0 for this node, 1 for its zone, 2 for other zones.
	held      int
	uncovered int // Held shards that no earlier node holds.
	// bias is between 1 and 1.5, and differs for each pair of nodes. It makes different nodes prefer different replicas,
	// even if these hold slightly different numbers of shards.
	bias   float64
	ranked bool
}

func (l *layout) candidate(i, held int) candidate {
	n := &l.placement.Nodes[i]
	hash := xxhash.Sum64(slices.Concat(l.selfID[:], n.ID[:]))
	c := candidate{distance: 2, held: held, uncovered: held, bias: 1 + float64(hash>>32)/(1<<33)}
	switch {
	case i == l.self:
		c.distance = 0
	case l.self >= 0 && n.Zone == l.placement.Nodes[l.self].Zone:
		c.distance = 1
	}
	return c
}

func (c *candidate) before(o *candidate) bool {
	if c.distance != o.distance {
		return c.distance < o.distance
	}
	if a, b := c.score(), o.score(); a != b {
		return a > b
	}
	return c.bias > o.bias
}

func (c *candidate) score() float64 { return c.bias * float64(c.uncovered) / float64(max(c.held, 1)) }
