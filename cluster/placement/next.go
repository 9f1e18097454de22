package placement

import (
	"cmp"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// Move is the move of a replica to a node.
type Move struct {
	Shard series.Shard
	To    NodeID
	For   NodeID // the node whose replica it replaces; zero if it is an additional one
}

// Moves returns the moves in progress, sorted by shard.
func (p *Placement) Moves() []Move {
	var moves []Move
	for s := range p.Shards {
		if _, filling := p.Replicas(series.Shard(s)); filling != nil {
			moves = append(moves, Move{Shard: series.Shard(s), To: filling.Node, For: filling.For})
		}
	}
	return moves
}

// Left returns the moves that have not started. The most urgent ones are first: those of shards with the fewest
// complete replicas on nodes that are not lost.
func (p *Placement) Left() []Move {
	moves, _ := p.plan(p.Target())
	return moves
}

// Next starts moves and returns the next placement. Each node takes part in up to perNode moves to it, and in as many
// from it. Next also cancels moves that the target no longer needs, and removes superfluous replicas. If nothing
// changes, it returns p itself.
//
// Next starts no move to a node that is down, and cancels one if writes would have to wait for that node. While lost
// replicas are being restored, a grouped placement starts no moves between active nodes. A superfluous replica on a living
// node stays while one that is to remain is down.
func (p *Placement) Next(perNode int, down ...NodeID) *Placement {
	return p.NextWithGaps(perNode, down, nil)
}

// NextWithGaps is like Next, but a superfluous replica also stays while one that is to remain is on a node that lacks samples, since repair
// may have to fetch them from it.
func (p *Placement) NextWithGaps(perNode int, down, lacking []NodeID) *Placement {
	target := p.Target()
	next := p.step()
	changed := next.giveUp(target, down)
	busy := map[NodeID]int{}
	count := func(m Move, n int) { busy[m.To] += n; busy[m.For] += n }
	for _, m := range next.Moves() {
		count(m, 1)
	}
	moves, spare := next.plan(target)
	if p.Layout == Grouped && next.restoring(moves, down) {
		moves = slices.DeleteFunc(moves, next.optional)
	}
	for _, m := range moves {
		if busy[m.To] < perNode && (m.For == NodeID{} || busy[m.For] < perNode) && !slices.Contains(down, m.To) {
			count(m, 1)
			next.setShard(m.Shard, next.wholeIDs(m.Shard, NodeID{}), &Replica{Node: m.To, Filling: true, For: m.For, Since: next.Epoch})
			next.Fence, changed = next.Epoch, true
		}
	}
	unsound := slices.Concat(down, lacking)
	for _, m := range spare {
		isUnsound := func(id NodeID) bool { return slices.Contains(unsound, id) }
		if !slices.Contains(down, m.For) && slices.ContainsFunc(target[m.Shard], isUnsound) {
			continue
		}

		held := next.Held(m.Shard)
		next.setShard(m.Shard, next.wholeIDs(m.Shard, m.For), nil)
		next.hold(m.Shard, held-1)
		next.retire(m.Shard, m.For)
		next.Fence, changed = next.Epoch, true
	}
	if !changed {
		return p
	}
	return next
}

// optional reports whether a move takes a replica from an active node, so that it neither restores a replica nor drains
// a node.
func (p *Placement) optional(m Move) bool {
	n, replaces := p.Node(m.For)
	return replaces && n.State == Active
}

// restoring reports whether a waiting move or one in progress restores a replica. It ignores moves that can't finish
// because the receiver is down or too many replicas are lost, so that they do not hold up all others.
func (p *Placement) restoring(waiting []Move, down []NodeID) bool {
	return slices.ContainsFunc(slices.Concat(waiting, p.Moves()), func(m Move) bool {
		n, replaces := p.Node(m.For)
		return (!replaces || n.State == Lost) && !slices.Contains(down, m.To) && p.surviving(m.Shard) >= p.Enough(m.Shard)
	})
}

// surviving counts the complete replicas of a shard on nodes that are not lost.
func (p *Placement) surviving(s series.Shard) (count int) {
	whole, _ := p.Replicas(s)
	for _, r := range whole {
		if n, _ := p.Node(r.Node); n.State != Lost {
			count++
		}
	}
	return count
}

// giveUp cancels moves that the target does not have, and moves to nodes that are down if writes wait for them.
func (p *Placement) giveUp(target [][]NodeID, down []NodeID) bool {
	changed := false
	for s := range p.Shards {
		s := series.Shard(s)
		_, filling := p.Replicas(s)
		if filling != nil && (!slices.Contains(target[s], filling.Node) || p.holdsUp(s, filling, down)) {
			p.setShard(s, p.wholeIDs(s, NodeID{}), nil)
			changed = true
		}
	}
	return changed
}

// holdsUp reports whether writes to the shard fail only because the node that receives a copy is down: without the move
// there would be a quorum.
func (p *Placement) holdsUp(s series.Shard, filling *Replica, down []NodeID) bool {
	there := func(ids []NodeID) bool { return len(without(ids, down)) >= QuorumOf(len(ids)) }
	return slices.Contains(down, filling.Node) && there(p.wholeIDs(s, NodeID{})) &&
		!there(append(p.wholeIDs(s, filling.For), filling.Node))
}

// plan returns the next move of each shard that differs from its target and has no move in progress, and the replicas
// that can be removed without a move.
func (p *Placement) plan(target [][]NodeID) (moves, spare []Move) {
	alive := make([]int, len(p.Shards))
	for s := range p.Shards {
		shard := series.Shard(s)
		if p.filling(shard) != nil || len(target[s]) == 0 || p.isOn(shard, target[s]) {
			continue
		}
		alive[s] = p.surviving(shard)
		ids := p.wholeIDs(shard, NodeID{})
		missing := without(target[s], ids)
		leaving := without(ids, target[s])
		switch {
		case len(missing) > 0:
			if len(ids) < len(target[s]) {
				leaving = nil
			}
			m := Move{Shard: shard}
			m.To, m.For = p.pair(ids, missing, leaving)
			moves = append(moves, m)
		case len(leaving) > 0:
			if id := p.dispensable(len(ids), leaving); id != (NodeID{}) {
				spare = append(spare, Move{Shard: shard, For: id})
			}
		}
	}
	slices.SortStableFunc(moves, func(a, b Move) int { return cmp.Compare(alive[a.Shard], alive[b.Shard]) })
	return moves, spare
}

// without returns the IDs that are not in others.
func without(ids, others []NodeID) []NodeID {
	return slices.DeleteFunc(slices.Clone(ids), func(id NodeID) bool { return slices.Contains(others, id) })
}

// pair chooses the node that receives a copy and the one whose replica it replaces, if any is leaving: first replicas
// of lost nodes, then of draining ones. It prefers a move within a zone, and then one from the zone with the most of the
// present replicas to the zone with the fewest, so that a shard stays spread over zones while several replicas move.
func (p *Placement) pair(present, missing, leaving []NodeID) (to, from NodeID) {
	inZone := map[string]int{}
	for _, id := range present {
		n, _ := p.Node(id)
		inZone[n.Zone]++
	}
	if len(leaving) == 0 {
		return slices.MinFunc(missing, func(a, b NodeID) int {
			x, _ := p.Node(a)
			y, _ := p.Node(b)
			return cmp.Compare(inZone[x.Zone], inZone[y.Zone])
		}), NodeID{}
	}
	var best []int
	for _, id := range leaving {
		old, _ := p.Node(id)
		for _, candidate := range missing {
			n, _ := p.Node(candidate)
			rank := []int{int(old.State), inZone[old.Zone] - inZone[n.Zone]}
			if n.Zone == old.Zone {
				rank[1] = MaxFactor + 1
			}
			if slices.Compare(rank, best) > 0 {
				best, to, from = rank, candidate, id
			}
		}
	}
	return to, from
}

// dispensable returns a replica that can be removed, given that all replicas of the target are complete. Replicas of
// lost nodes remain while there are not more replicas than the shard should have: the node may come back before others
// join, and the quorum stays the same.
func (p *Placement) dispensable(replicas int, leaving []NodeID) NodeID {
	for _, id := range leaving {
		if n, _ := p.Node(id); n.State != Lost || replicas > p.Factor {
			return id
		}
	}
	return NodeID{}
}
