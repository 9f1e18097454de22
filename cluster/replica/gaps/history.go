package gaps

import (
	"slices"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// history says in which shards this node may lack samples of any age.
type history struct {
	unconfirmed bool
	// shards are in ascending order; nil means all.
	shards []series.Shard
}

// awaitsUnknownHints reports whether a writer may have hints of unknown age for this node.
func (s *state) awaitsUnknownHints() bool {
	for id := range s.unknownHints {
		if p, ok := s.peers[id]; ok && !p.lost {
			return true
		}
	}
	return false
}

// suspectCutOff assumes hints of any age from the silent replicas of a shard if these are a quorum. They may have acknowledged a
// backfill of which neither this node nor any that it reaches has heard.
func (s *state) suspectCutOff(o observation) {
	for id, shared := range o.writers {
		if s.unknownHints[id] || !s.isLongSilent(o, id) {
			continue
		}
		if slices.ContainsFunc(shared, func(shard series.Shard) bool { return s.missesQuorum(o, shard) }) {
			s.hinting[id], s.unknownHints[id] = true, true
		}
	}
}

// isLongSilent reports whether a writer has neither been heard nor been vouched for during cutOffAfter.
func (s *state) isLongSilent(o observation, id placement.NodeID) bool {
	p, known := s.peers[id]
	since := o.now.Add(-cutOffAfter)
	return known && !p.lost && p.confirmed <= o.timestamp(since) && !s.confirmed[id].After(since) && !s.heardAt[id].After(since)
}

// missesQuorum reports whether a quorum of a shard's complete replicas has long been silent.
func (s *state) missesQuorum(o observation, shard series.Shard) bool {
	complete, _ := o.placement.Replicas(shard)
	silent := 0
	for _, r := range complete {
		if s.isLongSilent(o, r.Node) {
			silent++
		}
	}
	return silent >= o.placement.Quorum(shard)
}

// NoteHints takes in a gap that a writer has published for this node. If only the link between the two is broken, this node learns
// in no other way that it lacks a backfill, and the writer's entry goes away with the writer.
func (t *Tracker) NoteHints(writer placement.NodeID, gap placement.Gap) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p, known := t.mu.peers[writer]; known && !p.lost && !t.mu.confirms(writer) && gap.Mint < p.gap() {
		t.mu.hinting[writer] = true
	}
}

// updateHistory reports whether the history has changed. The peers must be up to date.
func (s *state) updateHistory(o observation) (changed bool) {
	var next history
	allShards := false
	for id := range s.hinting {
		p, isPeer := s.peers[id]
		if !isPeer || p.lost || s.confirms(id) {
			continue
		}

		// A running writer publishes how old its hints are. Distrusting more would make an overloaded cluster merge all history.
		if !s.unknownHints[id] && o.hears(id) {
			continue
		}
		s.unknownHints[id] = true

		shared := o.writers[id]
		next.unconfirmed = true
		next.shards = append(next.shards, shared...)
		allShards = allShards || len(shared) == 0 // The placement does not say which shards it writes to.
	}
	if allShards {
		next.shards = nil
	}
	slices.Sort(next.shards)
	next.shards = slices.Compact(next.shards)

	changed = next.unconfirmed != s.history.unconfirmed || !slices.Equal(next.shards, s.history.shards)
	s.history = next
	return changed
}

// hears reports whether a node's heartbeats are arriving.
func (o observation) hears(id placement.NodeID) bool {
	return slices.ContainsFunc(o.heartbeats, func(h peers.Heartbeat) bool { return h.Node == id && o.now.Sub(h.At) < silentAfter })
}

// Unconfirmed returns a gap over all time, of the kind placement.Unconfirmed, in the shards for which a writer may have hints of
// unknown age. It returns nil if there are none.
func (t *Tracker) Unconfirmed() []placement.Gap {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.mu.history.unconfirmed {
		return nil
	}
	return []placement.Gap{{Node: t.opts.Self, Shards: t.shardSetLocked(t.mu.history.shards), Span: series.Always(), Kind: placement.Unconfirmed}}
}
