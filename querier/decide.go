package querier

import (
	"context"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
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
