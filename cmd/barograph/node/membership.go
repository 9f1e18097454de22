package node

import (
	"context"
	"math"
	"path/filepath"

	"github.com/barograph-db/barograph/cluster/detach"
	"github.com/barograph-db/barograph/cluster/placement"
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

// recordMembership also makes up for a time in which the node has run standalone.
func (s *stack) recordMembership(ctx context.Context) error {
	if p := s.member.cluster.Placement(); p != nil && s.guard.IsDetached() {
		if err := s.reattach(ctx, p); err != nil {
			s.member.keepsForeignShards = true
			return err
		}
	}
	return s.guard.Attach(s.cfg.Cluster.Name, s.cfg.Cluster.Trust())
}

func (s *stack) reattach(ctx context.Context, p *placement.Placement) error {
	s.logger.Warn("This node has run without its cluster; all replicas of its shards are now repaired")
	self := s.peers.Self()
	replicas := append(p.Peers(self), self) // This one may have deleted samples.
	if err := s.member.outbox.Lose(replicas, math.MinInt64, s.member.latestAccepted()); err != nil {
		return err
	}
	if len(p.Nodes) <= p.Factor {
		return nil
	}

	// Samples of other shards are about to be dropped, and its own may have moved meanwhile.
	name, err := s.db.Snapshot(ctx, false)
	if err == nil {
		s.logger.Error("The cluster lacks what this node has accepted for the shards of others; run barograph import with this snapshot, and then delete it",
			"snapshot", filepath.Join(s.cfg.Storage.Path, "snapshots", name))
	}
	return err
}
