package querier

import (
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// Coverage returns what a read of all shards would lack at the moment, as far as that is known without asking any node.
func (e *Engine) Coverage(mint, maxt int64) coverage.Coverage {
	p := plan.Make(plan.Query{Mint: mint, Maxt: maxt}, e.view())
	return plan.CoverageOf(p.Missing).Merge(e.fanout.Known(series.Span{Mint: mint, Maxt: maxt}))
}
