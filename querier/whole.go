package querier

import (
	"context"
	"errors"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Whole returns all nodes of the engine as one node, which has all of their series. It plans each question and asks the
// nodes. Shards of a selector are ignored, and so is the scope of a context: the engine that asks has added its matchers.
func (e *Engine) Whole() leaf.Node { return whole{e} }

type whole struct{ engine *Engine }

// plan returns the plan for a selector, and the context for asking the nodes.
func (w whole) plan(ctx context.Context, sel *series.Selector) (context.Context, plan.Plan) {
	v := w.engine.view()
	if ctx = explain.Within(ctx); !v.Standalone() {
		ctx = leaf.Observe(ctx, nil) // Several nodes would report their work.
	}
	sel.Shards = nil
	return ctx, plan.Make(plan.Query{Matchers: sel.Matchers, Mint: sel.Mint, Maxt: sel.Maxt}, v)
}

func (w whole) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	ctx, p := w.plan(ctx, &sel)
	sets, err := w.engine.fanout.Select(ctx, p, sel)
	if err != nil {
		return nil, w.engine.storageError(err)
	}
	return merge.Sets(sets), nil
}

// Partial has the nodes compute their parts, if they can, and merges these.
func (w whole) Partial(ctx context.Context, sel series.Selector, req leaf.Request) (*leaf.Partial, error) {
	way, ok := w.engine.byNodes(ctx, req.Expr, req.Params)
	if !ok && req.Expr.ReadsLongRanges(req.Params) { // It may need batches, whatever the estimate says.
		way, ok = inParts(req.Expr, req.Params, w.engine.view())
	}
	if ok {
		part, err := w.together(ctx, sel, req, way)
		if !errors.Is(err, eval.ErrFallback) && !errors.Is(err, fanout.ErrDivided) {
			return part, w.engine.storageError(err)
		}
	}
	return leaf.Over(ctx, w.Select, sel, req)
}

func (w whole) together(ctx context.Context, sel series.Selector, req leaf.Request, way way) (*leaf.Partial, error) {
	req.Encoded = way.request
	sel.Matchers, sel.Shards = way.read.Matchers, nil
	within := leaf.Observe(explain.Within(ctx), nil)
	elsewhere := 0
	parts, err := w.engine.gather(within, gathering{
		way: way, sel: sel,
		request:  func() leaf.Request { return req },
		received: func(p *leaf.Partial) { elsewhere += p.Elsewhere },
		selectRest: func(p plan.Plan, sel series.Selector) ([]chunk.SeriesSet, error) {
			return w.engine.fanout.Select(leaf.Observe(explain.Within(ctx), nil), p, sel)
		},
	})
	if err != nil {
		return nil, err
	}
	part, err := eval.TogetherLimited(sel.Take, parts...)
	if err != nil {
		return nil, err
	}
	return &leaf.Partial{Part: part, Elsewhere: elsewhere}, nil
}

func (w whole) LabelNames(ctx context.Context, sel series.Selector) ([]string, error) {
	ctx, p := w.plan(ctx, &sel)
	names, err := w.engine.fanout.LabelNames(ctx, p, sel)
	return names, w.engine.storageError(err)
}

func (w whole) LabelValues(ctx context.Context, name string, sel series.Selector) ([]string, error) {
	ctx, p := w.plan(ctx, &sel)
	values, err := w.engine.fanout.LabelValues(ctx, p, name, sel)
	return values, w.engine.storageError(err)
}

func (w whole) Exemplars(ctx context.Context, sel series.Selector, ms ...[]*labels.Matcher) ([]frame.ExemplarSeries, error) {
	ctx, p := w.plan(ctx, &sel)
	found, err := w.engine.fanout.Exemplars(ctx, p, ms...)
	return found, w.engine.storageError(err)
}

func (w whole) Metadata(ctx context.Context) ([]frame.Metadata, error) {
	found, err := w.engine.fanout.Metadata(explain.Within(ctx), w.engine.view())
	return found, w.engine.storageError(err)
}

func (w whole) Cardinality(ctx context.Context, sel series.Selector) (*cardinality.Counts, error) {
	ctx, p := w.plan(ctx, &sel)
	found, err := w.engine.fanout.Cardinality(ctx, p, sel)
	return found, w.engine.storageError(err)
}
