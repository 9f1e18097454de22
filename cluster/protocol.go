package cluster

import (
	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
)

// AllSupport reports whether every node supports a version of the protocol, or a later one. Nodes that are away count
// too, with their last known version: they may come back with it.
func (c *Cluster) AllSupport(version uint8) bool {
	p := c.Placement()
	if p == nil {
		return false
	}
	if p.AllSupport(version) {
		return true
	}
	servers := c.group.Servers()
	c.mu.Lock()
	defer c.mu.Unlock()
	return allSupport(version, p.Nodes, servers, c.mu.members)
}

// Supports reports whether a node is known to support a version of the protocol.
func (c *Cluster) Supports(id placement.NodeID, version uint8) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.members[id].Protocol >= version
}

// allSupport checks the nodes of the placement, the Raft servers, since they receive all commands, and members that may
// soon be among them.
func allSupport(version uint8, nodes []placement.Node, servers []consensus.Server, members map[placement.NodeID]gossip.Member) bool {
	for _, n := range nodes {
		if members[n.ID].Protocol < version {
			return false
		}
	}
	for _, s := range servers {
		if members[s.ID].Protocol < version {
			return false
		}
	}
	for _, m := range members {
		if m.State == gossip.Alive && m.Protocol < version {
			return false
		}
	}
	return true
}
