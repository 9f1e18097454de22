package cluster

import "github.com/barograph-db/barograph/cluster/placement"

// Applied returns the index of the last Raft entry that this node has applied to its states.
func (c *Cluster) Applied() uint64 { return c.group.Applied() }

// IsMajority reports whether a set has most voters, or most nodes. The second is for work that continues without a quorum
// of voters, as writes do.
func (c *Cluster) IsMajority(has func(placement.NodeID) bool) bool {
	lead := 0
	for _, s := range c.group.Servers() {
		switch {
		case !s.Voter:
		case has(s.ID):
			lead++
		default:
			lead--
		}
	}
	if lead > 0 {
		return true
	}
	p := c.Placement()
	if p == nil {
		return false
	}
	count := 0
	for _, n := range p.Nodes {
		if has(n.ID) {
			count++
		}
	}
	return count > len(p.Nodes)/2
}
