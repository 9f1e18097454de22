package deletions

import (
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// Behind returns a gap for each pending deletion that a node has not carried out: shards and times that must not be
// read from the node. done returns the number of a node's last deletion. A shard is in a gap only if a living replica
// has carried out the deletion. Right after a deletion was added no replica has, so all replicas can be read.
func Behind(p *placement.Placement, pending []Deletion, done func(placement.NodeID) uint64, alive func(placement.NodeID) bool) []placement.Gap {
	var all []placement.Gap
	for _, d := range pending {
		if d.isCleanup() {
			continue
		}
		ahead := map[placement.NodeID]bool{}
		for _, n := range p.Nodes {
			ahead[n.ID] = done(n.ID) >= d.Number
		}
		shards := map[placement.NodeID]*series.ShardSet{}
		for s := range p.Shards {
			whole, _ := p.Replicas(series.Shard(s))
			some := false
			for _, r := range whole {
				some = some || ahead[r.Node] && alive(r.Node)
			}
			for _, r := range whole {
				if !some || ahead[r.Node] {
					continue
				}
				if shards[r.Node] == nil {
					shards[r.Node] = &series.ShardSet{Bits: p.Bits}
				}
				shards[r.Node].Add(series.Shard(s))
			}
		}
		for _, n := range p.Nodes { // in a fixed order
			if shards[n.ID] != nil {
				all = append(all, placement.Gap{
					Node: n.ID, Shards: shards[n.ID], Mint: d.Mint, Maxt: d.Maxt, Kind: placement.HasDeleted,
				})
			}
		}
	}
	return all
}

// Settled returns the number of the last deletion that all nodes have carried out. Lost nodes do not count once other
// nodes have received all their replicas.
func Settled(p *placement.Placement, done func(placement.NodeID) uint64) uint64 {
	least, some := uint64(0), false
	for _, n := range p.Nodes {
		if n.State == placement.Lost {
			if replicas, _ := p.Holding(n.ID); replicas == 0 {
				continue
			}
		}
		if d := done(n.ID); !some || d < least {
			least, some = d, true
		}
	}
	return least
}

// forgettable returns the number of the last deletion that may be removed from the list.
//
// A lost node without replicas may return, and get its shards back before it has dropped their old samples, so the list waits
// for it too. But it may also be gone for good, and must not block further deletions, so it may fill only half of the list.
func forgettable(p *placement.Placement, pending []Deletion, done func(placement.NodeID) uint64) uint64 {
	last := Settled(p, done)
	if len(pending) >= MaxPending/2 || sizeOf(pending) >= MaxBytes/2 {
		return last
	}

	for _, n := range p.Nodes {
		last = min(last, done(n.ID))
	}
	return last
}
