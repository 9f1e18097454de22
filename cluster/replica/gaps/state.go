package gaps

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// silentAfter is how old the last heartbeat of a node may be. A write must not wait less for a replica, or it could be
	// acknowledged before the replica notices.
	silentAfter = time.Second
	// cutOffAfter is how long writers must be silent before this node assumes that they go on without it. An overloaded cluster
	// misses single heartbeats, and must not merge all history for that.
	cutOffAfter = 5 * time.Second
	// lateness is how late samples may be that this node has not heard of.
	lateness = time.Hour
	// maxLost is the maximum number of lost spans; beyond it the two nearest ones are joined.
	maxLost = 64
)

// state is all that decides about the gaps. update is the only function that changes them.
type state struct {
	saved
	// confirmed is the time of each node's last confirmation to this process.
	confirmed map[placement.NodeID]time.Time
	// heardAt is the time of each node's last heartbeat that was no new confirmation.
	heardAt map[placement.NodeID]time.Time
	// hinting has the nodes that probably have hints for this one: they say so, or have not confirmed since it was down or cut off.
	hinting map[placement.NodeID]bool
	// unknownHints has those of them whose hints may be of any age, because they or this node have been away since.
	unknownHints map[placement.NodeID]bool
	// stopped has Heartbeat.Stopped of each node's last confirmation.
	stopped map[placement.NodeID][]placement.NodeID
	// updated is the time of the last update; resumed is when the process started, or continued after a pause.
	updated, resumed time.Time
	// since is where the gap without an end begins, and math.MaxInt64 if there is none.
	since int64
	// shards are the shards of that gap, in ascending order; nil means all.
	shards []series.Shard
	// history is what the unknown hints add to that gap.
	history history
	// unsaved is set if the file lacks something that must survive a restart.
	unsaved bool
}

// saved is the part of the state that survives a restart.
type saved struct {
	// at is the time of the last update, in Unix ms.
	at int64
	// epoch is that of the placement at the last update, or 0 if it had no Forwarding.
	epoch uint64
	// peers are the nodes whose confirmations this node needs.
	peers map[placement.NodeID]peer
	// lost are closed gaps that repair has not taken over yet, sorted.
	lost []series.Span
}

// peer is another node.
type peer struct {
	confirmed int64 // time of its last confirmation, in Unix ms
	lost      bool  // Its gap is closed, and in saved.lost until repair has taken it over.
}

// observation is what a node knows of the others at some moment.
type observation struct {
	now        time.Time
	correction time.Duration // how far the cluster's time is ahead of now
	self       placement.NodeID
	placement  *placement.Placement
	writers    map[placement.NodeID][]series.Shard // see placement.Writers
	heartbeats []peers.Heartbeat
	maxAhead   time.Duration
	// fenced reports whether no write from before the fence of the placement can be acknowledged any more in this node's shards.
	fenced func() bool
}

// timestamp returns the cluster's time at a moment of the monotonic clock, in Unix ms.
func (o observation) timestamp(at time.Time) int64 {
	return o.now.Add(at.Sub(o.now) + o.correction).UnixMilli()
}

func newState(s saved) state {
	hinting := map[placement.NodeID]bool{}
	for id := range s.peers {
		hinting[id] = true
	}
	return state{
		saved: s, hinting: hinting, unknownHints: maps.Clone(hinting), since: math.MaxInt64,
		confirmed: map[placement.NodeID]time.Time{}, heardAt: map[placement.NodeID]time.Time{},
		stopped: map[placement.NodeID][]placement.NodeID{},
	}
}

// unknownNode is the key in saved.peers for nodes that may have been removed in epochs that this node skipped.
var unknownNode placement.NodeID

// update reports whether the gaps have changed.
func (s *state) update(o observation) (changed bool) {
	if o.now.Before(s.updated) { // A later caller took the lock first.
		o.now = s.updated
	}
	if o.now.Sub(s.updated) >= silentAfter {
		s.resumed = o.now
	}
	s.updated = o.now
	current := s.current(o)
	wasAway := s.awaitsUnknownHints()
	s.hear(o)
	s.vouch(o)
	s.suspectCutOff(o)
	if s.missedRemoval(o, current) {
		s.peers[unknownNode], s.unsaved = peer{confirmed: current}, true
	}
	since := int64(math.MaxInt64)
	var shards []series.Shard
	for id, shared := range o.writers {
		n, _ := o.placement.Node(id)
		p, known := s.peers[n.ID]
		switch {
		case !known:
			p.confirmed = current
			if wasAway && !s.confirms(id) { // It may have joined and taken a backfill meanwhile.
				s.hinting[id], s.unknownHints[id] = true, true
			}
		case p.lost && n.State != placement.Lost: // It is back.
			p = peer{confirmed: o.timestamp(o.now)}
			s.unsaved = true
		}
		if at := s.confirmed[n.ID]; !at.IsZero() {
			p.confirmed = o.timestamp(at) // Even if it is earlier: the clock may have been ahead.
		}
		if !p.lost && !s.confirms(n.ID) {
			if n.State == placement.Lost && o.fenced() {
				p.lost = true
				s.lose(o, id, p)
				changed = true
			} else {
				since, shards = min(since, p.gap()), append(shards, shared...)
			}
		}
		s.peers[n.ID] = p
	}
	removed, left := s.remove(o)
	if left < math.MaxInt64 { // The placement does not say which shards a removed node had.
		since, shards = min(since, left), nil
	}
	slices.Sort(shards)
	shards = slices.Compact(shards)
	historyChanged := s.updateHistory(o)
	changed = changed || removed || historyChanged || since != s.since || !slices.Equal(shards, s.shards)
	s.at, s.since, s.shards = o.timestamp(o.now), since, shards
	if o.placement.Forwarding {
		s.epoch = o.placement.Epoch
	}
	return changed
}

// current returns the last time at which this node's placement was known to be current for its shards, in Unix ms. A node
// that it did not know as a writer then can only have acknowledged writes to them afterwards.
func (s *state) current(o observation) int64 {
	at := s.at
	if o.placement.Forwarding {
		for _, p := range s.peers {
			if !p.lost {
				at = min(at, p.confirmed)
			}
		}
	}
	return at
}

// missedRemoval reports whether a node may have written to this node's shards, and been removed, in epochs that this node has
// skipped while its placement was out of date.
func (s *state) missedRemoval(o observation, current int64) bool {
	p := o.placement
	return len(s.peers) > 0 && p.Removed > s.epoch && p.Epoch > s.epoch+1 && current <= o.timestamp(o.now.Add(-silentAfter))
}

// vouch renews the confirmation of each node that has said goodbye, for as long as the other replicas of its shards say that
// it has not come back. It can't acknowledge a write without one of them, or without this node.
func (s *state) vouch(o observation) {
	for _, h := range o.heartbeats {
		if !h.Goodbye {
			continue
		}
		if at := s.vouched(o, h.Node); at.After(s.confirmed[h.Node]) {
			s.confirmed[h.Node] = at
		}
	}
}

// vouched returns the last time at which all those replicas said so, or the zero time if one of them does not.
func (s *state) vouched(o observation, stopped placement.NodeID) (at time.Time) {
	for _, shard := range o.writers[stopped] {
		witnesses := 0
		for _, r := range o.placement.Shards[shard] {
			if r.Node == o.self || r.Node == stopped {
				continue
			}
			confirmed, ok := s.confirmed[r.Node]
			if !ok || !slices.Contains(s.stopped[r.Node], stopped) {
				return time.Time{}
			}
			if witnesses++; at.IsZero() || confirmed.Before(at) {
				at = confirmed
			}
		}
		if witnesses == 0 {
			return time.Time{}
		}
	}
	return at
}

// hear takes in which nodes confirm that they have buffered nothing for this one and write with a placement that it knows.
func (s *state) hear(o observation) {
	for _, h := range o.heartbeats {
		switch {
		case o.now.Sub(h.At) >= silentAfter:
		case h.At.Before(s.resumed.Add(UpdateInterval)): // It may have been received long before it was read.
		case h.Behind:
			s.heardAt[h.Node] = h.At
			delete(s.confirmed, h.Node)
			s.hinting[h.Node] = true
		case h.Epoch >= o.placement.Fence && h.Epoch <= o.placement.Epoch && h.At.After(s.confirmed[h.Node]):
			s.confirmed[h.Node], s.stopped[h.Node] = h.At, h.Stopped
			delete(s.hinting, h.Node)
			delete(s.unknownHints, h.Node)
		default:
			s.heardAt[h.Node] = h.At
		}
	}
}

// confirms reports whether a node's last confirmation is recent enough.
func (s *state) confirms(id placement.NodeID) bool {
	return s.updated.Sub(s.confirmed[id]) < silentAfter
}

// remove forgets nodes that no longer write to this node's shards. Former replicas have delivered their hints by then. Nodes
// that were removed from the cluster may not have, and are forgotten once they can't acknowledge any more. left is where
// the gap begins because of those that still can.
func (s *state) remove(o observation) (removed bool, left int64) {
	left = math.MaxInt64
	for id, p := range s.peers {
		if _, ok := o.writers[id]; ok {
			continue
		}
		if _, released := o.placement.Node(id); !released && !p.lost && !s.confirms(id) {
			if !o.fenced() {
				left = min(left, p.gap())
				continue
			}
			s.lose(o, id, p)
			removed = true
		}
		delete(s.peers, id)
		delete(s.confirmed, id)
		delete(s.heardAt, id)
		delete(s.stopped, id)
		delete(s.hinting, id)
		delete(s.unknownHints, id)
	}
	return removed, left
}

// gap returns where a gap because of this node begins.
func (p peer) gap() int64 {
	late := lateness.Milliseconds()
	return max(p.confirmed, math.MinInt64+late) - late
}

// lose closes the gap because of a node, at the latest timestamp that it may have acknowledged.
func (s *state) lose(o observation, id placement.NodeID, p peer) {
	mint := p.gap()
	if s.hinting[id] { // The hints may have had a backfill of any age.
		mint = math.MinInt64
	}
	s.lost = joined(append(s.lost, series.Span{Mint: mint, Maxt: o.timestamp(o.now.Add(o.maxAhead))}), maxLost)
	s.unsaved = true
}

// gaps returns the lost spans and the gap without an end.
func (s *state) gaps() []series.Span {
	all := slices.Clone(s.lost)
	if s.since < math.MaxInt64 {
		all = append(all, series.Span{Mint: s.since, Maxt: math.MaxInt64})
	}
	return all
}

// joined sorts spans and joins those that overlap, and then the nearest ones until at most so many are left. It reuses the list.
func joined(list []series.Span, most int) []series.Span {
	slices.SortFunc(list, func(a, b series.Span) int { return cmp.Compare(a.Mint, b.Mint) })
	out := list[:0]
	for _, s := range list {
		if n := len(out); n > 0 && s.Mint <= out[n-1].Maxt {
			out[n-1].Maxt = max(out[n-1].Maxt, s.Maxt)
		} else {
			out = append(out, s)
		}
	}
	for len(out) > most {
		at := 1
		for i := 2; i < len(out); i++ {
			if out[i].Mint-out[i-1].Maxt < out[at].Mint-out[at-1].Maxt {
				at = i
			}
		}
		out[at-1].Maxt = out[at].Maxt
		out = slices.Delete(out, at, at+1)
	}
	return out
}
