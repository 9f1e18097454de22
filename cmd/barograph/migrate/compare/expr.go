package compare

import (
	"slices"

	"github.com/prometheus/prometheus/promql/parser"
)

// lookback is how far back an instant selector reads by default. VictoriaMetrics' rate also reads that far before its range.
const lookback = 5 * minute

// metricsQLFunctions are the functions that VictoriaMetrics defines in its own way.
var metricsQLFunctions = []string{
	"changes", "delta", "deriv", "histogram_quantile", "idelta", "increase", "irate", "predict_linear", "rate", "resets", "timestamp",
}

// crossSeriesFunctions are the functions whose result for a series depends on other series, or that can change any label.
var crossSeriesFunctions = []string{"absent", "absent_over_time", "info", "label_join", "label_replace", "scalar", "vector"}

// rewrite returns a query with each of its selectors changed. The result of the new query is always a vector or a matrix.
func rewrite(p parser.Parser, query string, change func(selector) selector) (string, error) {
	expr, err := p.ParseExpr(query)
	if err != nil {
		return "", err
	}
	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		if vs, ok := node.(*parser.VectorSelector); ok {
			vs.LabelMatchers = change(vs.LabelMatchers)
		}
		return nil
	})
	if expr.Type() == parser.ValueTypeScalar {
		return "vector(" + expr.String() + ")", nil
	}
	return expr.String(), nil
}

// inputs returns what each selector of an expression reads when it is evaluated at time t.
func inputs(expr parser.Expr, t int64) (all []selection) {
	parser.Inspect(expr, func(node parser.Node, path []parser.Node) error {
		vs, ok := node.(*parser.VectorSelector)
		if !ok {
			return nil
		}

		read := span{t, t}
		shift := func(at *int64, offset int64) {
			if at != nil {
				read = span{*at, *at}
			}
			read = span{read.mint - offset, read.maxt - offset}
		}
		var selectorRange int64
		for _, parent := range path {
			switch parent := parent.(type) {
			case *parser.SubqueryExpr:
				shift(fixedTime(parent.Timestamp, parent.StartOrEnd, t), parent.OriginalOffset.Milliseconds())
				read.mint -= parent.Range.Milliseconds()
			case *parser.MatrixSelector:
				selectorRange = parent.Range.Milliseconds()
			}
		}
		shift(fixedTime(vs.Timestamp, vs.StartOrEnd, t), vs.OriginalOffset.Milliseconds())
		read.mint -= selectorRange + lookback

		all = append(all, selection{selectors: []selector{anySpelling(vs.LabelMatchers)}, span: read})
		return nil
	})
	return all
}

// fixedTime returns the time of an @ modifier in an instant query at t, or nil if there is none.
func fixedTime(timestamp *int64, startOrEnd parser.ItemType, t int64) *int64 {
	if startOrEnd != 0 {
		return &t
	}
	return timestamp
}

// contains reports whether any node of an expression satisfies a condition.
func contains(expr parser.Expr, condition func(parser.Node) bool) (found bool) {
	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		found = found || condition(node)
		return nil
	})
	return found
}

// differsInMetricsQL reports whether VictoriaMetrics evaluates a node in its own way.
func differsInMetricsQL(node parser.Node) bool {
	switch node := node.(type) {
	case *parser.Call:
		return slices.Contains(metricsQLFunctions, node.Func.Name)
	case *parser.SubqueryExpr:
		return true
	}
	return false
}

func choosesAmongTies(node parser.Node) bool {
	aggregation, ok := node.(*parser.AggregateExpr)
	return ok && (aggregation.Op == parser.TOPK || aggregation.Op == parser.BOTTOMK)
}

// separable reports whether an expression never combines series with different values of a label. Its result is then the union
// of its results for any partition of these values.
func separable(expr parser.Expr, label string) bool {
	return !contains(expr, func(node parser.Node) bool {
		switch node := node.(type) {
		case *parser.AggregateExpr:
			return slices.Contains(node.Grouping, label) == node.Without
		case *parser.BinaryExpr:
			matching := node.VectorMatching
			return matching != nil && slices.Contains(matching.MatchingLabels, label) != matching.On
		case *parser.Call:
			return slices.Contains(crossSeriesFunctions, node.Func.Name)
		}
		return false
	})
}
