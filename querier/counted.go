package querier

import (
	"context"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/selectors"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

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
