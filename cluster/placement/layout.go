package placement

import (
	"errors"
	"fmt"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// Layout is how replicas are arranged.
type Layout uint8

// The layouts.
const (
	Scattered Layout = iota // a node shares shards with as many others as possible
	Grouped                 // a node shares shards with few others
	Paused                  // regrouping has started, and was paused
)

func (l Layout) String() string {
	switch l {
	case Scattered:
		return "scattered"
	case Grouped:
		return "grouped"
	case Paused:
		return "paused"
	}
	return fmt.Sprintf("layout(%d)", uint8(l))
}

// Errors of Regroup and Pause.
var (
	ErrNotUpgraded   = errors.New("the cluster has only just been upgraded; try again in a few seconds")
	ErrNotRegrouping = errors.New("nothing to pause: the cluster is not regrouping")
)

// Regroup returns the placement with the layout Grouped. If p has that layout already, it returns p itself.
func (p *Placement) Regroup() (*Placement, error) {
	switch {
	case !p.Forwarding:
		return nil, ErrNotUpgraded
	case p.Layout == Grouped:
		return p, nil
	}
	next := p.step()
	next.Layout = Grouped
	next.retarget()
	return next, nil
}

// GroupIfFree is Regroup for a scattered placement that is grouped in effect, such as three nodes with three replicas.
// It returns p itself if any replica would have to move, or is moving.
func (p *Placement) GroupIfFree() *Placement {
	if p.Layout != Scattered || len(p.Moves()) > 0 || p.placeable() < len(p.Nodes) {
		return p
	}
	if next, err := p.Regroup(); err == nil && next.onTarget() {
		return next
	}
	return p
}

// Pause returns the placement in which regrouping has stopped: its target only restores replicas and drains nodes, and
// Next cancels all other moves. Later changes of the nodes move as few replicas as possible, as with the layout Scattered.
func (p *Placement) Pause() (*Placement, error) {
	switch {
	case p.Layout == Paused:
		return p, nil
	case p.Layout == Scattered || p.onTarget():
		return nil, ErrNotRegrouping
	}
	cancelled := p.step()
	for _, m := range p.Moves() {
		if p.optional(m) {
			cancelled.setShard(m.Shard, p.wholeIDs(m.Shard, NodeID{}), nil)
		}
	}
	b := newBoard(cancelled)
	if b.replicas > 0 {
		b.trim()
		b.fill()
	}
	next := p.step()
	next.Layout, next.target = Paused, b.target()
	return next, nil
}

// Copies returns the copies that are still needed to reach the target, including those in progress, sorted by shard.
// Unlike Left, it may return several for a shard, and does not say which replicas they replace.
func (p *Placement) Copies() (copies []Move) {
	for s, ids := range p.Target() {
		for _, id := range without(ids, p.wholeIDs(series.Shard(s), NodeID{})) {
			copies = append(copies, Move{Shard: series.Shard(s), To: id})
		}
	}
	return copies
}

// SharingPairs counts the pairs of nodes that have complete replicas of the same shard.
func (p *Placement) SharingPairs() int {
	shards := make([][]NodeID, len(p.Shards))
	for s := range shards {
		shards[s] = p.wholeIDs(series.Shard(s), NodeID{})
	}
	return pairs(shards)
}

// TargetPairs returns what SharingPairs will be when all moves have ended.
func (p *Placement) TargetPairs() int { return pairs(p.Target()) }

// onTarget reports whether the complete replicas of all shards are those of the target.
func (p *Placement) onTarget() bool {
	for s, ids := range p.Target() {
		if !p.isOn(series.Shard(s), ids) {
			return false
		}
	}
	return true
}

// isOn reports whether the complete replicas of a shard are on exactly these nodes, which are sorted.
func (p *Placement) isOn(s series.Shard, ids []NodeID) bool {
	whole, _ := p.Replicas(s)
	return slices.EqualFunc(whole, ids, func(r Replica, id NodeID) bool { return r.Node == id })
}

// retarget computes and stores the target of a placement from step, unless its layout is Scattered.
func (p *Placement) retarget() {
	if p.target = nil; p.Layout != Scattered {
		p.target = p.Target()
	}
}

// retargetAfter calls retarget if anything that the target depends on has changed since an earlier placement.
func (p *Placement) retargetAfter(before *Placement) {
	active := func(p *Placement) []Node {
		return slices.DeleteFunc(slices.Clone(p.Nodes), func(n Node) bool { return n.State != Active })
	}
	same := func(a, b Node) bool { return a.ID == b.ID && a.Zone == b.Zone && a.Weight == b.Weight }
	if p.wanted() != before.wanted() || !slices.EqualFunc(active(p), active(before), same) {
		p.retarget()
	}
}

// validateTarget validates the stored target, if there is one.
func (p *Placement) validateTarget() error {
	wanted := p.wanted()
	for s, ids := range p.target {
		if len(ids) != wanted {
			return fmt.Errorf("the target of shard %d has %d replicas, not %d", s, len(ids), wanted)
		}
		for i, id := range ids {
			if n, known := p.Node(id); !known || n.State != Active {
				return fmt.Errorf("the target of shard %d is on node %s, which is not active", s, id)
			}
			if i > 0 && ids[i-1].Compare(id) >= 0 {
				return fmt.Errorf("the target of shard %d is out of order", s)
			}
		}
	}
	return nil
}
