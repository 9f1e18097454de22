package node

import (
	"math"

	"github.com/barograph-db/barograph/cluster/replica/horizon"
)

// openHorizon creates the tracker of the samples that replicas lack for good.
func (r *member) openHorizon() {
	n := r.node
	r.horizon = horizon.Open(horizon.Options{
		Peers: r.cluster, Oldest: r.db.OldestRetained, Retention: n.retention.Longest,
		SizeLimited: n.retention.MaxBytes() > 0, JustUpgraded: n.afterUnmarkedRelease,
		ExpectsFile: n.expectsFiles, ReportedLoss: r.lastLoss.ReportedBefore(),
		Dir: n.cfg.Storage.Path, FS: n.cfg.disk, Clock: n.clock, Logger: n.logger,
	})
	r.cluster.OnRemoval(r.horizon.Removed)
}

// mayDrop is storage.Options.MayDrop.
func (n *Node) mayDrop(before int64) (allowed int64) {
	if n.cfg.Cluster.Name == "" {
		return before
	}
	if m := n.membership.Load(); m != nil {
		return m.horizon.MayDrop(before)
	}
	return math.MinInt64
}

func (r *member) acknowledgeLoss() error {
	defer r.updateView(r.cluster.Placement())
	return r.horizon.Acknowledge()
}
