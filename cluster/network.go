package cluster

import (
	"context"
	"fmt"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/links"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/series"
)

func (c *Cluster) newLinkMonitor() (*links.Monitor, error) {
	return links.NewMonitor(links.Options{
		Peers: c, Suspects: c.suspects, IsDelayed: c.pool.IsDelayed,
		Reports: func(id placement.NodeID) bool { return c.Supports(id, protocol.LinkProbes) },
		Probe: func(ctx context.Context, id placement.NodeID) (rpc.Fault, error) {
			peer, _ := c.peer(id) // It is alive.
			return c.rpc.Probe(ctx, peer)
		},
	})
}

// suspects is links.Options.Suspects. A node that waits for a cluster makes no calls, so it probes a few members without a reason.
func (c *Cluster) suspects() []placement.NodeID {
	ids := c.rpc.TakeFailed()
	if c.Placement() != nil {
		return ids
	}
	for _, m := range c.pool.Members() {
		if m.State == gossip.Alive && m.Protocol >= protocol.LinkProbes && len(ids) < maxTried {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Links returns the monitor of the connections between nodes.
func (c *Cluster) Links() *links.Monitor { return c.links }

// GossipFaults returns what gossip has found wrong with the network.
func (c *Cluster) GossipFaults() gossip.Faults { return c.pool.Faults() }

// Connected reports whether this node reaches a write quorum of any shard.
func (c *Cluster) Connected() bool {
	p := c.Placement()
	for s := 0; p != nil && s < len(p.Shards); s++ {
		if p.CanAcknowledge(series.Shard(s), c.links.Reaches) {
			return true
		}
	}
	return false
}

// obstacle describes a fault of the network that may keep this node out of its cluster, or returns "".
func (c *Cluster) obstacle() string {
	if why := c.pool.Faults().Address; why != "" {
		return "This node " + why + ". Set --cluster.advertise-host to an address at which the other nodes reach it"
	}
	for _, m := range c.pool.Members() {
		if err := c.links.LastError(m.ID); err != nil {
			return fmt.Sprintf("It cannot connect to %s at %s: %v. Check that this port (--cluster.rpc-address) is open between the nodes, "+
				"and that the host is right (--cluster.advertise-host)", m.Name, m.RPCAddr, err)
		}
	}
	return ""
}
