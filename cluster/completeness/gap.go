package completeness

import (
	"math"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Gap is a range of time in which a replica is not complete.
type Gap struct {
	// Gap has the node, its shards and the times. Its Kind tells the query planner how to read around it.
	placement.Gap
	Cause Cause
	// By is the node that has published the gap, or zero.
	By placement.NodeID
}

// Cause is why a replica is not complete.
type Cause uint8

const (
	// Hinted means that another node has buffered samples for it, and is delivering them.
	Hinted Cause = iota
	// HintedByDownNode is the same while that node is down.
	HintedByDownNode
	// Discarded means that another node has discarded its hints for it, so that it needs repair.
	Discarded
	// Suspected means that it misses the heartbeats of a writer, as all nodes do for a moment after the start of another one.
	Suspected
	// Unrepaired means that it knows that it has missed or lost samples, and has yet to repair them.
	Unrepaired
	// Unpublished is one of the above, as this node knows it ahead of gossip: its own, or one that a coordinator has relayed.
	Unpublished
	// Unverified means that this node has started, and has yet to learn from its peers whether its volume was rolled back.
	Unverified
	// Unconfirmed means that a writer which is away may have hints of any age for it.
	Unconfirmed
	// Undeleted means that it lacks nothing, but has yet to carry out a deletion.
	Undeleted
	// Expired means that its horizon is later than the oldest sample in the cluster.
	Expired
	// Lost means that the cluster has recorded a loss, which nobody has acknowledged. It affects all replicas of some shards, so the
	// gap names no node.
	Lost

	causeCount
)

// Published returns a gap that a node has published by gossip. The message has no field for the cause, but implies it.
func Published(g placement.Gap, by placement.NodeID, alive func(placement.NodeID) bool) Gap {
	isOwn, isOpen := by == g.Node, g.Maxt == math.MaxInt64

	var cause Cause
	switch {
	case isOwn && isOpen:
		cause = Suspected
	case isOwn:
		cause = Unrepaired
	case !isOpen:
		cause = Discarded
	case alive(by):
		cause = Hinted
	default:
		cause = HintedByDownNode
	}
	return Gap{Gap: g, Cause: cause, By: by}
}

// Sources return the gaps that are not Published. All are required.
type Sources struct {
	// Horizons returns the gaps of the cause Expired, and the recorded loss.
	Horizons   func() ([]placement.Gap, placement.Loss)
	Unverified func() []placement.Gap
	// Unconfirmed returns those of this node, and UnconfirmedPeers those of the others.
	Unconfirmed, UnconfirmedPeers func() []placement.Gap
	// Own returns what this node publishes, and Relayed what the coordinators of its forwarded writes do.
	Own, Relayed func() []placement.Gap
	Undeleted    func() []placement.Gap
}

// Collect reads all sources.
func (s Sources) Collect() (gaps []Gap) {
	add := func(cause Cause, found []placement.Gap) {
		for _, g := range found {
			gaps = append(gaps, Gap{Gap: g, Cause: cause})
		}
	}

	expired, loss := s.Horizons()
	add(Expired, expired)
	if loss.Shards != nil {
		add(Lost, []placement.Gap{{Shards: loss.Shards, Mint: math.MinInt64, Maxt: loss.Before - 1}})
	}

	// These end only after repair has got the gap of a loss. In this order, that is in at least one of Unverified and Own.
	add(Unverified, s.Unverified())
	add(Unconfirmed, s.Unconfirmed())
	add(Unpublished, s.Own())

	add(Unpublished, s.Relayed())
	add(Undeleted, s.Undeleted())
	add(Unconfirmed, s.UnconfirmedPeers())
	return gaps
}
