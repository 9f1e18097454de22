package node

import "github.com/barograph-db/barograph/cluster"

// runGeneralRetention keeps the general retention up to date, now that the node has joined its cluster.
func (s *stack) runGeneralRetention(c *scope) error {
	s.retention.Join(min(cluster.OriginOf(s.peers.Self()), cluster.OriginOf(s.clusterUUID())))
	c.run(s.retention.Run)
	return nil
}
