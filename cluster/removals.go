package cluster

import "github.com/barograph-db/barograph/cluster/placement"

// OnRemoval has removed called whenever an epoch removes a node from a placement, whether for an operator or for a replacement.
// It must be called before Run, and removed must not block.
func (c *Cluster) OnRemoval(removed func(id placement.NodeID, from *placement.Placement, epoch uint64)) {
	c.register.stepped = func(from, to *placement.Placement) {
		if _, member := from.Node(c.Self()); !member { // A new node is replaying the history of the cluster.
			return
		}
		for _, n := range from.Nodes {
			if _, stays := to.Node(n.ID); !stays {
				removed(n.ID, from, to.Epoch)
			}
		}
	}
}
