package eval

import (
	"bytes"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"
)

// windowFunction is a function with the window that it sees at each step. A scan applies it to stored samples, and a
// subquery to the values of its operand.
type windowFunction struct {
	function *function
	kernel   kernel
	numbers  []float64    // the arguments besides the range
	call     *parser.Call // nil for the functions of an instant selector
	window   int64        // in milliseconds
	seconds  float64      // the same in seconds
	shift    int64        // the offset modifier, in milliseconds
	at       *int64       // the @ modifier
	smoothed bool         // the modifier of that name: see extended.go
}

// planRangeFunction plans a function of one range or subquery, and of constant numbers.
func (p planner) planRangeFunction(n *parser.Call) *Expr {
	f := rangeFunctions[n.Func.Name]
	if f == nil {
		return nil
	}

	var (
		source  parser.Expr
		window  time.Duration
		scalars []parser.Expr
	)
	for _, arg := range n.Args {
		switch arg := arg.(type) {
		case *parser.SubqueryExpr:
			source, window = arg, arg.Range
		case *parser.MatrixSelector:
			source, window = arg.VectorSelector, arg.Range
		default:
			scalars = append(scalars, arg)
		}
	}
	numbers, constant := constants(scalars)
	if !constant || window <= 0 || window%time.Millisecond != 0 {
		return nil
	}

	w := windowFunction{function: f, kernel: f.kernel, numbers: numbers, call: n, window: window.Milliseconds(), seconds: window.Seconds()}
	if f.with != nil {
		w.kernel = f.with(numbers)
	}
	if w.kernel == nil {
		return nil
	}

	var x *Expr
	switch source := source.(type) {
	case *parser.SubqueryExpr:
		x = p.planSubquery(source, w)
	case *parser.VectorSelector:
		x = p.planScan(source, w)
	}
	if x == nil {
		return nil
	}
	return x.named(n.Func.Name)
}

// offset returns how long before its step a range ends.
func (f *windowFunction) offset(g Grid) int64 {
	if f.at != nil {
		return f.shift + g.Start - *f.at
	}
	return f.shift
}

// windowOffset returns how long before its step a window ends. It differs from offset only for a smoothed range.
func (f *windowFunction) windowOffset(g Grid, lookback int64) int64 {
	_, ahead := f.margins(lookback)
	return f.offset(g) - ahead
}

// reach returns the length of a window.
func (f *windowFunction) reach(lookback int64) int64 {
	if f.function.current {
		return lookback
	}
	behind, ahead := f.margins(lookback)
	return behind + f.window + ahead
}

// times returns the times of the first and the last sample that the function may see.
func (f *windowFunction) times(g Grid, lookback int64) (mint, maxt int64) {
	first := g.Start - f.windowOffset(g, lookback)
	return first - f.reach(lookback) + 1, first + int64(g.Steps-1)*g.Step
}

// annotate adds an info for each metric that was used as a counter but does not look like one.
func (f *windowFunction) annotate(r *run, to *annotations.Annotations) {
	if !f.function.counter {
		return
	}
	var lastName, lastType []byte
	for i := range r.list {
		s := &r.list[i]
		if !s.floats {
			continue
		}
		name := s.labels.Get(model.MetricNameLabel)
		var metricType []byte
		if r.expr.mode.TypeUnit {
			metricType = s.labels.Get(model.MetricTypeLabel)
		}
		if len(name) == 0 || bytes.Equal(name, lastName) && bytes.Equal(metricType, lastType) {
			continue
		}

		lastName, lastType = name, metricType
		if info := r.expr.nonCounterInfo(string(name), model.MetricType(metricType)); info != nil {
			to.Add(info)
		}
		if r.named {
			return
		}
	}
}

// nonCounterInfo returns the info for a metric that may be no counter, or nil. With type and unit labels, its type decides instead of
// its name.
func (x *Expr) nonCounterInfo(name string, metricType model.MetricType) error {
	switch {
	case x.mode.TypeUnit && metricType != model.MetricTypeCounter && metricType != model.MetricTypeHistogram:
		return annotations.NewPossibleNonCounterLabelInfo(name, string(metricType), x.position)
	case !x.mode.TypeUnit && !looksLikeCounter(name):
		return annotations.NewPossibleNonCounterInfo(name, x.position)
	}
	return nil
}

func looksLikeCounter(name string) bool {
	for _, suffix := range []string{"_total", "_sum", "_count", "_bucket"} {
		if strings.HasSuffix(name, suffix) {
			return true
		}
	}
	return false
}

// eval computes the values of the loaded series.
func (w *work) eval(x *windowFunction, out []float64) error {
	w.place()
	f := x.function
	if !f.current {
		w.measureAll()
	}
	if x.isExtended() {
		w.placeInner()
	}
	if err := w.fill(w.pick(f.sees), f.counter); err != nil {
		return err
	}
	x.kernel(w, out)
	return w.Stopped
}
