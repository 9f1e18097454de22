package placement

import (
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// CanAcknowledge reports whether some of a shard's complete replicas can acknowledge a write without the others: they
// must be a quorum and, if the shard is in several zones, not all be in the same one. Package quorum uses the same
// rule.
func (p *Placement) CanAcknowledge(s series.Shard, some func(NodeID) bool) bool {
	whole, _ := p.Replicas(s)
	quorum, n := QuorumOf(len(whole)), 0
	all, these := zones{p: p}, zones{p: p}
	for _, r := range whole {
		all.add(r.Node)
		if some(r.Node) {
			these.add(r.Node)
			n++
		}
	}
	return n >= quorum && (quorum == 1 || !all.several || these.several)
}

// zones determines whether nodes are in more than one zone.
type zones struct {
	p       *Placement
	first   string
	some    bool
	several bool
}

func (z *zones) add(id NodeID) {
	n, _ := z.p.Node(id)
	z.several = z.several || z.some && n.Zone != z.first
	z.first, z.some = n.Zone, true
}

// Suffice reports whether some of a shard's complete replicas have together all acknowledged samples, whatever each of
// them lacks. Enough replicas always do. If the shard is spread, it is also sufficient that the others could not have
// acknowledged a write alone: with two replicas in one zone and one in another, that one suffices.
func (p *Placement) Suffice(s series.Shard, some func(NodeID) bool) bool {
	whole, _ := p.Replicas(s)
	n := 0
	for _, r := range whole {
		if some(r.Node) {
			n++
		}
	}
	return n >= p.Enough(s) ||
		p.IsSpread(s) && !p.CanAcknowledge(s, func(id NodeID) bool { return !some(id) })
}

// RelyOn counts the shards with acknowledged samples that may be on this node alone. A shard with several replicas may
// have such samples after another one was removed, until that is replaced or no replica lacks samples.
func (p *Placement) RelyOn(id NodeID) (shards int) { return len(p.ShardsRelyingOn(id)) }

// ShardsRelyingOn returns the shards that RelyOn counts.
func (p *Placement) ShardsRelyingOn(id NodeID) (shards []series.Shard) {
	for s := range p.Shards {
		if !p.Suffice(series.Shard(s), func(other NodeID) bool { return other != id }) {
			shards = append(shards, series.Shard(s))
		}
	}
	return shards
}

// IsSpread reports whether every acknowledged sample of the shard is on complete replicas that could acknowledge it
// with this placement. That may be false after a replica or its node has moved to another zone: samples that were in
// two zones may then be in one.
func (p *Placement) IsSpread(s series.Shard) bool { return int(s) < len(p.Spread) && p.Spread[s] }

// WithSpread returns the placement with all shards spread. It may only be used when no replica lacks samples.
func (p *Placement) WithSpread() *Placement {
	next := *p
	next.Spread = slices.Repeat([]bool{true}, len(p.Shards))
	return &next
}

// After returns the placement with the shards that are still spread after a previous placement. There may be unknown
// placements between the two, but only if they did not change the replicas of any shard.
func (p *Placement) After(before *Placement) *Placement {
	if before == nil {
		if p.Epoch == 1 { // Nothing was written yet, or one node has everything.
			return p.WithSpread()
		}
		return p
	}
	if len(before.Spread) != len(p.Shards) || p.Epoch > before.Epoch+1 && p.Fence > before.Epoch {
		return p
	}
	next := *p
	next.Spread = make([]bool, len(p.Shards))
	moved := map[NodeID]bool{} // nodes that are in another zone now
	for i := range p.Nodes {
		old, known := before.Node(p.Nodes[i].ID)
		moved[p.Nodes[i].ID] = known && old.Zone != p.Nodes[i].Zone
	}
	for s := range p.Shards {
		s := series.Shard(s)
		next.Spread[s] = before.Spread[s] && p.keepsSpread(s, before, moved)
	}
	return &next
}

// keepsSpread reports whether the shard is still spread. It is if its replicas are the same, if one more is complete,
// or if one was replaced by another one in the same zone.
func (p *Placement) keepsSpread(s series.Shard, before *Placement, moved map[NodeID]bool) bool {
	now := p.wholeIDs(s, NodeID{})
	if slices.ContainsFunc(now, func(id NodeID) bool { return moved[id] }) {
		return false
	}
	was, filling := before.wholeIDs(s, NodeID{}), before.filling(s)
	if slices.Equal(now, was) {
		return true
	}
	if filling == nil {
		return false
	}
	filled := append(before.wholeIDs(s, filling.For), filling.Node)
	slices.SortFunc(filled, NodeID.Compare)
	if !slices.Equal(now, filled) {
		return false
	}
	from, _ := before.Node(filling.For)
	to, _ := before.Node(filling.Node)
	return filling.For == NodeID{} || from.Zone == to.Zone
}

func (p *Placement) filling(s series.Shard) *Replica {
	_, filling := p.Replicas(s)
	return filling
}
