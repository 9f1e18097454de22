package eval

import "github.com/prometheus/prometheus/promql/parser"

// planner turns a syntax tree into a plan. Its methods return nil for an expression that only Prometheus' engine can
// evaluate. Each operator has its own method, beside its code.
type planner struct {
	mode Mode
	once bool // The expression is evaluated at a single step, so its selectors may have @.
}

// planPart plans an expression if it is worth evaluating on its own.
func (p planner) planPart(e parser.Expr) *Expr {
	switch e.(type) {
	case *parser.AggregateExpr:
	case *parser.Call, *parser.BinaryExpr, *parser.UnaryExpr:
		p.mode = p.mode.forWindows()
	default:
		return nil
	}
	if e.Type() != parser.ValueTypeVector { // The engine has little to do for a scalar, once its vectors are evaluated.
		return nil
	}
	return p.plan(e)
}

// plan plans any expression that returns an instant vector, or a scalar that depends on series.
func (p planner) plan(e parser.Expr) *Expr {
	if paren, ok := e.(*parser.ParenExpr); ok {
		return p.plan(paren.Expr)
	}
	x := p.planNode(e)
	if x != nil {
		x.root = e
	}
	return x
}

func (p planner) planNode(e parser.Expr) *Expr {
	if m, arg := matchMapping(e); m != nil {
		return p.planMapping(m, arg)
	}

	switch n := e.(type) {
	case *parser.VectorSelector:
		return p.planScan(n, windowFunction{function: current, kernel: current.kernel})
	case *parser.AggregateExpr:
		return p.planAggregation(n)
	case *parser.StepInvariantExpr:
		return p.planVector(n.Expr)
	case *parser.BinaryExpr:
		return p.planBinary(n)
	case *parser.Call:
		return p.planCall(n)
	}
	return nil
}

func (p planner) planBinary(n *parser.BinaryExpr) *Expr {
	switch {
	case n.VectorMatching == nil:
		return p.planScalarOperation(n)
	case n.Op.IsSetOperator():
		return p.planSet(n)
	}
	return p.planJoin(n)
}

func (p planner) planCall(n *parser.Call) *Expr {
	switch n.Func.Name {
	case "label_replace", "label_join":
		return p.planRelabel(n)
	case "histogram_quantile":
		return p.planBucketQuantile(n)
	case "histogram_fraction":
		return p.planBucketFraction(n)
	case "vector":
		return p.planVector(n)
	case "scalar":
		return p.planScalar(n)
	case "absent_over_time":
		return p.planAbsence(n)
	case "timestamp":
		return p.planTimestamp(n)
	}
	if len(n.Args) == 0 {
		return p.planDate(n)
	}
	return p.planRangeFunction(n)
}

// operand plans an expression whose result is the input of another node.
func (p planner) operand(slot *parser.Expr) *Expr {
	x := p.plan(*slot)
	if x != nil {
		x.slot = slot
	}
	return x
}

// binary plans an operator with the two sides of n as its operands.
func (p planner) binary(op operator, n *parser.BinaryExpr) *Expr {
	left := p.operand(&n.LHS)
	if left == nil {
		return nil
	}
	right := p.operand(&n.RHS)
	if right == nil {
		return nil
	}
	return newExpr(op, p.mode, left, right)
}

// extensible plans an expression as a node to which further stages can be added. An aggregation ends its node, so
// whatever follows begins a new one.
func (p planner) extensible(slot *parser.Expr) *Expr {
	x := p.operand(slot)
	if x == nil || x.op == 0 {
		return x
	}
	return p.above(x)
}

// above returns a new node that begins with the result of x.
func (p planner) above(x *Expr) *Expr {
	if p.mode.delaysNames() {
		return nil
	}
	return newExpr(passThrough{}, p.mode, x)
}
