package move

import (
	"math"
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// replica is a replica of this node that receives a copy, and the epoch in which that started.
type replica struct {
	Shard series.Shard `json:"shard"`
	Since uint64       `json:"since"`
}

// filling returns the replicas of a node that receive copies, sorted by shard.
func filling(p *placement.Placement, self placement.NodeID) (all []replica) {
	if p == nil {
		return nil
	}
	for s := range p.Shards {
		shard := series.Shard(s)
		if _, f := p.Replicas(shard); f != nil && f.Node == self {
			all = append(all, replica{shard, f.Since})
		}
	}
	return all
}

// still returns the replicas of a batch that are also in all.
func still(batch, all []replica) (left []replica) {
	for _, r := range batch {
		if slices.Contains(all, r) {
			left = append(left, r)
		}
	}
	return left
}

// complete counts the shards of a batch of which the node has a complete replica.
func complete(p *placement.Placement, self placement.NodeID, batch []replica) (n int) {
	for _, r := range batch {
		whole, _ := p.Replicas(r.Shard)
		if slices.ContainsFunc(whole, func(w placement.Replica) bool { return w.Node == self }) {
			n++
		}
	}
	return n
}

// epoch returns the latest epoch in which a replica of the batch started.
func epoch(batch []replica) (e uint64) {
	for _, r := range batch {
		e = max(e, r.Since)
	}
	return e
}

func shardsOf(batch []replica) []series.Shard {
	shards := make([]series.Shard, len(batch))
	for i, r := range batch {
		shards[i] = r.Shard
	}
	return shards
}

// split separates gaps whose samples may still be delivered from those whose samples were discarded.
func split(gaps []Gap) (open bool, lost []Gap) {
	for _, g := range gaps {
		if g.To == math.MaxInt64 {
			open = true
		} else {
			lost = append(lost, g)
		}
	}
	slices.SortFunc(lost, compareGaps)
	return open, slices.Compact(lost)
}

func compareGaps(a, b Gap) int { return slices.Compare([]int64{a.From, a.To}, []int64{b.From, b.To}) }

// sight is the input for the decision about the next step.
type sight struct {
	batch []replica // the replicas of the batch that still receive copies
	shut  bool      // No write that misses this node can be acknowledged any more.
	open  bool      // There is a gap whose samples may still be delivered.
	lost  []Gap
}

// step is the next thing to do.
type step int

const (
	over   step = iota // No replica of the batch receives a copy any more.
	anew               // The copy may lack samples, and must start again.
	waits              // Wait until more nodes know the placement, or until samples are delivered.
	copies             // Copy the next time range.
	ends               // Everything is copied, and the replicas are complete.
)

// decide returns the next step for a batch. began is set once no write could miss this node any more, which stays so.
func decide(s *state, now sight, began, copied bool) step {
	switch {
	case len(now.batch) == 0:
		return over
	case !began && !now.shut:
		return waits
	case slices.ContainsFunc(now.lost, func(g Gap) bool { return !slices.Contains(s.Lost, g) }):
		return anew
	case !copied:
		return copies
	case now.open:
		return waits
	}
	return ends
}
