package cluster

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/links"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/series"
)

func (c *Cluster) newLinkMonitor() (*links.Monitor, error) {
	return links.NewMonitor(links.Options{
		Peers: c, Suspects: c.suspects, IsDelayed: c.pool.IsDelayed,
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
		if m.State == gossip.Alive && len(ids) < maxTried {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Links returns the monitor of the connections between nodes.
func (c *Cluster) Links() *links.Monitor { return c.links }

// GossipFaults returns what gossip has found wrong with the network.
func (c *Cluster) GossipFaults() gossip.Faults { return c.pool.Faults() }

// KeyMismatches counts the gossip messages that had another key than this node's.
func (c *Cluster) KeyMismatches() float64 { return c.pool.KeyMismatches() }

// AdvertisedHost returns where other nodes reach this one, or "" before it gossips.
func (c *Cluster) AdvertisedHost() string {
	self, _ := c.peer(c.Self())
	host, _, _ := net.SplitHostPort(self.Addr)
	return host
}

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

// hasPredecessor reports whether a new node has the name of one that is gone, as it does after its disk was replaced.
func (c *Cluster) hasPredecessor(p *placement.Placement, id placement.NodeID) bool {
	members := c.pool.Members()
	i := slices.IndexFunc(members, func(m gossip.Member) bool { return m.ID == id })
	precedes := func(other placement.NodeID, name string) bool {
		return i >= 0 && name == members[i].Name && !c.Alive(other)
	}
	return slices.ContainsFunc(members, func(m gossip.Member) bool { return precedes(m.ID, m.Name) }) ||
		slices.ContainsFunc(p.Nodes, func(n placement.Node) bool { return precedes(n.ID, n.Name) })
}

// obstacle describes a fault of the network that may keep this node out of its cluster, or returns "".
func (c *Cluster) obstacle() string {
	if why := c.pool.Faults().Address; why != "" {
		return "This node " + why + ". Set --cluster.advertise-host to an address at which the other nodes reach it"
	}
	if m, ok := c.pool.Ignored(); ok {
		return fmt.Sprintf("It ignores the cluster of %s, to which no join address leads. To join that one, add %s to --cluster.join", m.Name, m.GossipAddr)
	}
	for _, m := range c.pool.Members() {
		if err := c.links.LastError(m.ID); err != nil {
			return fmt.Sprintf("It cannot connect to %s at %s: %v. Check that this port (--cluster.rpc-address) is open between the nodes, "+
				"and that the host is right (--cluster.advertise-host)", m.Name, m.RPCAddr, err)
		}
	}
	return ""
}
