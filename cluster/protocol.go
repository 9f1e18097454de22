package cluster

import (
	"context"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/cluster/upgrade"
)

// Version returns the protocol version of the cluster. It never decreases, and older nodes can't take part.
func (c *Cluster) Version() uint8 {
	version := max(c.group.Version(), protocol.Oldest)
	if !c.isNew {
		version = max(version, c.opts.Cached.For(c.opts.Name))
	}
	return min(version, c.opts.Protocol)
}

// AllSupport reports whether the cluster uses a version of the protocol, or a later one.
func (c *Cluster) AllSupport(version uint8) bool {
	return c.Placement() != nil && version <= c.Version()
}

// Group returns this node's member of the Raft group.
func (c *Cluster) Group() *consensus.Group { return c.group }

// Releases returns the nodes that must support a version before the cluster may use it.
func (c *Cluster) Releases() []upgrade.Node {
	p := c.Placement()
	if p == nil {
		return nil
	}
	servers := c.group.Servers()
	c.mu.Lock()
	defer c.mu.Unlock()
	return releases(p.Nodes, servers, c.mu.members)
}

// releases lists the nodes of the placement, the Raft servers, since they receive all commands, and members that may soon be
// among them.
func releases(nodes []placement.Node, servers []consensus.Server, members map[placement.NodeID]gossip.Member) []upgrade.Node {
	names := map[placement.NodeID]string{}
	for _, s := range servers {
		names[s.ID] = s.ID.String()
	}
	for _, n := range nodes {
		names[n.ID] = n.Name
	}
	for id, m := range members {
		if m.State == gossip.Alive {
			names[id] = m.Name
		}
	}

	list := make([]upgrade.Node, 0, len(names))
	for id, name := range names {
		m, known := members[id]
		list = append(list, upgrade.Node{ID: id, Name: name, Protocol: m.Protocol, Alive: known && m.State == gossip.Alive})
	}
	return list
}

// required returns the protocol versions that a node needs to take part in the cluster.
func (c *Cluster) required() rpc.Versions {
	return rpc.Versions{Lowest: c.Version(), Highest: rpc.Supported.Highest}
}

// recordFirstVersion gives a new cluster the version of its oldest release, so it starts finalized unless its nodes differ.
func (c *Cluster) recordFirstVersion(ctx context.Context, members []member) error {
	version := lowestAnnounced(members)
	if c.brings() { // A standalone node that could still go back to an earlier release keeps that choice.
		version = min(version, max(c.opts.Cached.Version, protocol.Oldest))
	}
	_, err := c.Propose(ctx, protocol.StateName, protocol.Command(version))
	return err
}

// lowestAnnounced returns the version that all members that could form a cluster support.
func lowestAnnounced(members []member) uint8 {
	version := uint8(protocol.Current)
	for _, m := range members {
		if m.alive && m.foreign == "" {
			version = min(version, m.protocol)
		}
	}
	return version
}
