package rules

import (
	"github.com/prometheus/prometheus/promql/parser"
)

// NeedsAllSeries reports whether the rule's expression may return an element only because series or their latest samples are
// missing, as `absent(up)` and `sum(up) < 3` do. `up == 0` and `sum(errors) > 10` do not.
func (r *Rule) NeedsAllSeries() bool { return r.needsAll }

// bias says how missing data may change the result of an expression, apart from removing elements.
type bias uint8

const (
	falls   bias = 1 << iota // values may be too small
	rises                    // values may be too large
	pooled                   // values are aggregated from several series
	invents                  // there may be elements that complete data would not yield

	skewed = falls | rises
)

// flipped returns the bias of the negated expression.
func (b bias) flipped() bias { return b&^skewed | b&falls<<1 | b&rises>>1 }

// scrambled returns the bias after an operation that may reverse the direction.
func (b bias) scrambled() bias {
	if b&skewed != 0 {
		return b | skewed
	}
	return b
}

func needsAllSeries(expr parser.Expr) bool {
	return len(parser.ExtractSelectors(expr)) > 0 && biasOf(expr)&invents != 0
}

// biasOf returns the bias of an expression. It assumes that samples are not negative.
func biasOf(n parser.Node) (b bias) {
	if n, ok := n.(*parser.BinaryExpr); ok {
		return binaryBias(n)
	}
	for child := range parser.ChildrenIter(n) {
		b |= biasOf(child)
	}
	switch n := n.(type) {
	case *parser.UnaryExpr:
		if n.Op == parser.SUB {
			return b.flipped()
		}
	case *parser.Call:
		return callBias(n.Func.Name, b)
	case *parser.AggregateExpr:
		switch n.Op {
		case parser.GROUP:
			return b & invents
		case parser.COUNT:
			return b&invents | pooled | falls
		case parser.SUM, parser.MAX:
			return b | pooled | falls
		case parser.MIN:
			return b | pooled | rises
		case parser.AVG, parser.STDDEV, parser.STDVAR, parser.QUANTILE:
			return b | pooled | skewed
		}
		return b | invents // The others choose elements, or make labels of values.
	}
	return b
}

// callBias returns the bias of a function, given that of its arguments.
func callBias(name string, b bias) bias {
	switch name {
	case "absent", "absent_over_time":
		return b | invents
	case "rate", "increase", "count_over_time", "sum_over_time", "changes", "resets", "timestamp", "ts_of_last_over_time":
		return b | falls
	case "delta":
		return b | skewed
	case "time": // It runs ahead of the timestamps that it is compared with.
		return rises
	case "abs":
		return b.scrambled()
	case "histogram_quantile", "histogram_fraction", "histogram_avg", "histogram_stddev", "histogram_stdvar":
		return ratioBias(b)
	}
	return b
}

// ratioBias returns the bias of a ratio of two values. Missing samples shorten both ranges alike, but missing series may be in
// only one of two sums.
func ratioBias(both bias) bias {
	if both&(pooled|rises) == 0 {
		return both &^ falls
	}
	return both.scrambled()
}

func binaryBias(n *parser.BinaryExpr) bias {
	left, right := biasOf(n.LHS), biasOf(n.RHS)
	switch n.Op {
	case parser.LUNLESS:
		return invents
	case parser.LAND:
		return left | right&invents
	case parser.LOR:
		switch {
		case n.VectorMatching.On || len(n.VectorMatching.MatchingLabels) > 0:
			return invents
		case n.RHS.String() == "vector(0)":
			return left | falls
		}
		return left | right | skewed
	case parser.ADD:
		return left | right
	case parser.SUB:
		return left | right.flipped()
	case parser.MUL, parser.DIV:
		switch {
		case isNegative(n.LHS) || isNegative(n.RHS):
			return (left | right).scrambled()
		case n.Op == parser.MUL:
			return left | right
		case left&right&falls != 0:
			return ratioBias(left | right)
		}
		return left | right.flipped()
	}
	if !n.Op.IsComparisonOperator() || n.ReturnBool {
		return (left | right).scrambled()
	}
	harmful := skewed // of the difference between the two sides
	switch n.Op {
	case parser.GTR, parser.GTE:
		harmful = rises
	case parser.LSS, parser.LTE:
		harmful = falls
	}
	switch {
	case (left|right.flipped())&(harmful|invents) != 0:
		return invents
	case n.LHS.Type() == parser.ValueTypeScalar:
		return right
	}
	return left
}

func isNegative(expr parser.Expr) bool {
	n, ok := expr.(*parser.NumberLiteral)
	return ok && n.Val < 0
}
