package querier

import (
	"github.com/barograph-db/barograph/querier/narrow"
)

// NarrowingLike returns an engine that narrows joins as another one does, and is otherwise the same. It returns e itself if the other
// one would leave the expression as it is.
func (e *Engine) NarrowingLike(other *Engine, expr string) *Engine {
	parsed, err := e.parser.ParseExpr(expr)
	if err != nil || !other.narrowsJoins || len(narrow.Joins(parsed, other.narrowOptions())) == 0 {
		return e
	}
	like := e.share()
	like.narrowsJoins, like.opts.Cluster.RegionLabel = true, other.opts.Cluster.RegionLabel
	return like
}
