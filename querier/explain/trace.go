package explain

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/base/excerpt"
)

const (
	// maxReads and maxAsks are the most reads and requests that an explanation lists. The parts of a plan count as
	// requests.
	maxReads = 256
	maxAsks  = 4096
	// maxText is the most bytes shown of an expression, a selector or an error.
	maxText = 1024
)

// Trace records how a query is answered.
type Trace struct {
	begun time.Time

	mu struct {
		sync.Mutex
		x     *Explanation // nil once it is finished
		asks  int
		self  plan.Node
		nodes map[plan.Node]*Node
		// These find the tree's nodes by the pointers of the parsed query, which promql passes on.
		exprs     map[parser.Expr]*Expr
		selectors map[*labels.Matcher]*Expr
	}
}

// New returns the trace of a query that starts now.
func New() *Trace {
	t := &Trace{begun: time.Now()}
	t.mu.x = &Explanation{Reads: []*Read{}, Nodes: []*Node{}}
	t.mu.nodes = map[plan.Node]*Node{}
	t.mu.exprs, t.mu.selectors = map[parser.Expr]*Expr{}, map[*labels.Matcher]*Expr{}
	return t
}

// change calls do unless there is no trace or it is finished.
func (t *Trace) change(do func(*Explanation)) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.x != nil {
		do(t.mu.x)
	}
}

// Begin records that the query starts to run, after its time in the queue.
func (t *Trace) Begin(query string, self plan.Node, stmt *parser.EvalStmt, waited time.Duration) {
	t.change(func(x *Explanation) {
		x.Query = query
		x.Node, t.mu.self = self.String(), self
		x.Waited = Seconds(waited)
		x.Start, x.End, x.Step = Time(stmt.Start.UnixMilli()), Time(stmt.End.UnixMilli()), Seconds(stmt.Interval)
		x.Tree = t.grow(stmt.Expr)
	})
}

// Evaluated records what evaluated an expression, with which operators, and how long that took.
func (t *Trace) Evaluated(e parser.Expr, by By, operators []string, took time.Duration) {
	t.changeExpr(e, func(x *Expr) { x.By, x.Operators, x.Took = by, operators, Seconds(took) })
}

// Left records that columns tried an expression, and could not evaluate it.
func (t *Trace) Left(e parser.Expr) {
	t.changeExpr(e, func(x *Expr) { x.Left = true })
}

// Discarded records that the result of an expression was not used.
func (t *Trace) Discarded(e parser.Expr) { t.changeExpr(e, (*Expr).discard) }

func (t *Trace) changeExpr(e parser.Expr, do func(*Expr)) {
	t.change(func(*Explanation) {
		if x := t.mu.exprs[e]; x != nil {
			do(x)
		}
	})
}

// SortReads numbers the reads so far in the order of their selectors. Concurrent operands begin theirs in any order.
func (t *Trace) SortReads() {
	place := func(r *Read) int { return cmp.Or(r.selector, &Expr{}).place }
	t.change(func(x *Explanation) {
		slices.SortStableFunc(x.Reads, func(a, b *Read) int { return cmp.Compare(place(a), place(b)) })
		for i, r := range x.Reads {
			r.Number = i + 1
		}
	})
}

// Read records that a plan starts to run, in the context that it returns.
func (t *Trace) Read(ctx context.Context, p plan.Plan, what string) (context.Context, *Read) {
	var r *Read
	t.change(func(x *Explanation) {
		r = newRead(p, what, len(x.Reads)+x.MoreReads+1)
		r.trace = t
		if t.mu.asks += len(p.Parts); len(x.Reads) >= maxReads || t.mu.asks > maxAsks {
			x.MoreReads++
			return
		}
		x.Reads = append(x.Reads, r)
		r.list(p)
		if len(p.Matchers) > 0 {
			r.selector = t.mu.selectors[p.Matchers[0]]
		}
	})
	if r == nil {
		return ctx, nil
	}
	return context.WithValue(ctx, readKey{}, r), r
}

type readKey struct{}

// ReadOf returns the read that a context belongs to, nil without a trace.
func ReadOf(ctx context.Context) *Read {
	r, _ := ctx.Value(readKey{}).(*Read)
	return r
}

// Settle records the result of the read. unused says that its results were discarded.
func (r *Read) Settle(unused bool, err error) {
	r.change(func(*Explanation) {
		if r.Unused = unused; err != nil {
			r.Error = clip(err.Error())
		}
	})
}

// Lacks records what the answer will lack.
func (r *Read) Lacks(missing []plan.Missing) {
	r.change(func(*Explanation) { r.lacks(missing) })
}

func (r *Read) change(do func(*Explanation)) {
	if r != nil {
		r.trace.change(do)
	}
}

// Attempt is an attempt to read a part: one node, or several that have the answer together.
type Attempt struct {
	read *Read
	part *Part // nil if it is not listed
	kind Kind
	asks []*Ask
}

// Attempt records the start of an attempt at a part of the plan.
func (r *Read) Attempt(part plan.Part, k Kind) *Attempt {
	if r == nil {
		return nil
	}
	a := &Attempt{read: r, kind: k}
	for _, p := range r.Parts { // The parts are listed before any node is asked.
		if p.Node == part.Node.String() && p.Start == Time(part.Mint) && p.End == Time(part.Maxt) && p.Merged == part.Merged {
			a.part = p
		}
	}
	return a
}

// Taken records that the answers of the attempt are used.
func (a *Attempt) Taken() {
	if a == nil {
		return
	}
	a.read.change(func(*Explanation) {
		for _, k := range a.asks {
			k.Result = Answered
		}
	})
}

// Ask records a request to a node.
func (a *Attempt) Ask(part plan.Part) *Ask {
	if a == nil {
		return nil
	}
	var k *Ask
	t := a.read.trace
	t.change(func(x *Explanation) {
		k = &Ask{
			attempt: a, node: t.node(part.Node), begun: time.Now(), local: part.Node == t.mu.self,
			Node: part.Node.String(), Shards: plan.Shards(part.Shards), Start: Time(part.Mint), End: Time(part.Maxt),
			Kind: a.kind, Result: Discarded,
		}
		k.node.Asked++
		switch k.Kind {
		case Hedge:
			k.node.Hedges++
		case Instead:
			k.node.Instead++
		case Planned:
		}
		a.asks = append(a.asks, k)
		if a.part == nil {
			x.MoreAsks++
			return
		}
		if k.Kind != Planned { // Planned requests were counted with the plan.
			t.mu.asks++
		}
		if t.mu.asks > maxAsks {
			x.MoreAsks++
			return
		}
		a.part.Asks = append(a.part.Asks, k)
	})
	return k
}

func (t *Trace) node(n plan.Node) *Node {
	known := t.mu.nodes[n]
	if known == nil {
		known = &Node{Name: n.String(), ID: n.ID.String(), Zone: n.Zone}
		t.mu.nodes[n] = known
	}
	return known
}

type askKey struct{}

// Into returns the context for the request.
func (k *Ask) Into(ctx context.Context) context.Context {
	if k == nil {
		return ctx
	}
	return leaf.Observe(context.WithValue(ctx, askKey{}, k), k.saw)
}

// Answered records the node's answer, or the start of its set of series.
func (k *Ask) Answered(err error) {
	k.change(func() {
		k.First = k.ended()
		k.failed(err)
		if err == nil && k.local {
			k.add(Work{Worked: k.First})
		}
	})
}

// failed records an error, unless the request was cancelled.
func (k *Ask) failed(err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		k.Result, k.Error = Failed, clip(err.Error())
		k.node.Failed++
	}
}

// saw records the node's report of its work.
func (k *Ask) saw(r leaf.Reading) {
	k.change(func() {
		k.ended()
		k.add(Work{
			Series: r.Series, Samples: r.Samples, Read: r.Bytes, Sent: r.Received,
			Waited: Seconds(r.Waited), Worked: Seconds(r.Worked),
		})
	})
}

func (k *Ask) change(do func()) {
	if k != nil {
		k.attempt.read.change(func(*Explanation) { do() })
	}
}

func (k *Ask) add(w Work) {
	k.Work.add(w)
	k.node.Work.add(w)
}

// ended records the time of the latest answer, which may be the last.
func (k *Ask) ended() Seconds {
	took := Seconds(time.Since(k.begun))
	k.node.Took += took - k.Took
	k.Took = took
	return took
}

// Finish ends the trace and returns the explanation.
func (t *Trace) Finish() *Explanation {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.mu.x
	t.mu.x = nil
	for _, r := range x.Reads {
		if r.selector != nil {
			r.selector.Reads = append(r.selector.Reads, r.Number)
		}
		for _, p := range r.Parts {
			for _, k := range p.Asks {
				if k.Took == 0 { // Its answer was not waited for.
					k.ended()
				}
			}
		}
	}
	x.Took = Seconds(time.Since(t.begun))
	for _, n := range t.mu.nodes {
		x.Nodes = append(x.Nodes, n)
	}
	slices.SortFunc(x.Nodes, func(a, b *Node) int {
		switch self := t.mu.self.ID.String(); {
		case a.ID == b.ID:
			return 0
		case a.ID == self:
			return -1
		case b.ID == self:
			return 1
		}
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	if x.Tree != nil {
		x.Tree.settle(Engine)
	}
	return x
}

func clip(text string) string { return excerpt.Head(text, maxText, "...") }
