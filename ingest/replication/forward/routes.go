package forward

import (
	"cmp"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// routes has the coordinators of each shard in the order of this node's preference. It is immutable. Nodes are numbered as in
// the placement.
type routes struct {
	placement    *placement.Placement
	coordinators [][]int
	// isRemote reports whether this node does not coordinate a series. It is nil if the node coordinates all.
	isRemote func(series.Fingerprint) bool
}

func newRoutes(p *placement.Placement, self placement.NodeID) *routes {
	own, _ := p.Node(self)
	number := make(map[placement.NodeID]int, len(p.Nodes))
	distance, hash := make([]int, len(p.Nodes)), make([]uint64, len(p.Nodes))
	for i, n := range p.Nodes {
		number[n.ID], hash[i] = i, xxhash.Sum64(append(self[:], n.ID[:]...))
		switch {
		case n.State == placement.Lost:
			distance[i] = 3
		case n.Zone != own.Zone:
			distance[i] = 2
		case n.ID != self:
			distance[i] = 1
		}
	}
	r := &routes{placement: p, coordinators: make([][]int, len(p.Shards))}
	remote := make([]bool, len(p.Shards))
	for s := range p.Shards {
		whole, _ := p.Replicas(series.Shard(s))
		for _, replica := range whole {
			r.coordinators[s] = append(r.coordinators[s], number[replica.Node])
		}
		slices.SortFunc(r.coordinators[s], func(a, b int) int {
			return cmp.Or(cmp.Compare(distance[a], distance[b]), cmp.Compare(hash[a], hash[b]))
		})
		remote[s] = !p.Coordinates(series.Shard(s), self)
	}
	if slices.Contains(remote, true) {
		r.isRemote = func(fp series.Fingerprint) bool { return remote[fp.Shard(p.Bits)] }
	}
	return r
}

// condition is what a write knows of a coordinator. Lower ones are tried first.
type condition uint8

const (
	unchecked condition = iota
	healthy
	suspect   // a recent write to it failed or was late
	unhealthy // it is dead or silent
	tried     // this write has been sent to it
)

// chooser chooses coordinators for one write. It checks each node at most once.
type chooser struct {
	*routes
	check      func(placement.NodeID) condition
	conditions []condition // by node
}

func (c *chooser) condition(node int) condition {
	if c.conditions[node] == unchecked {
		c.conditions[node] = c.check(c.placement.Nodes[node].ID)
	}
	return c.conditions[node]
}

// choose returns the best coordinator of a series, and the one that would be chosen if all were healthy. The condition of
// the best one is tried if no other is left.
func (c *chooser) choose(fp series.Fingerprint) (best, preferred int) {
	nodes := c.coordinators[fp.Shard(c.placement.Bits)]
	best = nodes[0]
	for _, n := range nodes[1:] {
		if c.condition(best) == healthy {
			break
		}
		if c.condition(n) < c.condition(best) {
			best = n
		}
	}
	return best, nodes[0]
}
