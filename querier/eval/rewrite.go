package eval

import (
	"slices"

	"github.com/prometheus/prometheus/promql/parser"
)

// Replace returns a replacement for the node at, which x evaluates, or nil to leave it. once says that it is evaluated
// only at the first step, for all steps.
type Replace func(x *Expr, at parser.Expr, once bool) (parser.Expr, error)

// Rewrite calls replace with the largest parts of the expression that can be evaluated here, and puts the results in
// their place. If replace leaves a part, it is called with the operands of that part. promql must have preprocessed the
// expression. If a subquery is left to the engine, so is everything in it, since it has its own steps.
func Rewrite(root *parser.Expr, mode Mode, replace Replace) error {
	if !allowed(*root, mode) {
		return nil
	}
	r := rewriter{planner: planner{mode: mode}, replace: replace}

	// A plain selector is a part only if it is the whole query. Below the engine's functions it would gain nothing.
	if _, ok := (*root).(*parser.VectorSelector); ok {
		if x := (planner{mode: mode.forWindows()}).plan(*root); x != nil {
			return r.offer(x, root)
		}
	}
	return r.visit(root)
}

type rewriter struct {
	planner
	replace Replace
}

// visit finds the largest parts of an expression.
func (r rewriter) visit(e *parser.Expr) error {
	x := r.planPart(*e)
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
	replacement, err := r.replace(x, *e, r.once)
	switch {
	case err != nil:
		return err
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
		r.once = true
		return r.visit(&n.Expr)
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
		for i := range n.Args {
			if err := r.visit(&n.Args[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// allowed returns false if replacing parts would change the result. The function info looks at the selectors in its
// argument. With delayed name removal, results still have the name that they are going to lose, which shows only if the
// expression mentions such labels.
func allowed(root parser.Expr, mode Mode) bool {
	ok := true
	parser.Inspect(root, func(node parser.Node, _ []parser.Node) error {
		var names []string
		switch n := node.(type) {
		case *parser.Call:
			ok = ok && n.Func.Name != "info"
		case *parser.StringLiteral:
			names = []string{n.Val}
		case *parser.AggregateExpr:
			names = n.Grouping
		case *parser.BinaryExpr:
			if n.VectorMatching != nil {
				names = slices.Concat(n.VectorMatching.MatchingLabels, n.VectorMatching.Include)
			}
		}
		if mode.DelayedNames && slices.ContainsFunc(names, reserved[string]) {
			ok = false
		}
		return nil
	})
	return ok
}
