package eval

import (
	"slices"

	"github.com/prometheus/prometheus/promql/parser"
)

// Replace returns a replacement for the node at, which x evaluates, or nil to leave it. The replacement is an instant vector,
// even if the node is a scalar.
type Replace func(x *Expr, at parser.Expr, nesting Nesting) (parser.Expr, error)

// Rewrite calls replace with the largest parts of the expression that can be evaluated here, and puts the results in
// their place. If replace leaves a part, it is called with the operands of that part. promql must have preprocessed the
// expression.
func Rewrite(root *parser.Expr, mode Mode, replace Replace) error {
	if !allowed(*root, mode) {
		return nil
	}
	r := rewriter{mode: mode, replace: replace}

	// A plain selector is a part only if it is the whole query. Below the engine's functions it would gain nothing.
	root = withinParentheses(root)
	if _, ok := (*root).(*parser.VectorSelector); ok {
		if x := (planner{mode: mode.forWindows()}).plan(*root); x != nil {
			return r.offer(x, root)
		}
	}
	return r.visit(root)
}

func withinParentheses(e *parser.Expr) *parser.Expr {
	if paren, ok := (*e).(*parser.ParenExpr); ok {
		return withinParentheses(&paren.Expr)
	}
	return e
}

type rewriter struct {
	mode    Mode
	nesting Nesting
	replace Replace
}

// visit finds the largest parts of an expression.
func (r rewriter) visit(e *parser.Expr) error {
	x := planner{mode: r.mode, once: r.nesting.once()}.planPart(*e)
	switch {
	case x == nil:
		return r.visitChildren(*e)
	case x.selectors == 0:
		return nil
	}
	return r.offer(x, e)
}

// offer calls replace with x, and goes on with smaller parts if x is left to the engine.
func (r rewriter) offer(x *Expr, e *parser.Expr) error {
	replacement, err := r.replace(x, *e, r.nesting)
	switch {
	case err != nil:
		return err
	case replacement != nil && (*e).Type() == parser.ValueTypeScalar:
		*e = &parser.Call{Func: parser.Functions["scalar"], Args: parser.Expressions{replacement}, PosRange: (*e).PositionRange()}
		return nil
	case replacement != nil:
		*e = replacement
		return nil
	case x.Scans() && len(x.relabels) > 0:
		// The new labels may be the only obstacle, and the engine could only estimate the rest from downsampled data.
		return r.visitChildren(*e)
	case x.Scans():
		return nil
	case !x.SharesOperands():
		return r.visitChildren(*e)
	}

	if s, ok := x.operator.(*subquery); ok {
		r.nesting = r.nesting.within(s)
	}
	for _, operand := range x.operands {
		if err := r.offer(operand, operand.slot); err != nil {
			return err
		}
	}
	return nil
}

func (r rewriter) visitChildren(e parser.Expr) error {
	switch n := e.(type) {
	case *parser.StepInvariantExpr:
		r.nesting = r.nesting.within(nil)
		return r.visit(&n.Expr)
	case *parser.SubqueryExpr:
		return r.visitSubquery(n)
	case *parser.ParenExpr:
		return r.visit(&n.Expr)
	case *parser.UnaryExpr:
		return r.visit(&n.Expr)
	case *parser.AggregateExpr:
		if n.Param != nil {
			if err := r.visit(&n.Param); err != nil {
				return err
			}
		}
		return r.visit(&n.Expr)
	case *parser.BinaryExpr:
		if err := r.visit(&n.LHS); err != nil {
			return err
		}
		return r.visit(&n.RHS)
	case *parser.Call:
		// The function info reads its series at the time of the selectors in its first argument, which a replacement would hide.
		if n.Func.Name == "info" && shiftsTime(n.Args[0]) {
			return nil
		}
		for i := range n.Args {
			if err := r.visit(&n.Args[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// visitSubquery finds the parts inside a subquery whose function is left to the engine, or that has none.
func (r rewriter) visitSubquery(n *parser.SubqueryExpr) error {
	s := newSubquery(n, r.mode)
	if s == nil {
		return nil
	}
	r.nesting = r.nesting.within(s)
	return r.visit(&n.Expr)
}

// shiftsTime reports whether an expression has an offset or an @ modifier.
func shiftsTime(e parser.Expr) (shifts bool) {
	parser.Inspect(e, func(node parser.Node, _ []parser.Node) error {
		switch n := node.(type) {
		case *parser.VectorSelector:
			shifts = shifts || n.Timestamp != nil || n.OriginalOffset != 0
		case *parser.SubqueryExpr:
			shifts = shifts || n.Timestamp != nil || n.OriginalOffset != 0
		}
		return nil
	})
	return shifts
}

// allowed returns false if replacing parts would change the result. With delayed name removal, results still have the name that
// they are going to lose. That shows only if the expression mentions such labels, or has the function info, which looks at names.
func allowed(root parser.Expr, mode Mode) bool {
	if !mode.DelayedNames {
		return true
	}

	seesNames := false
	parser.Inspect(root, func(node parser.Node, _ []parser.Node) error {
		var names []string
		switch n := node.(type) {
		case *parser.Call:
			seesNames = seesNames || n.Func.Name == "info"
		case *parser.StringLiteral:
			names = []string{n.Val}
		case *parser.AggregateExpr:
			names = n.Grouping
		case *parser.BinaryExpr:
			if n.VectorMatching != nil {
				names = slices.Concat(n.VectorMatching.MatchingLabels, n.VectorMatching.Include)
			}
		}
		seesNames = seesNames || slices.ContainsFunc(names, reserved[string])
		return nil
	})
	return !seesNames
}
