package narrow

import (
	"math"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

type labelSet map[string]bool

// only returns the labels of the set that are in a list.
func (s labelSet) only(names []string) labelSet {
	both := labelSet{}
	for _, name := range names {
		if s[name] {
			both[name] = true
		}
	}
	return both
}

// side is what is known about one side of a join.
type side struct {
	// selector is where its series come from, or nil if that is unknown.
	selector *parser.VectorSelector
	// labels have the same values in its results as in those series.
	labels labelSet
	// dropsName says that a function or an operator drops the names of those series before they are aggregated.
	dropsName bool
}

// rangeFunctions have one argument, and keep all labels that are not reserved.
var rangeFunctions = map[string]bool{
	"rate": true, "irate": true, "increase": true, "delta": true, "idelta": true, "deriv": true, "changes": true, "resets": true,
	"avg_over_time": true, "sum_over_time": true, "min_over_time": true, "max_over_time": true, "count_over_time": true,
	"first_over_time": true, "last_over_time": true, "present_over_time": true, "stddev_over_time": true, "stdvar_over_time": true,
}

// follow follows some labels from the result of an expression down to its selector.
func follow(e parser.Expr, followed labelSet) side {
	s := side{labels: followed}
	for len(s.labels) > 0 {
		inner, dropsName := perSeriesOperand(e)
		if inner != nil {
			e, s.dropsName = inner, s.dropsName || dropsName
			continue
		}

		switch n := e.(type) {
		case *parser.AggregateExpr:
			if !hasPlainGroups(n) {
				return side{}
			}
			e, s.labels = n.Expr, s.labels.only(n.Grouping)
		case *parser.Call:
			if !rangeFunctions[n.Func.Name] {
				return side{}
			}
			e, s.dropsName = n.Args[0], true
		case *parser.MatrixSelector:
			// Some functions reject these modifiers only for certain series.
			if selector, ok := n.VectorSelector.(*parser.VectorSelector); !ok || selector.Anchored || selector.Smoothed {
				return side{}
			}
			e = n.VectorSelector
		case *parser.VectorSelector:
			if !n.Smoothed && slices.ContainsFunc(n.LabelMatchers, isLiteralName) {
				s.selector = n
			}
			return s
		default:
			return side{}
		}
	}
	return side{}
}

func isLiteralName(m *labels.Matcher) bool {
	return m.Name == model.MetricNameLabel && m.Type == labels.MatchEqual && m.Value != ""
}

// perSeriesOperand returns the operand of an expression that changes or filters the values of each series by itself, or nil.
func perSeriesOperand(e parser.Expr) (operand parser.Expr, dropsName bool) {
	switch n := e.(type) {
	case *parser.ParenExpr:
		return n.Expr, false
	case *parser.StepInvariantExpr:
		return n.Expr, false
	case *parser.UnaryExpr:
		return n.Expr, n.Op == parser.SUB
	case *parser.BinaryExpr:
		dropsName = !n.Op.IsComparisonOperator() || n.ReturnBool
		if _, ok := literal(n.RHS); ok {
			return n.LHS, dropsName
		}
		if _, ok := literal(n.LHS); ok {
			return n.RHS, dropsName
		}
	}
	return nil, false
}

// literal returns the value of a literal number.
func literal(e parser.Expr) (float64, bool) {
	switch n := e.(type) {
	case *parser.ParenExpr:
		return literal(n.Expr)
	case *parser.StepInvariantExpr:
		return literal(n.Expr)
	case *parser.NumberLiteral:
		return n.Val, true
	}
	return 0, false
}

// hasPlainGroups reports whether an aggregation evaluates each group of a "by" list by itself, and cannot fail.
func hasPlainGroups(n *parser.AggregateExpr) bool {
	if n.Without {
		return false
	}
	switch n.Op {
	case parser.SUM, parser.AVG, parser.MIN, parser.MAX, parser.COUNT, parser.GROUP, parser.STDDEV, parser.STDVAR:
		return true
	case parser.QUANTILE:
		_, ok := literal(n.Param)
		return ok
	case parser.TOPK, parser.BOTTOMK:
		k, ok := literal(n.Param)
		return ok && k >= 1 && k <= math.MaxInt32
	}
	return false
}

// isUnique reports whether an expression provably has at most one series for each combination of some labels, at each step.
func isUnique(e parser.Expr, keys []string) bool {
	for inner, _ := perSeriesOperand(e); inner != nil; inner, _ = perSeriesOperand(e) {
		e = inner
	}
	n, ok := e.(*parser.AggregateExpr)
	if !ok || !hasPlainGroups(n) {
		return false
	}
	if k, _ := literal(n.Param); (n.Op == parser.TOPK || n.Op == parser.BOTTOMK) && k != 1 {
		return false
	}

	isKey := labelSet{}
	for _, name := range keys {
		isKey[name] = !isReserved(name) // An operator may drop these after the aggregation.
	}
	return !slices.ContainsFunc(n.Grouping, func(name string) bool { return !isKey[name] })
}
