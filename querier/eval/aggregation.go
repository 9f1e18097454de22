package eval

import (
	"cmp"
	"math"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/partial"
)

// aggregation combines the values of all series.
type aggregation struct {
	op       partial.Op // 0 is none
	without  bool
	grouping []string
	param    number
	label    string // of CountValues, for the value
	at       *parser.AggregateExpr
}

var ops = map[parser.ItemType]partial.Op{
	parser.SUM: partial.Sum, parser.AVG: partial.Avg, parser.MIN: partial.Min,
	parser.MAX: partial.Max, parser.COUNT: partial.Count, parser.GROUP: partial.Group,
	parser.STDDEV: partial.Stddev, parser.STDVAR: partial.Stdvar,
	parser.COUNT_VALUES: partial.CountValues,
	parser.TOPK:         partial.TopK, parser.BOTTOMK: partial.BottomK, parser.QUANTILE: partial.Quantile,
}

func (p planner) planAggregation(n *parser.AggregateExpr) *Expr {
	x := p.extensible(&n.Expr)
	if x == nil || !x.matchAggregation(n) {
		return nil
	}
	return x.named(n.Op.String())
}

// groupFilter returns the filter that leaves the labels of a series' group, or of its result if nothing is aggregated.
func (x *Expr) groupFilter() labelFilter {
	var f labelFilter
	switch {
	case x.without:
		f = dropLabels(x.grouping, reservedNames)
	case x.op != 0:
		f = keepLabels(x.grouping)
	}
	if x.dropsName && !x.without {
		f = f.without(reservedNames...)
	}
	if x.op == partial.CountValues {
		f = f.without(x.label) // The counted value replaces it.
	}
	return f
}

// matchAggregation adds an aggregation to the expression. It returns false if only the engine can compute it.
func (x *Expr) matchAggregation(n *parser.AggregateExpr) bool {
	op := ops[n.Op]
	if op == 0 {
		return false
	}
	x.aggregation = aggregation{op: op, without: n.Without, grouping: n.Grouping, at: n}
	switch param := n.Param.(type) {
	case nil:
	case *parser.StringLiteral:
		x.label = param.Val
		if !model.UTF8Validation.IsValidLabelName(x.label) {
			return false // The engine returns the error.
		}
		if x.without && (reserved(x.label) || slices.Contains(x.grouping, x.label)) {
			x.op = partial.Count // The label would be set first and then dropped, so only the number of series counts.
		}
	default:
		var ok bool
		if x.param, ok = matchNumber(param); !ok {
			return false
		}
	}
	// With delayed name removal, these series would still have the name that they are going to lose.
	return !(x.keepsSeries() && x.mode.DelayedNames && x.dropsName)
}

// keepsSeries reports whether the aggregation returns some of its series.
func (a *aggregation) keepsSeries() bool { return a.op == partial.TopK || a.op == partial.BottomK }

// operation returns the aggregation of the columns, which is Each without one.
func (a *aggregation) operation() partial.Op { return cmp.Or(a.op, partial.Each) }

// aggregate returns the aggregation over the grid. It returns false for parameters that the engine rejects.
func (a *aggregation) aggregate(g Grid) (partial.Aggregate, bool) {
	agg := partial.Aggregate{Op: a.operation(), Steps: g.Steps}
	if !a.op.TakesParam() {
		return agg, true
	}
	agg.Params = make([]float64, g.Steps)
	for i := range agg.Params {
		p := a.param.atStep(g, i)
		if a.keepsSeries() && !(p > math.MinInt64 && p < math.MaxInt64) {
			return agg, false
		}
		agg.Params[i] = p
	}
	return agg, true
}

// annotateParams warns of invalid quantiles.
func (a *aggregation) annotateParams(params []float64, to *annotations.Annotations) {
	if a.op != partial.Quantile {
		return
	}
	least, most, none := math.Inf(1), math.Inf(-1), false
	for _, p := range params {
		least, most, none = math.Min(least, p), math.Max(most, p), none || math.IsNaN(p)
	}
	at := a.at.Param.PositionRange()
	if none {
		to.Add(annotations.NewInvalidQuantileWarning(math.NaN(), at))
	}
	if most > 1 {
		to.Add(annotations.NewInvalidQuantileWarning(most, at))
	}
	if least < 0 {
		to.Add(annotations.NewInvalidQuantileWarning(least, at))
	}
}

// annotateNotes adds the engine's annotations for a group.
func (a *aggregation) annotateNotes(notes partial.Notes, to *annotations.Annotations) {
	if notes == 0 {
		return
	}
	at := a.at.Expr.PositionRange()
	if notes&partial.IgnoredHistograms != 0 {
		if a.keepsSeries() {
			at = a.at.PosRange
		}
		to.Add(annotations.NewHistogramIgnoredInAggregationInfo(a.at.Op.String(), at))
	}
	if notes&partial.MixedTypes != 0 {
		to.Add(annotations.NewMixedFloatsHistogramsAggWarning(at))
	}
	if notes&partial.ResetCollision != 0 {
		to.Add(annotations.NewHistogramCounterResetCollisionWarning(at, annotations.HistogramAgg))
	}
	if notes&partial.MismatchedBounds != 0 {
		to.Add(annotations.NewMismatchedCustomBucketsHistogramsInfo(at, annotations.HistogramAgg))
	}
}
