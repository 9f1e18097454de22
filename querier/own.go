package querier

import (
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/series"
)

// Local returns those of some shards that Copy would read from this node alone; nil if there are none.
func (r ShardReader) Local(shards *series.ShardSet, mint, maxt int64) *series.ShardSet {
	v := r.engine.view().WithBackfills()
	if v.Standalone() {
		return shards
	}
	p := plan.Make(plan.Query{Mint: mint, Maxt: maxt}, v)
	parts, _ := p.Instead(plan.Part{Shards: shards, Mint: mint, Maxt: maxt}, nil)
	for _, part := range parts {
		if part.Node.ID == v.Self.ID && p.Whole(part) && !part.Gaps {
			if own := part.Shards.Within(shards.Bits).Intersect(shards); own.Len() > 0 {
				return own
			}
		}
	}
	return nil
}
