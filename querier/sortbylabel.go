package querier

import (
	"slices"

	"github.com/facette/natsort"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"
)

// labelSorts replace promql's functions, with the same results. Natural order is so slow that one call may take minutes, so they check
// the context at each comparison.
var labelSorts = map[string]promql.FunctionCall{
	"sort_by_label":      sortByLabel(+1),
	"sort_by_label_desc": sortByLabel(-1),
}

func sortByLabel(direction int) promql.FunctionCall {
	return func(v []promql.Vector, _ promql.Matrix, args parser.Expressions, _ *promql.EvalNodeHelper) (promql.Vector, annotations.Annotations) {
		var names []string
		for _, arg := range args[1:] {
			names = append(names, arg.(*parser.StringLiteral).Val) // The parser has checked the type, and promql removed parentheses.
		}
		slices.SortFunc(v[0], func(a, b promql.Sample) int {
			failIfInterrupted(args)
			return direction * compareNaturally(a.Metric, b.Metric, names)
		})
		return v[0], nil
	}
}

// compareNaturally compares the first of the named labels that differs in natural order, or else all labels.
func compareNaturally(a, b labels.Labels, names []string) int {
	at := slices.IndexFunc(names, func(name string) bool { return a.Get(name) != b.Get(name) })
	switch {
	case at < 0:
		return labels.Compare(a, b)
	case natsort.Compare(a.Get(names[at]), b.Get(names[at])):
		return -1
	}
	return 1
}
