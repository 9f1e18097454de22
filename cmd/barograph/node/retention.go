package node

import (
	"slices"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cmd/barograph/config"
)

// runGeneralRetention keeps the general retention up to date, now that the node has joined its cluster.
func (s *stack) runGeneralRetention(c *scope) error {
	s.retention.Join(min(cluster.OriginOf(s.peers.Self()), cluster.OriginOf(s.clusterUUID())))
	c.run(s.retention.Run)
	return nil
}

// rollbackSteps returns a sentence for each setting that must change on this node before it goes back to a protocol version.
func (n *Node) rollbackSteps(to uint8) []string {
	file := n.file.Load()
	steps := config.UnknownSettingSteps(&n.cfg.Flags, file, to)
	if to >= protocol.Release050 {
		return steps
	}

	steps = slices.Concat(steps, n.retention.RollbackSteps(), file.Barograph.Access.RollbackSteps(), file.Follow().RollbackSteps(), n.cfg.RollbackSteps())
	if n.alertmanager != nil {
		steps = append(steps, n.alertmanager.RollbackSteps()...)
	}
	return steps
}
