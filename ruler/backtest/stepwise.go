package backtest

import "github.com/prometheus/prometheus/promql/parser"

// rangeFunctions depend on the start, end or step of their query. So does info, which selects its series for the whole range.
var rangeFunctions = map[string]bool{"start": true, "end": true, "range": true, "step": true, "info": true}

// NeedsInstantQueries reports whether the steps of a range query may differ from instant queries at the same times.
func NeedsInstantQueries(expr parser.Expr) (differs bool) {
	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		differs = differs || dependsOnRange(node)
		return nil
	})
	return differs
}

func dependsOnRange(node parser.Node) bool {
	switch n := node.(type) {
	case *parser.VectorSelector:
		return n.StartOrEnd != 0 || n.OriginalOffsetExpr != nil
	case *parser.MatrixSelector:
		return n.RangeExpr != nil
	case *parser.SubqueryExpr:
		return n.StartOrEnd != 0 || n.OriginalOffsetExpr != nil || n.RangeExpr != nil || n.StepExpr != nil
	case *parser.Call:
		return rangeFunctions[n.Func.Name]
	case *parser.AggregateExpr:
		switch n.Param.(type) {
		case nil, *parser.NumberLiteral, *parser.StringLiteral:
			return n.Op == parser.LIMITK // Its choice depends on the order of the series.
		}
		return true // The engine evaluates a parameter only once if the argument is the same at each step.
	}
	return false
}
