package deltas

import (
	"fmt"
	"sort"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"
)

// Knows reports whether a function of a range selector has a definition for deltas.
func Knows(function string) bool {
	return function == "increase" || function == "rate" || function == "irate"
}

// PerSecond reports whether a function needs each point divided by its interval.
func PerSecond(function string) bool { return function == "irate" }

const infoText = "the query reads deltas: each sample is what happened since the previous one, or in a whole window of a downsampled " +
	"histogram, and not a total. Only rate, increase and irate, applied directly to a selector, take that into account"

// Info returns the annotation for any other use of deltas.
func Info() error { return fmt.Errorf("%w: %s", annotations.PromQLInfo, infoText) }

// HasInfo reports whether one of the annotations is Info, which crosses nodes and regions as text.
func HasInfo(all annotations.Annotations) bool {
	for text := range all {
		if strings.Contains(text, infoText) {
			return true
		}
	}
	return false
}

// Call returns the definition of a function that Knows accepts.
func Call(function string) promql.FunctionCall {
	of := promql.FunctionCalls["sum_over_time"]
	if PerSecond(function) {
		of = promql.FunctionCalls["last_over_time"]
	}
	return func(_ []promql.Vector, m promql.Matrix, args parser.Expressions, h *promql.EvalNodeHelper) (promql.Vector, annotations.Annotations) {
		matrix := args[0].(*parser.MatrixSelector)
		if selector := matrix.VectorSelector.(*parser.VectorSelector); selector.Anchored || selector.Smoothed { // They read more than their range.
			end := h.Ts - selector.Offset.Milliseconds()
			s := m[0]
			s.Floats = within(s.Floats, end-matrix.Range.Milliseconds(), end, func(p promql.FPoint) int64 { return p.T })
			s.Histograms = within(s.Histograms, end-matrix.Range.Milliseconds(), end, func(p promql.HPoint) int64 { return p.T })
			if m = (promql.Matrix{s}); len(s.Floats)+len(s.Histograms) == 0 {
				return h.Out, nil
			}
		}
		out, notes := of(nil, m, args, h)
		if function == "rate" && len(out) > 0 {
			if s := &out[len(out)-1]; s.H != nil {
				s.H.Div(matrix.Range.Seconds())
			} else {
				s.F /= matrix.Range.Seconds()
			}
		}
		return out, notes
	}
}

// within returns the points after begin, up to end.
func within[P any](points []P, begin, end int64, at func(P) int64) []P {
	after := func(t int64) int { return sort.Search(len(points), func(i int) bool { return at(points[i]) > t }) }
	return points[after(begin):after(end)]
}

func init() {
	for _, name := range []string{"increase", "rate", "irate"} {
		usual, own := promql.FunctionCalls[name], Call(name)
		promql.FunctionCalls[name] = func(v []promql.Vector, m promql.Matrix, args parser.Expressions, h *promql.EvalNodeHelper) (promql.Vector, annotations.Annotations) {
			if len(m) > 0 && strings.HasSuffix(m[0].Metric.Get(model.MetricUnitLabel), hidden) && selects(args[0]) {
				return own(v, m, args, h)
			}
			return usual(v, m, args, h)
		}
	}
}

// selects reports whether a range is a selector of the query. The one that the engine makes of a subquery has no matchers.
func selects(arg parser.Expr) bool {
	matrix, ok := arg.(*parser.MatrixSelector)
	return ok && len(matrix.VectorSelector.(*parser.VectorSelector).LabelMatchers) > 0
}
