package share

import "github.com/barograph-db/barograph/cluster/placement"

// yield removes from this node's state the work that it leaves to others because it is unfit. They then treat it like a node
// that shuts down. It keeps the work that no fit node would take. nodes are those that do shared work.
func (s *Sharing) yield(own NodeState, nodes []Node, statuses map[placement.NodeID]NodeState) NodeState {
	if s.opts.Fit == nil || s.opts.Fit(s.peers.Self()) {
		return own
	}

	for _, n := range nodes {
		if n.ID == s.peers.Self() || !s.opts.Fit(n.ID) {
			continue
		}
		other := statuses[n.ID]
		if other.Groups {
			own.Groups = false
		}
		// Only nodes with the same jobs share their targets.
		if (other.Scrapes || other.Targets) && other.Jobs == own.Jobs {
			own.Scrapes, own.Targets, own.Discoveries = false, false, ""
		}
	}
	return own
}
