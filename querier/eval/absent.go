package eval

import (
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/series"
)

// absence is the operator of absent_over_time. Its operand is group(present_over_time(...)), which other nodes can compute in parts.
// The query has no such expression, so Prometheus' engine cannot use its result: see Expr.SharesOperands.
type absence struct{ labels series.Labels }

func (p planner) planAbsence(n *parser.Call) *Expr {
	matrix, ok := n.Args[0].(*parser.MatrixSelector)
	if !ok || p.mode.delaysNames() {
		return nil
	}
	present := &parser.Call{Func: parser.Functions["present_over_time"], Args: n.Args, PosRange: n.PosRange}
	operand := p.plan(&parser.AggregateExpr{Op: parser.GROUP, Expr: present, PosRange: n.PosRange})
	if operand == nil {
		return nil
	}
	selector := matrix.VectorSelector.(*parser.VectorSelector)
	return newExpr(absence{absentLabels(selector.LabelMatchers)}, p.mode, operand).named(n.Func.Name)
}

// absentLabels returns the labels whose values the matchers fix, as Prometheus finds them: a matcher takes back an earlier one for
// the same label, unless it is the first that asks for equality.
func absentLabels(ms []*labels.Matcher) series.Labels {
	fixed, wasFixed := labels.NewBuilder(labels.EmptyLabels()), map[string]bool{}
	for _, m := range ms {
		switch {
		case reserved(m.Name):
		case m.Type == labels.MatchEqual && !wasFixed[m.Name]:
			fixed.Set(m.Name, m.Value)
			wasFixed[m.Name] = true
		default:
			fixed.Del(m.Name)
		}
	}
	return series.FromLabels(nil, fixed.Labels())
}

func (a absence) open(r *run) (func() cursor, error) {
	present := r.operands[0].Series
	compute := func(_ *input, out []float64) error {
		for step := range out {
			out[step] = 1
			if len(present) > 0 && present[0].Has(step) {
				out[step] = partial.Absent
			}
		}
		return nil
	}
	return sharedCursor(r, compute), r.add(input{labels: a.labels, span: partial.Span{To: r.params.Grid.Steps}})
}
