package node

import (
	"context"

	"github.com/barograph-db/barograph/cluster/completeness"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/losses"
	"github.com/barograph-db/barograph/storage/series"
)

// openLosses creates the detector of the samples that this node has lost. made is true if the node has just got its ID.
func (r *member) openLosses(made bool) (err error) {
	c, n := r.cluster, r.node
	r.losses, err = losses.Open(losses.Options{
		Peers: c, IsNew: made,
		Store: r.db, Hints: r.outbox, Repairer: r.repairer,
		GapsChanged: func() {
			r.publishGaps()
			r.updateView(c.Placement())
		},
		Now: c.Now, LastRun: r.lacking.LastRun(), MaxAhead: n.options.Limits.MaxFuture(),
		Dir: n.cfg.Storage.Path, FS: n.cfg.disk, Logger: n.logger, Registerer: n.registry,
	})
	return err
}

// repairing is cluster.Options.Repairing.
func (r *member) repairing() bool { return r.losses.Verifying() || r.repairer.Recovering() }

// lackingNodes is repair.Options.Lacking.
func (r *member) lackingNodes(span series.Span) []placement.NodeID {
	return r.cluster.Completeness().Lacking(completeness.Vouch, span)
}

// unrecoverable is repair.Options.Unrecoverable.
func (r *member) unrecoverable(ctx context.Context, shards *series.ShardSet, maxt int64) error {
	if r.losses.Restoring() {
		return nil
	}

	r.lastLoss.Notice(r.cluster.Now())
	before := min(maxt+1, r.cluster.Now().UnixMilli())
	return r.horizon.Lost(ctx, placement.Loss{Shards: shards, Before: before}, r.cluster.EpochAfter)
}
