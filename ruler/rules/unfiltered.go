package rules

import "github.com/prometheus/prometheus/promql/parser"

// Unfiltered returns the expression of an alerting rule, changed to return all series that it has data for,
// whether they meet its conditions or not. A series that is missing from both results lacks data; one that is only missing
// from the rule's result is fine. Unfiltered is empty if the two cases can't be told apart this way.
func (r *Rule) Unfiltered() string { return r.unfiltered }

// unfiltered makes comparisons `bool` and turns `unless` into `or`. It restores expr before it returns.
func unfiltered(expr parser.Expr) string {
	changed, possible := map[*parser.BinaryExpr]parser.BinaryExpr{}, true
	parser.Inspect(expr, func(n parser.Node, _ []parser.Node) error {
		switch n := n.(type) {
		case *parser.BinaryExpr:
			changed[n] = *n
			if n.Op == parser.LUNLESS {
				n.Op = parser.LOR
			}
			n.ReturnBool = n.Op.IsComparisonOperator()
		case *parser.Call:
			possible = possible && n.Func.Name != "absent" && n.Func.Name != "absent_over_time"
		case *parser.AggregateExpr:
			switch n.Op {
			case parser.TOPK, parser.BOTTOMK, parser.LIMITK, parser.LIMIT_RATIO, parser.COUNT_VALUES:
				possible = false
			}
		}
		return nil
	})
	text := expr.String()
	for n, original := range changed {
		*n = original
	}
	if !possible {
		return ""
	}
	return text
}
