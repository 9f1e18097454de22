package node

import (
	"context"
	"errors"
	"math"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/detach"
	"github.com/barograph-db/barograph/cluster/replica/rescue"
	"github.com/barograph-db/barograph/cmd/barograph/internal/losses"
	"github.com/barograph-db/barograph/storage/series"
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

	// Repair does not wait for the snapshot, but the detachment is forgotten only after both.
	s.logger.Warn("This node has run without its cluster; all replicas of its shards are now repaired")
	unscheduled := s.member.repairAllReplicas()
	s.member.rescue.SetDetached(func() error {
		if unscheduled != nil {
			unscheduled = s.member.repairAllReplicas()
		}
		if unscheduled != nil {
			return unscheduled
		}
		return attach()
	})
	_ = s.member.rescue.Check(ctx) // It reports a failure itself, and retries.
	return nil
}

func (r *member) repairAllReplicas() error {
	p, self := r.cluster.Placement(), r.cluster.Self()
	if p == nil {
		return nil
	}
	replicas := append(p.Peers(self), self) // This one may have deleted samples.
	return r.outbox.Lose(replicas, math.MinInt64, r.latestAccepted())
}

// openRescue creates the guard through which this node drops shards.
func (r *member) openRescue() {
	n := r.node
	r.rescue = rescue.Open(rescue.Options{
		Self: r.cluster.Self(), Placement: r.cluster.Placement, Newest: r.cluster.Newest, LossesAfter: r.horizon.LossesAfter,
		Store: rescue.Store{Shards: r.flushedShards, Snapshot: r.rescueSnapshot, Drop: r.dropFromStorage},
		Empty: !hasSamples(r.db), Dir: n.cfg.Storage.Path, FS: n.cfg.disk, Logger: n.logger,
	})
}

// rescueSnapshot adds what this node itself has lost, so that an import reports it. The losses of the cluster are why it is taken.
func (r *member) rescueSnapshot(ctx context.Context, skipHead bool, complete func(dir string) error) (string, error) {
	lacks := catalog.SnapshotCoverage{Replica: losses.OfGaps(r.repairer.Gaps())}
	return r.db.Snapshot(ctx, skipHead, func(dir string) error {
		return errors.Join(lacks.Save(r.node.cfg.disk, dir), complete(dir))
	})
}

func (r *member) flushedShards(ctx context.Context) (*series.ShardSet, error) {
	if err := r.db.Flush(ctx); err != nil {
		return nil, err
	}
	held, err := r.db.Holdings(ctx)
	return held.Shards, err
}

// dropFromStorage must be called only by the guard.
func (r *member) dropFromStorage(ctx context.Context, shards *series.ShardSet, before uint32) error {
	err := r.db.DropShards(ctx, shards, before)
	if dropped := r.node.cfg.dropped; dropped != nil {
		dropped()
	}
	return err
}
