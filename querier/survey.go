package querier

import (
	"maps"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/series"
)

// survey decides what the change logs of the nodes prove together.
type survey struct {
	placement *placement.Placement // nil on a standalone node
	// shards are those in question, and wanted are the nodes that should respond.
	shards []series.Shard
	wanted map[placement.NodeID]bool
	// before has the stamps of the previous survey. That of a node that had never responded is zero.
	before map[placement.NodeID]changes.Stamp
	// seesCopies says that the logs report what moves have copied.
	seesCopies bool
}

// stampOf returns the stamp since which a node has to report.
func (s survey) stampOf(id placement.NodeID) changes.Stamp {
	stamp, listed := s.before[id]
	if !listed && s.placement != nil && s.removed() < len(s.before) {
		return changes.Origin() // The previous survey was of this cluster, so the node has joined since.
	}
	return stamp
}

// removed counts the nodes that have left the cluster since the previous survey.
func (s survey) removed() (n int) {
	for id := range s.before {
		if _, ok := s.placement.Node(id); !ok {
			n++
		}
	}
	return n
}

// result combines the responses.
func (s survey) result(responses map[placement.NodeID]changes.History) Changed {
	c := Changed{Stamps: map[placement.NodeID]changes.Stamp{}}
	var copied []series.Span
	reported := map[placement.NodeID]bool{}
	for _, id := range slices.SortedFunc(maps.Keys(responses), placement.NodeID.Compare) {
		h := responses[id]
		c.Stamps[id] = h.Now
		if changes.Unknown(h.Added) {
			c.Restarted = c.Restarted || s.before[id] != changes.Stamp{} && s.before[id] != changes.Origin()
			continue
		}
		reported[id] = true
		c.Spans = append(c.Spans, h.Added...)
		c.Rewritten = append(c.Rewritten, h.Rewritten...)
		copied = append(copied, h.Copied...)
	}
	forgotten := len(responses) - len(reported)
	if s.placement == nil {
		c.Complete = forgotten == 0
		return c
	}

	responded := func(id placement.NodeID) bool {
		_, ok := responses[id]
		return ok
	}
	for _, n := range s.placement.Nodes {
		if responded(n.ID) {
			continue
		}
		c.Stamps[n.ID] = s.stampOf(n.ID)
		if s.wanted[n.ID] {
			c.Unanswered = append(c.Unanswered, n.ID)
		}
	}
	c.Postponed = !s.suffice(responded)

	// A silent node reports later. But it can't stand in for a log that is lost: it may lose its own too, and the next survey
	// would see only that one loss.
	lost := forgotten + s.removed()
	c.Complete = lost == 0 || s.suffice(func(id placement.NodeID) bool { return reported[id] })

	// A shard may have moved away from all nodes that acknowledged a sample. If none of these has reported, only the copy
	// shows it.
	quorum := s.smallestQuorum()
	if lost+len(c.Unanswered) >= quorum {
		c.Spans = append(c.Spans, copied...)
	}
	if lost >= quorum && !s.seesCopies {
		c.Complete = false
	}
	return c
}

// suffice reports whether some nodes together have all acknowledged samples of the shards.
func (s survey) suffice(some func(placement.NodeID) bool) bool {
	for _, shard := range s.shards {
		if !s.placement.Suffice(shard, some) {
			return false
		}
	}
	return true
}

// smallestQuorum returns how few nodes may have acknowledged a sample since the previous survey, when the cluster may have been
// smaller.
func (s survey) smallestQuorum() int {
	quorum := placement.QuorumOf(len(s.before))
	for _, shard := range s.shards {
		quorum = min(quorum, s.placement.Quorum(shard))
	}
	return quorum
}
