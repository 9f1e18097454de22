package leaf

import (
	"context"
	"errors"
	"time"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Select returns the series of a selector, as Node.Select does.
type Select func(context.Context, series.Selector) (chunk.SeriesSet, error)

// Over computes an expression over the series that read returns, for a Node whose series come from elsewhere. The result
// does not refer to their memory.
func Over(ctx context.Context, read Select, sel series.Selector, req Request) (_ *Partial, err error) {
	var sets []chunk.SeriesSet
	defer func() {
		for _, set := range sets {
			err = errors.Join(err, set.Close())
		}
	}()
	p := req.Params
	p.Take, sel.Workers = sel.Take, p.Pool(ctx)
	selectSeries := func(s eval.Selection) (chunk.SeriesSet, error) {
		sel.Matchers, sel.Mint, sel.Maxt, sel.Days, sel.Counters = s.Matchers, s.Mint, s.Maxt, s.Days, s.Counters
		sel.Latest = s.Latest
		if sel.Raw { // Only the node's own store returns raw chunks, and all samples of a series.
			sel.Summaries = s.Summaries
		}
		set, err := read(ctx, sel)
		if err != nil {
			return nil, err
		}
		sets = append(sets, set)
		return set, nil
	}

	part, err := req.Expr.Part(ctx, selectSeries, p)
	if errors.Is(err, eval.ErrNeedsSamples) {
		p.NoSummaries = true
		part, err = req.Expr.Part(ctx, selectSeries, p)
	}
	if err != nil {
		return nil, err
	}
	part.Set.Detach()
	return &Partial{Part: part}, nil
}

// Newest is about how far back a node's samples in memory reach.
const Newest = 2 * time.Hour

// Count computes the statistics of the selected series from their labels, which read returns.
func Count(ctx context.Context, read Select, sel series.Selector) (_ *cardinality.Counts, err error) {
	counter := cardinality.NewCounter(cardinality.Of(sel.Limit))
	sel.Limit, sel.SkipChunks = 0, true
	if sel.Mint == sel.Maxt {
		sel.Mint -= Newest.Milliseconds()
	}
	set, err := read(ctx, sel)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, set.Close()) }()
	for set.Next() {
		counter.Add(set.At().Labels.All())
	}
	c := counter.Counts()
	c.MinTime, c.MaxTime = sel.Mint, sel.Maxt
	return c, set.Err()
}
