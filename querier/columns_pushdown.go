package querier

import (
	"context"
	"errors"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/fanout"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// way is how a part of a query is evaluated over columns.
type way struct {
	// by is Nodes if each node evaluates the expression over its own series and this node merges the results. It is
	// Columns if this node evaluates it over all series.
	by explain.By

	// read has the node for each shard. With Nodes they evaluate their part, and with Columns they send the series.
	read plan.Plan
	// rest has the shards of which no single node has everything, unless they are delegated to a replica. Their series
	// are read from several nodes, and this node evaluates that part. Only with Nodes.
	rest plan.Plan
	// request is the request to the nodes. Only with Nodes.
	request []byte
	// shares is leaf.Size.Shares on this node. unspread is set if the way uses more replicas than it needs. Only with Nodes.
	shares   int
	unspread *way
}

// decide returns the way that is tried first, given the present state of the cluster. With fetch, other nodes do not
// evaluate anything. Both running queries and plans use it.
func (e *Engine) decide(ctx context.Context, x *eval.Expr, p eval.Params, fetch bool) way {
	if !fetch {
		if w, ok := e.byNodes(ctx, x, p); ok {
			return e.spread(ctx, w)
		}
	}
	return byColumns(x, p, e.view())
}

// maxPushedSelectors is the size of the largest expression that is sent to other nodes as a whole. The decision visits all of an
// expression and is repeated for each operand, so it would take minutes for a long chain of operations.
const maxPushedSelectors = 32

// byNodes returns false if other nodes can't evaluate the expression, or if that has no advantage because this node has
// a replica of all series or the partial results would not be smaller. A large selection also goes this way if it is
// all on this node, since only partial results can be computed in batches, and in shares for several cores.
func (e *Engine) byNodes(ctx context.Context, x *eval.Expr, p eval.Params) (way, bool) {
	v := e.view()
	if x.Selectors() > maxPushedSelectors || v.Standalone() && !x.ReadsLongRanges(p) || !x.Divisible() {
		return way{}, false
	}
	w, ok := inParts(x, p, v)
	if !ok {
		return way{}, false
	}
	size := e.own.SizeOf(ctx, x, p)
	w.shares = size.Shares
	return w, hasOtherNodes(w.read, v) || size.BatchBits > 0 || size.Shares > 1
}

// minSpreadShares is the size from which other replicas save more time than their calls take.
const minSpreadShares = 4

// spread divides a large aggregation among the replicas. It doesn't for rules, which nobody waits for, or while queries are
// queued, when the other nodes probably have no idle cores either.
func (e *Engine) spread(ctx context.Context, w way) way {
	isFit := e.opts.Cluster.Fit
	if w.shares < minSpreadShares || isFit == nil || len(w.rest.Parts) > 0 || leaf.IsForRule(ctx) || e.queries.Clients.Queued() > 0 {
		return w
	}
	if spread := w.read.Spread(isFit); len(spread.Parts) > len(w.read.Parts) {
		w.unspread = new(w)
		w.read = spread
	}
	return w
}

// inParts returns how the nodes evaluate a divisible expression, even if this is the only one.
func inParts(x *eval.Expr, p eval.Params, v plan.View) (way, bool) {
	request, ok := x.Request(p)
	if !ok {
		return way{}, false
	}
	read, rest := readBy(x.Selections(p), v).Delegate(leaf.MaxSources)
	return way{by: explain.Nodes, read: read, rest: rest, request: request}, true
}

// hasOtherNodes reports whether a plan has parts that this node does not read.
func hasOtherNodes(p plan.Plan, v plan.View) bool {
	return !v.Standalone() && slices.ContainsFunc(p.Parts, func(part plan.Part) bool { return !part.Reads(v.Self) })
}

// readsOtherNodes reports whether an expression needs the series of other nodes.
func readsOtherNodes(x *eval.Expr, p eval.Params, v plan.View) bool {
	return !v.Standalone() && hasOtherNodes(readBy(x.Selections(p), v), v)
}

// byColumns returns how this node evaluates the expression. It is also used after the nodes have failed.
func byColumns(x *eval.Expr, p eval.Params, v plan.View) way {
	w := way{by: explain.Columns}
	if x.Scans() {
		w.read = readBy(x.Selections(p), v)
	}
	return w
}

// readBy returns one plan for all selections, and for the time range that covers them.
func readBy(all []eval.Selection, v plan.View) plan.Plan {
	q := plan.Query{Matchers: all[0].Matchers, Mint: all[0].Mint, Maxt: all[0].Maxt}
	var others [][]*labels.Matcher
	for _, s := range all[1:] {
		others = append(others, s.Matchers)
		q.Mint, q.Maxt = min(q.Mint, s.Mint), max(q.Maxt, s.Maxt)
	}
	p := plan.Make(q, v)
	p.Others = others
	return p
}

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
