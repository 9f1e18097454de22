package querier

import (
	"context"
	"errors"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// pushdown is an expression that the nodes evaluate over their own series. They send partial results, which are merged
// here.
type pushdown struct {
	*vectorizer
	expr   *eval.Expr
	params eval.Params
	held   tally
}

// push lets the nodes evaluate x. It returns ErrFallback if the result can't be merged from their partial results.
func (v *vectorizer) push(ctx context.Context, x *eval.Expr, params eval.Params, w way) (*eval.Result, error) {
	d := &pushdown{
		vectorizer: v, expr: x, params: params,
		held: tally{account: v.source.account, what: selectorText(w.read.Matchers)},
	}
	sel := series.Selector{Matchers: w.read.Matchers, Take: d.held.take}
	defer d.held.give(0)
	res, err := d.compute(ctx, sel, w)
	counter, result := v.source.engine.metrics.pushed, "computed"
	switch {
	case errors.Is(err, eval.ErrFallback), errors.Is(err, fanout.ErrDivided):
		result, err = "left", eval.ErrFallback
	case err != nil:
		result = "failed"
	}
	counter.WithLabelValues(result).Add(float64(len(w.read.Parts)))
	return res, err
}

// errTogether is the reason in an explanation when partial results can't be merged.
var errTogether = errors.New("merging needs the series themselves")

func (d *pushdown) compute(ctx context.Context, sel series.Selector, w way) (_ *eval.Result, err error) {
	e := d.source.engine
	asking, traced := d.source.trace.Read(ctx, w.read, explain.Partials)
	defer func() {
		why := err
		if errors.Is(err, eval.ErrFallback) {
			why = errTogether
		}
		traced.Settle(err != nil, why)
	}()
	elsewhere := 0
	parts, err := e.gather(asking, gathering{
		way: w, sel: sel,
		request: func() leaf.Request { return leaf.Request{Expr: d.expr, Encoded: w.request, Params: d.limited()} },
		received: func(p *leaf.Partial) {
			if p.Received > 0 {
				d.source.account.addSamples(p.NewSamples)
			}
			e.metrics.received.Add(float64(p.Received))
			elsewhere += p.Elsewhere
		},
		selectRest: func(p plan.Plan, sel series.Selector) ([]chunk.SeriesSet, error) {
			ctx, traced := d.source.trace.Read(ctx, p, explain.Series)
			sets, err := e.fanout.Select(ctx, p, sel)
			traced.Settle(false, err)
			return sets, err
		},
	})
	if err != nil {
		return nil, err
	}
	read, bytes := 0, int64(0)
	for _, p := range parts {
		read += p.Read
		bytes += p.Bytes
	}
	res, err := d.expr.Finish(ctx, d.params, parts...)
	if err != nil {
		return nil, err
	}
	e.metrics.series.Add(float64(read))
	e.metrics.bytes.Add(float64(bytes))
	if e.opts.seriesPerNode {
		read -= elsewhere
	}
	if err := d.source.account.count(int64(read), e.opts.MaxSeries, d.held.what); err != nil {
		res.Release()
		return nil, err
	}
	return res, nil
}

// limited returns the parameters for one part. The series of discarded answers must not count towards the query's
// limit, so all series are counted at the end.
func (d *pushdown) limited() eval.Params {
	p, count, most := d.params, int64(0), d.source.engine.opts.MaxSeries
	p.Hold = func(s chunk.Series) error {
		d.source.account.see(s)
		if count++; count > int64(most) {
			return d.source.account.tooManySeries(most, d.held.what)
		}
		return nil
	}
	return p
}
