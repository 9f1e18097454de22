package querier

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// Exemplars returns the exemplars of series that match all matchers of at least one set.
func (e *Engine) Exemplars(ctx context.Context, mint, maxt int64, ms ...[]*labels.Matcher) ([]frame.ExemplarSeries, error) {
	if s := scope.Of(ctx); s != nil {
		ms = slices.Clone(ms)
		for i := range ms {
			ms[i] = s.Restrict(ms[i])
		}
	}
	found, err := e.fanout.Exemplars(ctx, plan.Make(plan.Query{Mint: mint, Maxt: maxt}, e.view()), ms...)
	if err != nil {
		return nil, e.storageError(fmt.Errorf("select exemplars: %w", err))
	}
	const exemplarBytes = 64
	bytes := int64(0)
	for _, s := range found { // The store has so few exemplars that it is enough to count them now.
		bytes += seriesBytes + 2*int64(len(s.Labels))
		for _, x := range s.Exemplars {
			bytes += exemplarBytes + int64(len(x.Labels))
		}
	}
	return found, AccountOf(ctx).Take(bytes, "exemplars")
}

// Counted selects the series to count.
type Counted struct {
	// Ranking is how many entries each ranking has.
	Ranking int
	// Matchers select series; nil selects all.
	Matchers []*labels.Matcher
	// Mint and Maxt, in milliseconds, limit the count to series with samples in that time. If both are zero, the series
	// in memory are counted.
	Mint, Maxt int64
}

// Cardinality counts the series, labels and values of all nodes.
func (e *Engine) Cardinality(ctx context.Context, c Counted) (*cardinality.Counts, error) {
	account := AccountOf(ctx)
	c.Matchers = scope.Of(ctx).Restrict(c.Matchers)
	if c.Mint == 0 && c.Maxt == 0 {
		c.Mint = e.opts.Clock.Now().UnixMilli()
		c.Maxt = c.Mint
	}
	q := plan.Query{Matchers: c.Matchers, Mint: c.Mint, Maxt: c.Maxt}
	found, err := e.fanout.Cardinality(ctx, plan.Make(q, e.view()), series.Selector{
		Mint: c.Mint, Maxt: c.Maxt, Matchers: c.Matchers, Limit: c.Ranking,
		Take: func(n int64) error { return account.Take(n, "the numbers of series") },
	})
	return found, e.storageError(err)
}

// Metadata returns the metadata of all metric families, or of those that have series in the context's scope.
func (e *Engine) Metadata(ctx context.Context) ([]frame.Metadata, error) {
	found, err := e.fanout.Metadata(ctx, e.view())
	if err == nil && scope.Of(ctx) != nil {
		return e.metadataInScope(ctx, found)
	}
	return found, e.storageError(err)
}

// Newest returns the time of the latest sample of all matching series between mint and maxt, in milliseconds, and
// whether there is one. Stale markers do not count.
func (e *Engine) Newest(ctx context.Context, mint, maxt int64, ms []*labels.Matcher) (t int64, ok bool, err error) {
	q := (&queryable{engine: e}).labelQuerier(mint, maxt)
	defer func() { _ = q.Close() }() // Everything was read.
	set, opts, err := q.read(ctx, false, nil, ms)
	if err != nil {
		return 0, false, err
	}
	newest, it := int64(math.MinInt64), chunk.NewIterator(nil)
	for set.Next() {
		s := set.At()
		if err := opts.Hold(s); err != nil {
			return 0, false, err
		}
		if newest, err = newerThan(it, s.Chunks, max(newest, mint-1), maxt); err != nil {
			return 0, false, e.storageError(err)
		}
	}
	return newest, newest >= mint, e.storageError(set.Err())
}

// newerThan returns the time of the last sample after t, up to maxt, or t.
func newerThan(it *chunk.Iterator, chunks []chunk.Chunk, t, maxt int64) (int64, error) {
	last := t
	for _, c := range chunks {
		last = max(last, c.MaxT)
	}
	if last == t {
		return t, nil
	}
	it.Reset(chunks)
	for typ := it.Seek(t + 1); typ != chunkenc.ValNone && it.AtT() <= maxt; typ = it.Next() {
		if !it.Sample().Stale() {
			t = it.AtT()
		}
	}
	return t, it.Err()
}

// Coverage returns what a read of all shards would lack at the moment, as far as that is known without asking any node.
func (e *Engine) Coverage(mint, maxt int64) coverage.Coverage {
	p := plan.Make(plan.Query{Mint: mint, Maxt: maxt}, e.view())
	return plan.CoverageOf(p.Missing).Merge(e.fanout.Known(series.Span{Mint: mint, Maxt: maxt}))
}
