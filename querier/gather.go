package querier

import (
	"context"
	"errors"
	"slices"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// gathering describes how to collect the partial results of an expression from all nodes.
type gathering struct {
	way way
	sel series.Selector
	// request returns the request for one part. It is called concurrently.
	request func() leaf.Request
	// received, if not nil, is called with each node's result.
	received func(*leaf.Partial)
	// selectRest runs a plan for the series of the shards for which no node has returned a result.
	selectRest func(plan.Plan, series.Selector) ([]chunk.SeriesSet, error)
}

// gather returns at least one part, in the order in which package eval merges them. If no single node has all samples of
// a shard, one of its replicas merges them. Failing that, this node reads the shard's series and evaluates that part.
func (e *Engine) gather(ctx context.Context, g gathering) ([]*eval.Part, error) {
	request := g.request
	partials, unmerged, err := e.fanout.Partial(ctx, g.way.read, g.sel, func(ctx context.Context, n leaf.Node, sel series.Selector) (*leaf.Partial, error) {
		part, err := n.Partial(ctx, sel, request())
		var own *Error
		if errors.Is(err, eval.ErrFallback) || errors.Is(err, eval.ErrTooManySamples) || errors.As(err, &own) {
			return nil, fanout.Final(err) // Another replica would exceed the limit too, or be unable to evaluate the expression.
		}
		return part, err
	})
	if err != nil {
		return nil, e.storageError(err)
	}
	parts := make([]*eval.Part, 0, len(partials)+1)
	for _, p := range partials {
		parts = append(parts, p.Part)
		if g.received != nil {
			g.received(p)
		}
	}
	rest := g.way.rest
	if rest.Parts = slices.Concat(rest.Parts, unmerged); len(rest.Parts) > 0 {
		// Other nodes select whole shards, so a batch is no smaller.
		p, err := e.own.OverBatches(ctx, func(_ context.Context, sel series.Selector) (chunk.SeriesSet, error) {
			p := rest.Within(sel.Shards)
			p.Matchers, p.Others = sel.Matchers, nil
			sel.Days, sel.Counters = false, false // Windows of a day can't be merged with the shorter ones of other replicas.
			sets, err := g.selectRest(p, sel)
			if err != nil {
				return nil, e.storageError(err)
			}
			return merge.Sets(sets), nil
		}, g.sel, request(), rest.Parts[0].Shards.Bits)
		if err != nil {
			return nil, err
		}
		parts = append(parts, p.Part)
	}
	if len(parts) == 0 { // All shards are missing, which is allowed.
		return nil, eval.ErrFallback
	}
	return parts, nil
}
