package querier

import (
	"context"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/explain"
	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/scope"
)

// maxTasks is how many tasks a plan lists.
const maxTasks = 256

// plan returns a plan of the query instead of its result.
func (e *Engine) plan(ctx context.Context, opts QueryOptions, build builder) (*Result, error) {
	q, err := e.begin(ctx, opts, build)
	if err != nil {
		return nil, err
	}
	res := &Result{Value: promql.Vector{}, Stats: q.Stats(), close: q.Close}
	if stmt, ok := q.Statement().(*parser.EvalStmt); ok {
		if stmt.Interval > 0 {
			res.Value = promql.Matrix{}
		}
		p := planner{engine: e, fetch: opts.NoPushDown, plan: explain.NewPlan(q.text, e.view().Self, stmt)}
		p.plan.NoPushDown, p.plan.Narrowed = opts.NoPushDown, explain.NarrowingsOf(q.narrowed)
		err := panics.Do(ctx, func() error {
			p.add(ctx, q.columns.parts(), unwrap(stmt.Expr))
			return nil
		})
		if err != nil {
			q.Close()
			return nil, err
		}
		if res.Plan = p.plan; scope.Of(ctx) != nil {
			res.Plan.HideNodes()
		}
	}
	return res, nil
}

// found is a part of a query that can be evaluated over columns.
type found struct {
	expr  *eval.Expr
	at    parser.Expr
	steps eval.Params
	inner []*found // only tried if promql must evaluate this part
}

// parts returns the largest parts, in the order of their evaluation.
func (v *vectorizer) parts() []*found {
	all := &found{}
	around := []*found{all} // the enclosing parts, the largest first
	_ = v.each(func(x *eval.Expr, at parser.Expr, p eval.Params, _ eval.Nesting) (parser.Expr, error) {
		for len(around) > 1 && !within(at, around[len(around)-1].at) {
			around = around[:len(around)-1]
		}
		one, outer := &found{expr: x, at: at, steps: p}, around[len(around)-1]
		outer.inner, around = append(outer.inner, one), append(around, one)
		return nil, nil // Nothing is replaced, so its inner parts follow.
	}) // Only the function could return an error, and it does not.
	return all.inner
}

func within(inner, outer parser.Expr) bool {
	i, o := inner.PositionRange(), outer.PositionRange()
	return o.Start <= i.Start && i.End <= o.End
}

// planner records what a run would do first, and what would follow.
type planner struct {
	engine *Engine
	fetch  bool
	plan   *explain.Plan
	tasks  int
}

// add adds the parts of a query. One of them may be the whole query.
func (p *planner) add(ctx context.Context, parts []*found, root parser.Expr) {
	for _, f := range parts {
		t := p.task(ctx, f.expr, f.at, f.steps)
		if t == nil {
			continue
		}
		var inner []parser.Expr
		for _, i := range f.inner {
			inner = append(inner, i.at)
		}
		t.Or(explain.Engine, inner...)
		if f.at == root {
			p.plan.Tree = t
		} else {
			p.plan.Tree.Inner = append(p.plan.Tree.Inner, t)
		}
	}
}

// task returns what vectorizer.evaluate would do with an expression, or nil if there are too many tasks.
func (p *planner) task(ctx context.Context, x *eval.Expr, at parser.Expr, steps eval.Params) *explain.Task {
	if p.tasks >= maxTasks {
		p.plan.MoreTasks += x.Nodes()
		return nil
	}
	p.tasks++
	way := p.engine.decide(ctx, x, steps, p.fetch)
	t := explain.NewTask(at, way.by)
	t.Operators = x.Operators()
	operands, innerSteps := x.Operands(steps)
	switch {
	case way.by == explain.Nodes:
		p.plan.Read(t, way.read, explain.Partials)
		if len(way.rest.Parts) > 0 {
			p.plan.Read(t, way.rest, explain.Series)
		}
		t.Or(explain.Columns)
	case x.Scans():
		p.plan.Read(t, way.read, explain.Series)
	case innerSteps.Grid.Steps > 0: // Otherwise there is nothing to evaluate.
		for _, side := range operands {
			if inner := p.task(ctx, side, side.Root(), innerSteps); inner != nil {
				t.Inner = append(t.Inner, inner)
			}
		}
	}
	return t
}
