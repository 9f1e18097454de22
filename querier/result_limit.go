package querier

import (
	"context"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
)

// seriesOf returns how many series a value has; scalars and strings have none.
func seriesOf(v parser.Value) int {
	switch v := v.(type) {
	case promql.Matrix:
		return len(v)
	case promql.Vector:
		return len(v)
	case Table:
		return v.Len()
	}
	return 0
}

// ordered reports whether the expression of a query defines the order of its series.
func ordered(s parser.Statement) bool {
	stmt, ok := s.(*parser.EvalStmt)
	if !ok {
		return false
	}
	for expr := stmt.Expr; ; {
		switch e := expr.(type) {
		case *parser.ParenExpr:
			expr = e.Expr
		case *parser.StepInvariantExpr:
			expr = e.Expr
		case *parser.Call:
			return strings.HasPrefix(e.Func.Name, "sort")
		case *parser.AggregateExpr:
			return e.Op == parser.TOPK || e.Op == parser.BOTTOMK
		default:
			return false
		}
	}
}

// limited returns a copy of the first series of a value. The series of an unordered vector are first sorted by labels,
// like those of a matrix. The copy shares no memory with the other series.
func limited(v parser.Value, limit int, ordered bool) parser.Value {
	switch v := v.(type) {
	case promql.Matrix:
		out := slices.Clone(v[:limit])
		for i := range out {
			out[i].Floats, out[i].Histograms = slices.Clone(out[i].Floats), slices.Clone(out[i].Histograms)
		}
		return out
	case promql.Vector:
		if !ordered {
			slices.SortFunc(v, func(a, b promql.Sample) int { return labels.Compare(a.Metric, b.Metric) })
		}
		return slices.Clone(v[:limit])
	}
	return v
}

// limit sets Result.Total and keeps the first n series; 0 keeps all. It releases the memory of the others.
func (e *Engine) limit(ctx context.Context, r *Result, n int) (*Result, error) {
	if r.Total = seriesOf(r.Value); n <= 0 || r.Total <= n {
		return r, nil
	}
	defer r.Close()
	kept, account := limited(r.Value, n, r.ordered), e.account(ctx)
	if err := account.Take(resultBytes(kept), "its result"); err != nil {
		return nil, err
	}
	out := *r
	out.Value, out.close = kept, account.Close
	return &out, nil
}
