package node

import (
	"slices"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/protocol"
)

// runGeneralRetention keeps the general retention up to date, now that the node has joined its cluster.
func (s *stack) runGeneralRetention(c *scope) error {
	s.retention.Join(min(cluster.OriginOf(s.peers.Self()), cluster.OriginOf(s.clusterUUID())))
	c.run(s.retention.Run)
	return nil
}

// rollbackSteps returns a sentence for each setting that must change on this node before it goes back to a protocol version.
func (n *Node) rollbackSteps(to uint8) []string {
	var steps []string
	if to < protocol.Release060 && n.cfg.Cluster.DiskStallTimeout.Given {
		steps = append(steps, "Start "+protocol.Release(to)+" without --cluster.disk-stall-timeout, which it does not know.")
	}
	if to >= protocol.Release050 {
		return steps
	}

	steps = slices.Concat(steps, n.retention.RollbackSteps(), n.file.Load().Barograph.Access.RollbackSteps(), n.cfg.RollbackSteps())
	if n.alertmanager != nil {
		steps = append(steps, n.alertmanager.RollbackSteps()...)
	}
	return steps
}
