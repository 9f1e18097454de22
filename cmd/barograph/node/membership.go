package node

import (
	"math"
	"time"

	"github.com/barograph-db/barograph/cluster/detach"
)

// checkMembership runs before any file is changed.
func (s *stack) checkMembership(c *scope) error {
	s.guard = detach.Open(s.cfg.disk, s.cfg.Storage.Path)
	if s.cfg.Cluster.Name == "" {
		_, err := s.cfg.disk.Stat(s.standalonePath())
		start := detach.Start{OnPurpose: s.cfg.Cluster.Detach, RanStandalone: err == nil, Network: s.cfg.network}
		if err := s.guard.CheckStandalone(c.shutdown, start); err != nil {
			return err
		}
		if c.shutdown.Err() != nil {
			return errInterrupted
		}
	}
	if s.guard.IsUnconfirmed() || s.cfg.Cluster.Name != "" {
		s.monitor.SetFormerCluster(s.guard.Cluster())
	}
	return nil
}

// recordMembership also has the peers fetch what this node has accepted as a standalone one.
func (s *stack) recordMembership() error {
	if p := s.member.cluster.Placement(); p != nil && s.guard.IsDetached() {
		s.logger.Warn("This node has run without its cluster; the other replicas now fetch the samples that only it has")
		latest := s.clock.Now().Add(time.Duration(s.options.Limits.FutureTolerance))
		if err := s.member.outbox.Lose(p.Peers(s.peers.Self()), math.MinInt64, latest.UnixMilli()); err != nil {
			return err
		}
	}
	return s.guard.Attach(s.cfg.Cluster.Name, s.cfg.Cluster.Trust())
}
