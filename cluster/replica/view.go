package replica

import (
	"context"
	"errors"
	"slices"

	"github.com/barograph-db/barograph/cluster/completeness"
	"github.com/barograph-db/barograph/cluster/placement"
)

// View is what the query planner must know of all replicas at one moment.
type View struct {
	Placement *placement.Placement
	// Gaps are the times for which a replica must not be read, and Lost is what all replicas of some shards lack.
	Gaps []placement.Gap
	Lost placement.Loss
}

// viewVersion says what the latest View includes.
type viewVersion struct{ epoch, changes uint64 }

// RefreshView makes a new View if the latest one is outdated. It is cheap enough to be called for each query, and spares a client
// that reads its own writes, such as a rule, from reading a replica that has just missed one.
func (m *Manager) RefreshView() {
	p, latest := m.cluster.Placement(), m.viewed.Load()

	// The tracker also notices if this process was suspended, so that it may have missed writes.
	if m.tracker.Update() || latest == nil || p != nil && (p.Epoch > latest.epoch || m.changes() != latest.changes) {
		m.updateView(p)
	}
}

// UpdateView makes a new View of the current placement.
func (m *Manager) UpdateView() { m.updateView(m.cluster.Placement()) }

// updateView makes a new View, unless there already is one of a later placement.
func (m *Manager) updateView(p *placement.Placement) {
	m.viewing.Lock()
	defer m.viewing.Unlock()

	// The changes are counted before the gaps are read, so that a change in between leaves the View outdated.
	changes := m.changes()
	state := m.cluster.CollectGaps(completeness.Sources{
		Horizons: m.horizon.View, Unverified: m.detector.Gaps,
		Unconfirmed: m.tracker.Unconfirmed, UnconfirmedPeers: m.cluster.Unconfirmed,
		Own: m.knownGaps, Relayed: m.opts.Writes.RelayedGaps,
		Undeleted: func() []placement.Gap { return m.deleter.Gaps(p) },
	})
	lost := state.Loss(completeness.Query)
	m.opts.LatestLoss.ObserveCluster(lost, m.opts.Clock.Now())

	if latest := m.viewed.Load(); latest == nil || latest.epoch <= p.Epoch {
		m.opts.OnView(View{Placement: p, Gaps: state.Gaps(completeness.Query), Lost: lost})
		m.viewed.Store(&viewVersion{epoch: p.Epoch, changes: changes})
	}
}

// changes returns the number of changes to the gaps that this node knows without gossip.
func (m *Manager) changes() uint64 {
	return m.opts.Hints.Changes() + m.tracker.Changes() + m.opts.Writes.RelayedChanges()
}

// knownGaps returns the gaps that this node has found itself: its own, and those of the nodes for which it has hints.
func (m *Manager) knownGaps() []placement.Gap {
	// The tracker is read before the repairer. If a gap moves from the one to the other meanwhile, it is in at least one of them.
	all := slices.Concat(m.tracker.Gaps(), m.opts.Hints.Gaps())
	for _, g := range m.repairer.Gaps() {
		kind := placement.Missed
		if g.Forgot {
			kind = placement.LostAcknowledged
		}
		all = append(all, placement.Gap{Node: m.self, Mint: g.From, Maxt: g.To, Kind: kind})
	}
	return all
}

// publishGaps gives gossip the gaps that this node knows.
func (m *Manager) publishGaps() {
	if err := m.tryPublishGaps(); err != nil {
		m.opts.Logger.Error("Could not publish this node's gaps to the cluster", "err", err)
	}
}

func (m *Manager) tryPublishGaps() error {
	m.publishing.Lock()
	defer m.publishing.Unlock()
	return errors.Join(m.cluster.PublishUnconfirmed(m.tracker.Unconfirmed()), m.cluster.PublishGaps(m.knownGaps()))
}

// announceGaps makes the queries of this node and of all others respect the current gaps.
func (m *Manager) announceGaps() {
	m.publishGaps()
	m.UpdateView()
}

// Silent reports whether a node that gossip takes for alive has sent no heartbeat for a moment.
func (m *Manager) Silent(id placement.NodeID) bool { return m.tracker.Silent(id) }

// CatchUp returns when this node knows the placement of an epoch, or a later one, which it fetches from another node.
func (m *Manager) CatchUp(ctx context.Context, from placement.NodeID, epoch uint64) error {
	return m.cluster.CatchUp(ctx, from, epoch)
}
