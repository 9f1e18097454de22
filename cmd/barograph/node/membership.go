package node

import (
	"context"

	"github.com/barograph-db/barograph/cluster/detach"
)

// checkMembership runs before any file is changed.
func (s *stack) checkMembership(c *scope) error {
	s.guard = detach.Open(s.cfg.disk, s.cfg.Storage.Path)
	if err := s.guard.Lost(); err != nil {
		s.logger.Warn("Could not read whether this node has run without its cluster; assuming that it has", "err", err)
	}
	if s.cfg.Cluster.Name == "" {
		start := detach.Start{OnPurpose: s.cfg.Cluster.Detach, RanStandalone: s.ranStandalone(), Network: s.cfg.network}
		if err := s.guard.CheckStandalone(c.shutdown, start); err != nil {
			return err
		}
		if c.shutdown.Err() != nil {
			return errInterrupted
		}
	}
	if s.guard.IsUnconfirmed() || s.cfg.Cluster.Name != "" {
		s.sources.FormerCluster = new(s.guard.Cluster())
	}
	return nil
}

// recordMembership also makes up for a time in which the node has run standalone.
func (s *stack) recordMembership(ctx context.Context) error {
	attach := func() error { return s.guard.Attach(s.cfg.Cluster.Name, s.cfg.Cluster.Trust()) }
	if !s.guard.IsDetached() {
		return attach()
	}

	s.member.replicas.Reattach(ctx, attach)
	return nil
}
