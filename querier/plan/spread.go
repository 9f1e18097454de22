package plan

import (
	"slices"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// bandBits gives the eight bands in which merged parts keep their series together on disk.
const bandBits = 3

// Spread returns the plan with its shards divided among all fit replicas that can answer alone, in any zone. While these stay the
// same, each band goes to the same replica whichever node asks, so their caches don't hold the same blocks.
//
// A plan stays as it is if it has to merge replicas or lacks samples.
func (p Plan) Spread(isFit func(placement.NodeID) bool) Plan {
	isDegraded := func(part Part) bool { return !p.Whole(part) || part.Gaps }
	if p.Standalone() || len(p.Missing) > 0 || slices.ContainsFunc(p.Parts, isDegraded) {
		return p
	}

	y := p.layout.newLayer(p.Mint, p.Maxt)
	for i, n := range y.placement.Nodes {
		y.out[i] = y.out[i] || y.silent[i] || !isFit(n.ID)
	}
	for _, part := range p.Parts {
		for s := range part.Shards.All() {
			y.add(s, y.replicaOfBand(s, y.place[part.Node.ID]), timeRange{p.Mint, p.Maxt}, false, false)
		}
	}
	p.Parts, p.IsSpread = y.parts, true
	return p
}

// replicaOfBand chooses among the planned replica of a shard and the others that are usable.
func (y *layer) replicaOfBand(s series.Shard, planned int) int {
	usable := []int{planned}
	for _, i := range y.whole[s] {
		if node := int(i); node != planned && !y.out[node] && !y.hasGap(node, s) {
			usable = append(usable, node)
		}
	}
	slices.Sort(usable)
	band := s >> (max(y.placement.Bits, bandBits) - bandBits)
	return usable[int(band)%len(usable)]
}
