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

// nesting measures the cost of work that is done for every subtree of an expression. It grows much faster than the text, so the
// limits for length and depth are not enough for explanations, plans and formatting.
type nesting struct {
	// levels is the sum of the sizes of all subtrees, in nodes.
	levels int64
	// printed is about how many bytes are copied to print all subtrees. Printing one copies a node's text at each level.
	printed int64
	// plan is set for a plan, which has no subtrees with a set operator: only their operands are evaluated over columns.
	plan bool
}

const (
	// maxPrinted takes about a second. It allows a chain of several hundred selectors.
	maxPrinted = 1 << 30
	// planNodeBytes is the memory for one node of one subtree in a plan, which has each subtree as an alternative.
	planNodeBytes = 400
	// indentBytes is the memory for one level of a node's indentation in a formatted expression, with its copies.
	indentBytes = 8
)

func (n *nesting) visit(node parser.Node, level int64) {
	size, leaf := int64(8), true // an operator or the name of a function
	inner := level + 1
	if b, ok := node.(*parser.BinaryExpr); ok && n.plan && b.Op.IsSetOperator() {
		inner = 1
	}
	for child := range parser.ChildrenIter(node) {
		n.visit(child, inner)
		leaf = false
	}
	if leaf {
		at := node.PositionRange()
		size += int64(at.End - at.Start)
	}
	n.levels += level
	n.printed += size * level * level / 2
}

// take returns an error if an expression is too large for work on each of its subtrees. Otherwise it takes nodeBytes
// for each node of each subtree.
func (n *nesting) take(account *Account, expr parser.Expr, nodeBytes int64, what string) error {
	if n.visit(expr, 1); n.printed > maxPrinted {
		return badData("the query is too long and too deeply nested for %s", what)
	}
	return account.Take(nodeBytes*n.levels, what)
}

// Format returns an expression with line breaks and indentation. The account holds the memory of the text.
func Format(account *Account, expr parser.Expr) (string, error) {
	if err := new(nesting).take(account, expr, indentBytes, "a formatted text"); err != nil {
		return "", err
	}
	return expr.Pretty(0), nil
}

// admitExplanation returns an error if the explanation or plan that a query asks for would cost too much.
func (q *query) admitExplanation(opts QueryOptions) error {
	stmt, ok := q.Statement().(*parser.EvalStmt)
	switch {
	case ok && opts.Plan:
		return (&nesting{plan: true}).take(q.source.account, stmt.Expr, planNodeBytes, "a plan")
	case ok && opts.Explain:
		return new(nesting).take(q.source.account, stmt.Expr, 0, "an explanation")
	}
	return nil
}
