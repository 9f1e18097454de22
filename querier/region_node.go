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
	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Whole returns all nodes of the engine as one node, which has all of their series. It plans each question and asks the
// nodes. Shards of a selector are ignored, and so is the scope of a context: the engine that asks has added its matchers.
func (e *Engine) Whole() leaf.Node { return clusterNode{e} }

// clusterNode is a whole cluster as one node.
type clusterNode struct{ engine *Engine }

// plan returns the plan for a selector, and the context for asking the nodes.
func (c clusterNode) plan(ctx context.Context, sel *series.Selector) (context.Context, plan.Plan) {
	v := c.engine.view()
	ctx = explain.Within(ctx)
	if !v.Standalone() {
		ctx = leaf.Observe(ctx, nil) // Several nodes would report their work.
	}
	sel.Shards = nil
	return ctx, plan.Make(plan.Query{Matchers: sel.Matchers, Mint: sel.Mint, Maxt: sel.Maxt}, v)
}

func (c clusterNode) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	ctx, p := c.plan(ctx, &sel)
	sets, err := c.engine.fanout.Select(ctx, p, sel)
	if err != nil {
		return nil, c.engine.storageError(err)
	}
	return merge.Sets(sets), nil
}

// Partial has the nodes compute their parts, if they can, and merges these.
func (c clusterNode) Partial(ctx context.Context, sel series.Selector, req leaf.Request) (*leaf.Partial, error) {
	way, ok := c.engine.byNodes(ctx, req.Expr, req.Params)
	if !ok && req.Expr.ReadsLongRanges(req.Params) { // It may need batches, whatever the estimate says.
		way, ok = inParts(req.Expr, req.Params, c.engine.view())
	}
	if ok {
		part, err := c.mergePartials(ctx, sel, req, way)
		if !errors.Is(err, eval.ErrFallback) && !errors.Is(err, fanout.ErrDivided) {
			return part, c.engine.storageError(err)
		}
	}
	return leaf.Over(ctx, c.Select, sel, req)
}

func (c clusterNode) mergePartials(ctx context.Context, sel series.Selector, req leaf.Request, way way) (*leaf.Partial, error) {
	req.Encoded = way.request
	sel.Matchers, sel.Shards = way.read.Matchers, nil
	within := leaf.Observe(explain.Within(ctx), nil)
	elsewhere := 0
	parts, err := c.engine.gather(within, gathering{
		way: way, sel: sel,
		request:  func() leaf.Request { return req },
		received: func(p *leaf.Partial) { elsewhere += p.Elsewhere },
		selectRest: func(p plan.Plan, sel series.Selector) ([]chunk.SeriesSet, error) {
			return c.engine.fanout.Select(leaf.Observe(explain.Within(ctx), nil), p, sel)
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

func (c clusterNode) LabelNames(ctx context.Context, sel series.Selector) ([]string, error) {
	ctx, p := c.plan(ctx, &sel)
	names, err := c.engine.fanout.LabelNames(ctx, p, sel)
	return names, c.engine.storageError(err)
}

func (c clusterNode) LabelValues(ctx context.Context, name string, sel series.Selector) ([]string, error) {
	ctx, p := c.plan(ctx, &sel)
	values, err := c.engine.fanout.LabelValues(ctx, p, name, sel)
	return values, c.engine.storageError(err)
}

func (c clusterNode) Exemplars(ctx context.Context, sel series.Selector, ms ...[]*labels.Matcher) ([]frame.ExemplarSeries, error) {
	ctx, p := c.plan(ctx, &sel)
	found, err := c.engine.fanout.Exemplars(ctx, p, ms...)
	return found, c.engine.storageError(err)
}

func (c clusterNode) Metadata(ctx context.Context) ([]frame.Metadata, error) {
	found, err := c.engine.fanout.Metadata(explain.Within(ctx), c.engine.view())
	return found, c.engine.storageError(err)
}

func (c clusterNode) Cardinality(ctx context.Context, sel series.Selector) (*cardinality.Counts, error) {
	ctx, p := c.plan(ctx, &sel)
	found, err := c.engine.fanout.Cardinality(ctx, p, sel)
	return found, c.engine.storageError(err)
}

// Counting returns a node whose requests are reported to Options.OnRead. It is for those of other regions.
func (e *Engine) Counting(n leaf.Node) leaf.Node { return counting{n, e.opts.OnRead} }

type counting struct {
	leaf.Node
	onRead func(context.Context, []selectors.Read)
}

func (c counting) Select(ctx context.Context, sel series.Selector) (chunk.SeriesSet, error) {
	if sel.SkipChunks {
		c.onRead(ctx, selectors.Named(sel.Matchers))
	} else {
		c.onRead(ctx, selectors.AppendReads(nil, sel.Matchers))
	}
	return c.Node.Select(ctx, sel)
}

func (c counting) Partial(ctx context.Context, sel series.Selector, req leaf.Request) (*leaf.Partial, error) {
	c.onRead(ctx, selectors.AppendReads(nil, sel.Matchers))
	return c.Node.Partial(ctx, sel, req)
}

func (c counting) LabelNames(ctx context.Context, sel series.Selector) ([]string, error) {
	c.onRead(ctx, selectors.Named(sel.Matchers))
	return c.Node.LabelNames(ctx, sel)
}

func (c counting) LabelValues(ctx context.Context, name string, sel series.Selector) ([]string, error) {
	c.onRead(ctx, selectors.Named(sel.Matchers))
	return c.Node.LabelValues(ctx, name, sel)
}

func (c counting) Exemplars(ctx context.Context, sel series.Selector, sets ...[]*labels.Matcher) ([]frame.ExemplarSeries, error) {
	for _, ms := range sets {
		c.onRead(ctx, selectors.AppendReads(nil, ms))
	}
	return c.Node.Exemplars(ctx, sel, sets...)
}
