package placement

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// Former is a node that has given up replicas. It coordinated writes to them, so it may still have hints for their other
// replicas, and these keep expecting its heartbeats. It stays until the node itself reports that it has no such hints
// (Release), or until the node is removed.
type Former struct {
	Node NodeID
	// Since is the epoch in which it last gave up a replica. That epoch is a fence.
	Since uint64
	// Shards are in ascending order.
	Shards []series.Shard
}

// FormerOf returns the replicas that a node has given up and is not released from yet.
func (p *Placement) FormerOf(id NodeID) (Former, bool) {
	if i, ok := p.former(id); ok {
		return p.Former[i], true
	}
	return Former{}, false
}

func (p *Placement) former(id NodeID) (int, bool) {
	return slices.BinarySearchFunc(p.Former, id, func(f Former, id NodeID) int { return f.Node.Compare(id) })
}

// retire records, in a placement from step, that a node gives up its complete replica of a shard.
func (p *Placement) retire(s series.Shard, id NodeID) {
	if !p.Forwarding {
		return
	}
	i, ok := p.former(id)
	if !ok {
		p.Former = slices.Insert(p.Former, i, Former{Node: id})
	}
	f := &p.Former[i]
	if at, listed := slices.BinarySearch(f.Shards, s); !listed {
		f.Shards = slices.Insert(slices.Clip(f.Shards), at, s) // Earlier placements share the list.
	}
	f.Since, p.Fence = p.Epoch, p.Epoch
}

// StartForwarding returns the placement in which only complete replicas coordinate writes. Until now every node has
// coordinated every shard, so each becomes a former replica of the shards that it does not hold.
func (p *Placement) StartForwarding() *Placement {
	if p.Forwarding {
		return p
	}
	next := p.step()
	next.Forwarding, next.Fence = true, next.Epoch
	for _, n := range p.Nodes {
		f := Former{Node: n.ID, Since: next.Epoch}
		for s := range p.Shards {
			if !next.Coordinates(series.Shard(s), n.ID) {
				f.Shards = append(f.Shards, series.Shard(s))
			}
		}
		if len(f.Shards) > 0 {
			next.Former = append(next.Former, f)
		}
	}
	return next
}

// Release returns the placement without the former replicas that have handed off all their hints. handedOff returns the
// latest Former.Since for which a node has reported that. If nothing changes, Release returns p itself.
func (p *Placement) Release(handedOff func(NodeID) uint64) *Placement {
	done := func(f Former) bool { return handedOff(f.Node) >= f.Since }
	if !slices.ContainsFunc(p.Former, done) {
		return p
	}
	next := p.step()
	next.dropFormer(done)
	return next
}

func (p *Placement) dropFormer(which func(Former) bool) {
	if p.Former = slices.DeleteFunc(p.Former, which); len(p.Former) == 0 {
		p.Former = nil
	}
}

// Coordinates reports whether a node may coordinate writes to a shard.
func (p *Placement) Coordinates(s series.Shard, id NodeID) bool {
	return !p.Forwarding || p.HoldsComplete(s, id)
}

// HoldsComplete reports whether a node has a complete replica of a shard.
func (p *Placement) HoldsComplete(s series.Shard, id NodeID) bool {
	whole, _ := p.Replicas(s)
	return slices.ContainsFunc(whole, func(r Replica) bool { return r.Node == id })
}

// Writers returns the other nodes that may acknowledge writes which a node lacks, each with the shards in question, in
// ascending order: the present and former replicas of its shards. Replicas that are still filling count, since they can
// become complete before the node learns of it. Without Forwarding these are all other nodes, and nil stands for all shards.
func (p *Placement) Writers(id NodeID) map[NodeID][]series.Shard {
	writers := map[NodeID][]series.Shard{}
	if !p.Forwarding {
		for _, n := range p.Nodes {
			writers[n.ID] = nil
		}
		delete(writers, id)
		return writers
	}
	for i, replicas := range p.Shards {
		s := series.Shard(i)
		if !p.Holds(s, id) {
			continue
		}
		for _, r := range replicas {
			writers[r.Node] = append(writers[r.Node], s)
		}
		for _, f := range p.Former {
			if _, was := slices.BinarySearch(f.Shards, s); was && !p.Holds(s, f.Node) {
				writers[f.Node] = append(writers[f.Node], s)
			}
		}
	}
	delete(writers, id)
	return writers
}

// Successors returns the other nodes that hold the shards which a node has given up, sorted. They depend on its hints.
func (p *Placement) Successors(id NodeID) []NodeID {
	f, _ := p.FormerOf(id)
	nodes := map[NodeID]bool{}
	for _, s := range f.Shards {
		for _, r := range p.Shards[s] {
			nodes[r.Node] = true
		}
	}
	delete(nodes, id)
	return slices.SortedFunc(maps.Keys(nodes), NodeID.Compare)
}

// Peers returns the nodes with which a node exchanges frames and heartbeats, sorted. The relation is symmetric.
func (p *Placement) Peers(id NodeID) []NodeID {
	peers := slices.AppendSeq(p.Successors(id), maps.Keys(p.Writers(id)))
	slices.SortFunc(peers, NodeID.Compare)
	return slices.Compact(peers)
}

// validateForwarding validates the fields that exist only with Forwarding.
func (p *Placement) validateForwarding() error {
	switch {
	case !p.Forwarding && (len(p.Former) > 0 || p.Removed != 0 || p.Layout != Scattered):
		return errors.New("former replicas, removals and layouts require forwarding")
	case p.Layout > Paused:
		return fmt.Errorf("unknown layout %d", p.Layout)
	case p.Removed > p.Fence:
		return fmt.Errorf("a node was removed in epoch %d, after the fence", p.Removed)
	}
	for i, f := range p.Former {
		switch _, known := p.node(f.Node); {
		case !known:
			return fmt.Errorf("former replicas on the unknown node %s", f.Node)
		case i > 0 && p.Former[i-1].Node.Compare(f.Node) >= 0:
			return errors.New("former replicas out of order")
		case f.Since > p.Fence:
			return fmt.Errorf("node %s gave up a replica in epoch %d, after the fence", f.Node, f.Since)
		case len(f.Shards) == 0 || int(f.Shards[len(f.Shards)-1]) >= len(p.Shards):
			return fmt.Errorf("the former replicas of node %s are not shards of the cluster", f.Node)
		}
	}
	return nil
}
