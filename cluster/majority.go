package cluster

// Applied returns the index of the last Raft entry that this node has applied to its states.
func (c *Cluster) Applied() uint64 { return c.group.Applied() }

// SeesMajority reports whether most voters, or most nodes, are alive as far as gossip knows. The second is for work that
// continues without a quorum of voters, as writes do.
func (c *Cluster) SeesMajority() bool {
	lead := 0
	for _, s := range c.group.Servers() {
		switch {
		case !s.Voter:
		case c.Alive(s.ID):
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
	alive := 0
	for _, n := range p.Nodes {
		if c.Alive(n.ID) {
			alive++
		}
	}
	return alive > len(p.Nodes)/2
}
