package querier

import (
	"math"
	"time"

	"github.com/prometheus/prometheus/promql/parser"
)

// checkTree returns an error if a parsed query would cost too much: because of too many steps in its subqueries, or
// because of a regular expression in a function's argument. It also rejects durations that round to nothing. It returns the
// number of steps of all subqueries.
func (e *Engine) checkTree(stmt parser.Statement) (steps int64, err error) {
	s, ok := stmt.(*parser.EvalStmt)
	if !ok {
		return 0, nil
	}
	c := treeCheck{engine: e, regexes: e.newRegexBudget()}
	grid := grid{steps: 1}
	if s.Interval > 0 {
		grid.span = s.End.Sub(s.Start)
		grid.steps = float64(grid.span/s.Interval) + 1
	}
	err = c.visit(s.Expr, grid)
	return int64(c.steps), err
}

// Timestamps are in milliseconds, so promql would take these durations for zero.
var (
	errShortRange = badData("a range must be at least 1ms")
	errShortStep  = badData("the step of a subquery must be at least 1ms")
)

// grid has the times at which an expression is evaluated: a number of steps and their time span.
type grid struct {
	span  time.Duration
	steps float64
}

type treeCheck struct {
	engine  *Engine
	regexes *regexBudget
	steps   float64 // steps of all subqueries so far
}

// visit computes the steps like the evaluation does. A subquery evaluates its expression once, over the time span of
// its parent and its own range. Each step of the parent then reads the points of one range. Numbers of steps are
// floats: nested ranges of centuries with steps of a millisecond exceed integers.
func (c *treeCheck) visit(node parser.Node, g grid) error {
	switch n := node.(type) {
	case *parser.StepInvariantExpr:
		g = grid{steps: 1}
	case *parser.MatrixSelector:
		if n.Range < time.Millisecond {
			return errShortRange
		}
	case *parser.SubqueryExpr:
		inner, err := c.subquery(n, g)
		if err != nil {
			return err
		}
		g = inner
	case *parser.Call:
		if err := c.call(n); err != nil {
			return err
		}
	}
	for child := range parser.ChildrenIter(node) {
		if err := c.visit(child, g); err != nil {
			return err
		}
	}
	return nil
}

// subquery returns the grid of the expression in a subquery.
func (c *treeCheck) subquery(n *parser.SubqueryExpr, g grid) (grid, error) {
	hasStep := n.Step != 0 || n.StepExpr != nil
	switch {
	case n.Range < time.Millisecond:
		return g, errShortRange
	case hasStep && n.Step < time.Millisecond:
		return g, errShortStep
	}

	o := &c.engine.opts
	step := n.Step
	if step <= 0 {
		step = c.engine.subqueryStep()
	}
	if n.Timestamp != nil {
		g.span = 0 // Each step of the parent reads the same range.
	}
	inner := grid{span: addDurations(g.span, n.Range)}
	inner.steps = float64(inner.span)/float64(step) + 1
	if c.steps += inner.steps; c.steps > float64(o.MaxSubquerySteps) {
		return inner, c.engine.metrics.limited(BadData, limitSteps, int64(o.MaxSubquerySteps),
			"the subquery [%s:%s] would be evaluated at %.0f steps", n.Range, step, inner.steps)
	}
	if visits := g.steps * (float64(n.Range)/float64(step) + 1); visits > float64(o.MaxSubqueryPoints) {
		return inner, c.engine.metrics.limited(BadData, limitVisits, int64(o.MaxSubqueryPoints),
			"the subquery [%s:%s] would read %.0f points per series", n.Range, step, visits)
	}
	return inner, nil
}

// addDurations adds two durations that are not negative. The result does not overflow.
func addDurations(a, b time.Duration) time.Duration {
	if a > math.MaxInt64-b {
		return math.MaxInt64
	}
	return a + b
}

// call checks functions that have a regular expression as an argument.
func (c *treeCheck) call(n *parser.Call) error {
	const regexArg = 4
	if n.Func.Name != "label_replace" || len(n.Args) <= regexArg {
		return nil
	}
	if s, ok := unwrap(n.Args[regexArg]).(*parser.StringLiteral); ok {
		return c.regexes.spendProgram(s.Val)
	}
	return nil
}

func unwrap(e parser.Expr) parser.Expr {
	for {
		switch n := e.(type) {
		case *parser.ParenExpr:
			e = n.Expr
		case *parser.StepInvariantExpr:
			e = n.Expr
		default:
			return e
		}
	}
}
