package cluster

import (
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// OnLoss has lost called whenever a node is removed that may have had the last copy of samples in some shards, whether by an
// operator or for a replacement. It must be called before Run, and lost must not block.
func (c *Cluster) OnLoss(lost func(epoch uint64, shards []series.Shard)) {
	c.register.stepped = func(from, to *placement.Placement) {
		if _, member := from.Node(c.Self()); !member { // A new node is replaying the history of the cluster.
			return
		}
		for _, n := range from.Nodes {
			if _, stays := to.Node(n.ID); stays {
				continue
			}
			if shards := from.ShardsRelyingOn(n.ID); len(shards) > 0 {
				lost(to.Epoch, shards)
			}
		}
	}
}
