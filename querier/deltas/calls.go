package deltas

import (
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/storage/series"
)

// Some functions of Prometheus' engine read or create labels by their names, so hiding the mark is not enough for them. Follow
// surrounds their calls with these functions. The parser does not know them, so no query can call them itself.
var (
	// revealFunction restores the mark. With delayed name removal, a series that is due to lose its name loses the mark at once:
	// it has no deltas any more, even if it gets a new name.
	revealFunction = labelFunction("reveal_deltas", func(s *promql.Sample) labels.Labels {
		unit, marked := strings.CutSuffix(s.Metric.Get(model.MetricUnitLabel), hidden)
		if marked && s.DropName {
			return labels.NewBuilder(s.Metric).Set(model.MetricUnitLabel, unit).Labels()
		}
		return revealed(s.Metric)
	})

	// hideFunction hides the mark again.
	hideFunction = labelFunction("hide_deltas", func(s *promql.Sample) labels.Labels {
		if s.Metric.Get(series.TemporalityLabel) != series.Delta {
			return s.Metric
		}
		return hiddenIn(s.Metric)
	})

	// dropFunction removes the label of the mark.
	dropFunction = labelFunction("drop_temporality", func(s *promql.Sample) labels.Labels {
		return labels.NewBuilder(s.Metric).Del(series.TemporalityLabel).Labels()
	})
)

// labelFunction adds a function to the engine's table that changes the labels of each sample of a vector.
func labelFunction(name string, change func(*promql.Sample) labels.Labels) *parser.Function {
	promql.FunctionCalls[name] = func(v []promql.Vector, _ promql.Matrix, _ parser.Expressions, h *promql.EvalNodeHelper) (promql.Vector, annotations.Annotations) {
		for i := range v[0] {
			s := v[0][i]
			s.Metric = change(&v[0][i])
			h.Out = append(h.Out, s)
		}
		return h.Out, nil
	}
	return &parser.Function{Name: name, ArgTypes: []parser.ValueType{parser.ValueTypeVector}, ReturnType: parser.ValueTypeVector}
}

// followCall adapts a call to the hidden mark, if it needs that. It reports whether the call may then hide marks of its own.
func followCall(call *parser.Call, delayedNames bool) (hides bool) {
	switch call.Func.Name {
	case "absent", "absent_over_time":
		// They copy the matchers into their result, except those of the labels that go with the name.
		if matchesMark(call.Args[0]) {
			surround(call, dropFunction)
		}
	case "label_replace", "label_join":
		if relabelsMark(call, delayedNames) {
			call.Args[0] = &parser.Call{Func: revealFunction, Args: parser.Expressions{call.Args[0]}, PosRange: call.Args[0].PositionRange()}
			surround(call, hideFunction)
			return true
		}
	}
	return false
}

// surround turns a call into a call of f with the original one as its argument.
func surround(call *parser.Call, f *parser.Function) {
	inner := *call
	call.Func, call.Args = f, parser.Expressions{&inner}
}

// matchesMark reports whether the expression is a selector with a matcher on the label of the mark.
func matchesMark(expr parser.Expr) bool {
	if matrix, ok := expr.(*parser.MatrixSelector); ok {
		expr = matrix.VectorSelector
	}
	selector, ok := expr.(*parser.VectorSelector)
	return ok && slices.ContainsFunc(selector.LabelMatchers, func(m *labels.Matcher) bool { return m.Name == series.TemporalityLabel })
}

// relabelsMark reports whether a call of label_replace or label_join names the mark or the label in which it is hidden, or sets
// a name that would keep the mark from being removed.
func relabelsMark(call *parser.Call, delayedNames bool) bool {
	const targetArgument = 1
	for i, arg := range call.Args {
		literal, ok := arg.(*parser.StringLiteral)
		if !ok {
			continue
		}
		setsName := i == targetArgument && literal.Val == model.MetricNameLabel
		if literal.Val == series.TemporalityLabel || literal.Val == model.MetricUnitLabel || setsName && delayedNames {
			return true
		}
	}
	return false
}
