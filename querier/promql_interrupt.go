package querier

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/facette/natsort"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"
)

// promql checks its context before each series of a range function, but not between the steps of one series. With long windows,
// those take minutes. Its option EnableQueryCost adds checks, but at each sample, which is slow, and none for a range with an @
// modifier. So the functions themselves check the context, once for each step.
//
// A function gets nothing of its query but the arguments of the call. promql would evaluate another argument at each step, so the
// context is stored just beyond them, in the spare capacity of their slice.

// contextArgument carries the context of a query. It is never evaluated.
type contextArgument struct {
	parser.Expr
	ctx context.Context
}

func init() {
	for name, f := range parser.Functions {
		evaluate := promql.FunctionCalls[name]
		if evaluate == nil || !takesRange(f) {
			continue
		}
		promql.FunctionCalls[name] = func(v []promql.Vector, m promql.Matrix, args parser.Expressions, h *promql.EvalNodeHelper) (promql.Vector, annotations.Annotations) {
			failIfInterrupted(args)
			return evaluate(v, m, args, h)
		}
	}
	maps.Copy(promql.FunctionCalls, labelSorts)
}

func takesRange(f *parser.Function) bool { return slices.Contains(f.ArgTypes, parser.ValueTypeMatrix) }

// makeInterruptible lets the range functions and labelSorts of an expression fail once the context has ended.
func makeInterruptible(ctx context.Context, expr parser.Expr) {
	parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
		if call, ok := node.(*parser.Call); ok && (takesRange(call.Func) || labelSorts[call.Func.Name] != nil) {
			call.Args = append(slices.Clip(call.Args), &contextArgument{ctx: ctx})[:len(call.Args)]
		}
		return nil
	})
}

// failIfInterrupted panics with promql's error if the query of a call has ended. This is how promql's own functions fail.
func failIfInterrupted(args parser.Expressions) {
	if cap(args) == len(args) {
		return
	}
	carrier, ok := args[:len(args)+1][len(args)].(*contextArgument)
	if !ok {
		return
	}

	const where = "expression evaluation"
	switch err := carrier.ctx.Err(); {
	case errors.Is(err, context.DeadlineExceeded):
		panic(promql.ErrQueryTimeout(where))
	case err != nil:
		panic(promql.ErrQueryCanceled(where))
	}
}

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
