package replica

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/barograph-db/barograph/cluster/completeness"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/losses"
	"github.com/barograph-db/barograph/cluster/replica/repair"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/integrity"
	"github.com/barograph-db/barograph/storage/series"
)

func (m *Manager) openRepairer() (err error) {
	m.repairer, err = repair.New(repair.Options{
		Self: m.self, Cluster: m.cluster, Store: m.store, Hints: discardedHints{m}, Replica: repairedReplica{m},
		Throttle: m.opts.Throttle, ExpectsFile: m.opts.Start.ExpectsFiles,
		Dir: m.opts.Dir, FS: m.opts.FS, Clock: m.opts.Clock, Logger: m.opts.Logger, Registerer: m.opts.Registerer,
	})
	if err != nil {
		return err
	}

	// The storage forgets its quarantine at a restart, but the gaps name the corrupt parts.
	for _, g := range m.repairer.Gaps() {
		for _, part := range g.Parts {
			if err := m.store.SetAside(part); err != nil {
				return err
			}
		}
	}
	return nil
}

// discardedHints implements repair.Hints.
type discardedHints struct{ *Manager }

func (h discardedHints) Reporters() []placement.NodeID {
	ids := h.cluster.Completeness().Reporters(completeness.Repair, h.self)
	if _, some := h.opts.Hints.Lost(h.self); some {
		ids = append(ids, h.self)
	}
	return ids
}

func (h discardedHints) Lost(id placement.NodeID) (placement.HintLoss, bool) {
	// A node that is behind may seem to have restored samples, because it has not deleted them yet. It asks again later.
	loss, some := h.opts.Hints.Lost(id)
	return loss, some && !h.deleter.IsBehind(id)
}

func (h discardedHints) Repaired(id placement.NodeID, loss placement.HintLoss) error {
	return h.opts.Hints.Repaired(id, loss)
}

// repairedReplica implements repair.Replica.
type repairedReplica struct{ *Manager }

func (r repairedReplica) Fetch(ctx context.Context, from placement.NodeID, request repair.TimeRange, take repair.Take) (samples int64, err error) {
	err = r.deleter.Fetch(from, func() error {
		set, err := r.reader.CopyFrom(ctx, from, request.Shards, request.Mint, request.Maxt)
		if err != nil {
			return err
		}
		throttled := &throttledSet{SeriesSet: set, take: func(bytes, _ int) error { return take(bytes) }}
		samples, err = r.store.Mend(ctx, throttled, series.Selector{Mint: request.Mint, Maxt: request.Maxt, Shards: request.Shards})
		return err
	})
	return samples, err
}

func (r repairedReplica) Quarantine(part string) error { return r.quarantine(part) }

func (r repairedReplica) DropParts(ctx context.Context, parts []string) error {
	var errs []error
	for _, part := range parts {
		errs = append(errs, r.store.DropAside(ctx, part))
	}
	return errors.Join(errs...)
}

func (r repairedReplica) Deleting() bool { return r.deleter.IsBehind(r.self) }

func (r repairedReplica) Incomplete(span series.Span) []placement.NodeID {
	return r.cluster.Completeness().Lacking(completeness.Vouch, span)
}

func (r repairedReplica) Unrecoverable(ctx context.Context, shards *series.ShardSet, maxt int64) error {
	// If all replicas have started on snapshots, the operator has rolled the cluster back on purpose.
	if r.detector.Restoring() {
		return nil
	}

	r.opts.LatestLoss.Notice(r.cluster.Now())
	before := min(maxt+1, r.cluster.Now().UnixMilli())
	return r.horizon.Lost(ctx, placement.Loss{Shards: shards, Before: before}, r.cluster.EpochAfter)
}

// watchDamage processes the reports of corrupt parts until ctx ends.
func (m *Manager) watchDamage(ctx context.Context) error {
	for {
		select {
		case d := <-m.opts.Damage:
			m.handleDamage(d)
		case <-ctx.Done():
			return nil
		}
	}
}

// handleDamage opens a gap for a corrupt part, so that queries read other replicas until it is repaired.
func (m *Manager) handleDamage(d integrity.Damage) {
	hasGap := slices.ContainsFunc(m.repairer.Gaps(), func(g repair.Gap) bool { return slices.Contains(g.Parts, d.Part) })
	if !hasGap {
		// If nobody else has the samples, the part stays in use. Queries then fail, which is better than an incomplete answer.
		if !othersHold(m.cluster.Placement(), m.self) {
			m.opts.Logger.Error("A part is corrupt, and no other node has its samples", "part", d.Part, "err", d.Err)
			return
		}

		m.opts.Logger.Error("A part is corrupt; repair copies its samples from other nodes", "part", d.Part, "err", d.Err)
		if err := m.repairer.Lacks(repair.Gap{From: d.Mint, To: d.Maxt, Forgot: true, Parts: []string{d.Part}}); err != nil {
			m.opts.Logger.Error("Could not save a gap of this node; it would be forgotten at a restart", "err", err)
		}
	}

	if err := m.quarantine(d.Part); err != nil {
		m.opts.Logger.Error("Could not quarantine a corrupt part; queries still read it", "part", d.Part, "err", err)
	}
}

// quarantine takes a corrupt part out of use. Its gap must be known first, or queries would lack its samples.
func (m *Manager) quarantine(part string) error {
	m.announceGaps()
	return m.store.SetAside(part)
}

// othersHold reports whether each complete replica of a node has another complete replica elsewhere.
func othersHold(p *placement.Placement, self placement.NodeID) bool {
	for s := range p.Shards {
		complete, _ := p.Replicas(series.Shard(s))
		if len(complete) == 1 && complete[0].Node == self {
			return false
		}
	}
	return true
}

// Repairing reports whether this node has yet to learn what it has lost, or to copy that.
func (m *Manager) Repairing() bool { return m.detector.Verifying() || m.repairer.Recovering() }

// LostSamples returns the acknowledged samples that this node has lost, and has yet to repair.
func (m *Manager) LostSamples() coverage.Coverage { return losses.OfGaps(m.repairer.Gaps()) }

// RecordLoss durably records that nodes lack samples of a time range, and publishes these gaps until they are repaired.
func (m *Manager) RecordLoss(nodes []placement.NodeID, span series.Span) error {
	if err := m.opts.Hints.Lose(nodes, span.Mint, span.Maxt); err != nil {
		return err
	}
	return m.tryPublishGaps()
}

// AcknowledgeLoss ends the warnings about the samples that the cluster has lost.
func (m *Manager) AcknowledgeLoss() error {
	defer m.updateView(m.cluster.Placement())
	return m.horizon.Acknowledge()
}

// Reattach makes up for a time in which this node has run without its cluster: it takes a rescue snapshot, and has all replicas of
// its shards repaired. It calls forget once both are safely under way, and again until that succeeds. It must directly follow Open.
func (m *Manager) Reattach(ctx context.Context, forget func() error) {
	m.opts.Logger.Warn("This node has run without its cluster; all replicas of its shards are now repaired")

	// Repair does not wait for the snapshot, but the detachment is forgotten only after both.
	unscheduled := m.repairAllReplicas()
	m.guard.SetDetached(func() error {
		if unscheduled != nil {
			unscheduled = m.repairAllReplicas()
		}
		if unscheduled != nil {
			return unscheduled
		}
		return forget()
	})
	_ = m.guard.Check(ctx) // It reports a failure itself, and retries.
}

func (m *Manager) repairAllReplicas() error {
	p := m.cluster.Placement()
	if p == nil {
		return nil
	}
	replicas := append(p.Peers(m.self), m.self) // This one may have deleted samples.
	return m.opts.Hints.Lose(replicas, math.MinInt64, m.opts.Clock.Now().Add(m.opts.MaxAhead).UnixMilli())
}
