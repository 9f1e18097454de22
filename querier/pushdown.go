package querier

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// pushdown is an expression that the nodes evaluate over their own series. They send partial results, which are merged
// here. If no single node has all samples of a shard, one of its replicas merges them. Failing that, this node reads
// the shard's series and evaluates that part.
type pushdown struct {
	*vectorizer
	expr    *eval.Expr
	params  eval.Params
	request []byte
	held    tally
}

// push lets the nodes evaluate x. It returns ErrFallback if the result can't be merged from their partial results.
func (v *vectorizer) push(ctx context.Context, x *eval.Expr, params eval.Params, w way) (*eval.Result, error) {
	d := &pushdown{
		vectorizer: v, expr: x, params: params, request: w.request,
		held: tally{account: v.source.account, what: selectorText(w.read.Matchers)},
	}
	sel := series.Selector{Matchers: w.read.Matchers, Take: d.held.take}
	defer d.held.give(0)
	begin := time.Now()
	res, err := d.compute(ctx, sel, w.read, w.rest)
	counter, result := v.source.engine.metrics.pushed, "computed"
	switch {
	case errors.Is(err, eval.ErrFallback), errors.Is(err, fanout.ErrDivided):
		result, err = "left", eval.ErrFallback
	case err != nil:
		result = "failed"
	}
	counter.WithLabelValues(result).Add(float64(len(w.read.Parts)))
	if err == nil {
		v.source.trace.Evaluated(x.Root(), explain.Nodes, false, time.Since(begin))
	}
	return res, err
}

// errTogether is the reason in an explanation when partial results can't be merged.
var errTogether = errors.New("merging needs the series themselves")

func (d *pushdown) compute(ctx context.Context, sel series.Selector, whole, rest plan.Plan) (_ *eval.Result, err error) {
	e := d.source.engine
	asking, traced := d.source.trace.Read(ctx, whole, explain.Partials)
	defer func() {
		why := err
		if errors.Is(err, eval.ErrFallback) {
			why = errTogether
		}
		traced.Settle(err != nil, why)
	}()
	partials, unmerged, err := e.fanout.Partial(asking, whole, sel, d.ask)
	if err != nil {
		return nil, e.storageError(err)
	}
	var parts []*eval.Part
	for _, p := range partials {
		parts = append(parts, p.Part)
		if p.Received > 0 {
			d.source.account.samples.Add(p.NewSamples)
		}
		e.metrics.received.Add(float64(p.Received))
	}
	if rest.Parts = slices.Concat(rest.Parts, unmerged); len(rest.Parts) > 0 {
		p, err := d.read(ctx, sel, rest)
		if err != nil {
			return nil, err
		}
		parts = append(parts, p)
	}
	if len(parts) == 0 { // All shards are missing, which is allowed.
		return nil, eval.ErrFallback
	}
	read, bytes := 0, int64(0)
	for _, p := range parts {
		read += p.Read
		bytes += p.Bytes
	}
	res, err := d.expr.Finish(d.params, parts...)
	if err != nil {
		return nil, err
	}
	e.metrics.series.Add(float64(read))
	e.metrics.bytes.Add(float64(bytes))
	if err := d.source.account.count(int64(read), e.opts.MaxSeries, d.held.what); err != nil {
		res.Release()
		return nil, err
	}
	return res, nil
}

// ask sends the request to a node. If that node exceeds a limit, or can't evaluate the expression, no other node is
// asked.
func (d *pushdown) ask(ctx context.Context, n leaf.Node, sel series.Selector) (*leaf.Partial, error) {
	part, err := n.Partial(ctx, sel, leaf.Request{Expr: d.expr, Encoded: d.request, Params: d.limited()})
	var own *Error
	if errors.Is(err, eval.ErrFallback) || errors.Is(err, eval.ErrTooManySamples) || errors.As(err, &own) {
		return nil, fanout.Final(err)
	}
	return part, err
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

// read evaluates the part for shards of which no single node has everything.
func (d *pushdown) read(ctx context.Context, sel series.Selector, rest plan.Plan) (_ *eval.Part, err error) {
	e := d.source.engine
	var sets []chunk.SeriesSet
	defer func() {
		for _, set := range sets {
			err = errors.Join(err, set.Close())
		}
	}()
	p := d.limited()
	p.Take = sel.Take
	part, err := d.expr.Part(ctx, func(s eval.Selection) (chunk.SeriesSet, error) {
		sel.Matchers, rest.Matchers, rest.Others = s.Matchers, s.Matchers, nil
		ctx, traced := d.source.trace.Read(ctx, rest, explain.Series)
		found, err := e.fanout.Select(ctx, rest, sel)
		traced.Settle(false, err)
		if err != nil {
			return nil, e.storageError(err)
		}
		set := merge.Sets(found)
		sets = append(sets, set)
		return set, nil
	}, p)
	if err == nil {
		part.Set.Detach()
	}
	return part, err
}
