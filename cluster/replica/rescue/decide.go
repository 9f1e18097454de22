package rescue

import (
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/series"
)

// exposedShards returns the shards of which a node's samples, if it has any, may be the last copy after a loss in some shards.
// If lost is nil, the loss may have been in any.
func exposedShards(p *placement.Placement, self placement.NodeID, lost *series.ShardSet) *series.ShardSet {
	replicas, filling := p.Holding(self)
	hasReturned := replicas == filling

	exposed := &series.ShardSet{Bits: p.Bits}
	for i := range p.Shards {
		shard := series.Shard(i)
		mayBeLost := lost == nil || lost.Contains(shard)
		if hasReturned || mayBeLost && !p.Holds(shard, self) {
			exposed.Add(shard)
		}
	}
	return exposed
}
