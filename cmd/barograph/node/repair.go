package node

import (
	"context"
	"errors"
	"slices"

	"github.com/barograph-db/barograph/cluster/completeness"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/repair"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/series"
)

// maxDamages is the maximum number of reports from the storage that wait to be processed.
const maxDamages = 64

// newRepairer creates the Repairer, which repairs the replicas of this node.
func (r *member) newRepairer() (err error) {
	c := r.cluster
	if r.repairer, err = repair.New(repair.Options{
		Clock: r.node.clock,
		Self:  c.Self(), Placement: c.Placement, Changed: c.Changed, Alive: c.Alive, Reporters: r.reporters,
		KeptFrom: r.db.KeptFrom, Downsampling: r.db.Folding, ActiveSeries: r.db.Active,
		Extents: r.db.Extents, MergedBefore: r.db.MergedBefore,
		Digests: func(ctx context.Context, q repair.DigestRequest) ([]series.Digest, error) {
			return r.db.Digests(ctx, series.DigestQuery{Shards: q.Shards, Mint: q.Mint, Maxt: q.Maxt, Slot: q.Slot})
		},
		Call: c.Call,
		Lost: func(id placement.NodeID) (placement.HintLoss, bool) {
			// A node that is behind may seem to have restored samples, because it has not deleted them yet. It asks again later.
			l, ok := r.outbox.Lost(id)
			return l, ok && !r.deleter.IsBehind(id)
		},
		Repaired: r.outbox.Repaired,
		Fetch:    r.fetch, Quarantine: r.quarantine, Lacking: r.lackingNodes, Unrecoverable: r.unrecoverable,
		Deleting: func() bool { return r.deleter.IsBehind(c.Self()) },
		Closed: func(ctx context.Context, g repair.Gap) error {
			var errs []error
			for _, part := range g.Parts {
				errs = append(errs, r.db.DropAside(ctx, part))
			}
			return errors.Join(errs...)
		},
		Throttle: r.throttle, ExpectsFile: r.node.expectsFiles,
		Dir: r.node.cfg.Storage.Path, FS: r.node.cfg.disk, Logger: r.node.logger, Registerer: r.node.registry,
	}); err != nil {
		return err
	}
	for _, g := range r.repairer.Gaps() {
		for _, part := range g.Parts {
			if err := r.db.SetAside(part); err != nil {
				return err
			}
		}
	}
	return nil
}

// lacks adds a gap of this node, which is saved and published until it is repaired.
func (r *member) lacks(g repair.Gap) {
	if err := r.repairer.Lacks(g); err != nil {
		r.node.logger.Error("Could not save a gap of this node; it would be forgotten at a restart", "err", err)
	}
}

// reporters returns the nodes that have discarded samples that they had buffered for this node.
func (r *member) reporters() []placement.NodeID {
	self := r.cluster.Self()
	ids := r.cluster.Completeness().Reporters(completeness.Repair, self)
	if _, some := r.outbox.Lost(self); some {
		ids = append(ids, self)
	}
	return ids
}

// fetch copies samples that this node lacks from another node.
func (r *member) fetch(ctx context.Context, from placement.NodeID, s repair.TimeRange, take repair.Take) (samples int64, err error) {
	err = r.deleter.Fetch(from, func() error {
		set, err := r.engine.Shards().CopyFrom(ctx, plan.Node{ID: from}, s.Shards, s.Mint, s.Maxt)
		if err != nil {
			return err
		}
		accounted := &taken{SeriesSet: set, take: func(bytes, _ int) error { return take(bytes) }}
		info, err := r.db.Mend(ctx, accounted, series.Selector{Mint: s.Mint, Maxt: s.Maxt, Shards: s.Shards})
		samples = info.Samples
		return err
	})
	return samples, err
}

// repairGaps returns the gaps that are waiting for repair.
func (r *member) repairGaps() []placement.Gap {
	var gaps []placement.Gap
	for _, g := range r.repairer.Gaps() {
		kind := placement.Missed
		if g.Forgot {
			kind = placement.LostAcknowledged
		}
		gaps = append(gaps, placement.Gap{Node: r.cluster.Self(), Mint: g.From, Maxt: g.To, Kind: kind})
	}
	return gaps
}

// watchDamage processes reports of corrupt parts until ctx ends.
func (r *member) watchDamage(ctx context.Context) error {
	for {
		select {
		case d := <-r.node.damages:
			r.damaged(d)
		case <-ctx.Done():
			return nil
		}
	}
}

// damaged adds a gap for a corrupt part, so that queries read other replicas until it is repaired. If no other node has
// the samples, it adds none: queries then fail, which is better than an incomplete answer without a warning.
func (r *member) damaged(d integrity.Damage) {
	known := slices.ContainsFunc(r.repairer.Gaps(), func(g repair.Gap) bool { return slices.Contains(g.Parts, d.Part) })
	if !known && !othersHold(r.cluster.Placement(), r.cluster.Self()) {
		r.node.logger.Error("A part is corrupt, and no other node has its samples", "part", d.Part, "err", d.Err)
		return
	}
	if !known {
		r.node.logger.Error("A part is corrupt; repair copies its samples from other nodes", "part", d.Part, "err", d.Err)
		r.lacks(repair.Gap{From: d.Mint, To: d.Maxt, Forgot: true, Parts: []string{d.Part}})
	}
	if err := r.quarantine(d.Part); err != nil {
		r.node.logger.Error("Could not quarantine a corrupt part; queries still read it", "part", d.Part, "err", err)
	}
}

// quarantine takes a corrupt part out of use. Its gap must be known first, or queries would lack its samples.
func (r *member) quarantine(part string) error {
	r.publishGaps()
	r.updateView(r.cluster.Placement())
	return r.db.SetAside(part)
}

// othersHold reports whether each complete replica of a node has another complete replica elsewhere.
func othersHold(p *placement.Placement, self placement.NodeID) bool {
	for s := range p.Shards {
		whole, _ := p.Replicas(series.Shard(s))
		if len(whole) == 1 && whole[0].Node == self {
			return false
		}
	}
	return true
}
