package querier

import (
	"context"
	"errors"
	"maps"
	"slices"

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
