package eval

import (
	"math"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/partial"
)

// mapping changes each value independently: a function of one value, or an operation with a number.
type mapping struct {
	do        func(v, number float64) float64 // Absent leaves the value out.
	number    number
	operand   *int // If it is set, that operand of the node has the numbers instead.
	keepsName bool
	name      string // of the function or the operator

	// At most one of these is set. Otherwise histograms are left to Prometheus' engine, which adds an info.
	scale       scaling
	ofHistogram func(h *histogram.FloatHistogram) float64 // Absent leaves it out.
}

// numbers returns the number for each step, or nil if it is constant.
func (m *mapping) numbers(r *run) []float64 {
	if m.operand != nil {
		return r.operands[*m.operand].Series[0].Floats
	}
	return m.number.column(r.params.Grid)
}

// apply changes the floats in place. numbers has a number for each step, or is nil if it is constant.
func (m *mapping) apply(values partial.Values, numbers []float64) {
	vs, do, n := values.Floats, m.do, m.number.value
	for i, v := range vs {
		if partial.IsAbsent(v) {
			continue
		}
		if numbers != nil {
			n = numbers[values.From+i]
		}
		vs[i] = do(v, n)
	}
}

// applyToHistograms replaces the histograms with floats, or with scaled copies in a column.
func (m *mapping) applyToHistograms(values *partial.Values, numbers []float64, scaled *histogramColumn, pace *partial.Pace) error {
	histograms := values.Histograms
	if m.ofHistogram != nil {
		for i, h := range histograms {
			if h == nil {
				continue
			}
			if pace.GivesUpBefore(h) {
				return pace.Stopped
			}
			values.Floats[i] = m.ofHistogram(h)
		}
		values.Histograms = nil
		return nil
	}

	largest := largestSize(histograms)
	switch {
	case largest == 0:
		values.Histograms = nil
		return nil
	case m.scale == nil:
		return ErrFallback
	}

	// The column may have the input, from the mapping before. So the results go to the cursor's list.
	if err := scaled.reset(len(histograms), largest); err != nil {
		return err
	}
	n := m.number.value
	for i, h := range histograms {
		if h == nil {
			continue
		}
		if numbers != nil {
			n = numbers[values.From+i]
		}
		histograms[i] = scaled.scale(i, h, m.scale, n)
	}
	return nil
}

func (p planner) planMapping(m *mapping, arg *parser.Expr) *Expr {
	x := p.extensible(arg)
	if x == nil {
		return nil
	}
	return x.mapped(m)
}

// mapped adds a mapping, and returns x.
func (x *Expr) mapped(m *mapping) *Expr {
	x.mappings = append(x.mappings, m)
	x.dropsName = x.dropsName || !m.keepsName
	return x.named(m.name)
}

// yieldsFloats reports whether no histogram is left after the mappings.
func (x *Expr) yieldsFloats() bool {
	return slices.ContainsFunc(x.mappings, func(m *mapping) bool { return m.ofHistogram != nil })
}

// matchMapping returns the mapping and its argument, or nil if the expression is none.
func matchMapping(e parser.Expr) (*mapping, *parser.Expr) {
	switch n := e.(type) {
	case *parser.UnaryExpr:
		if n.Op == parser.SUB {
			return &mapping{name: "-", do: func(v, _ float64) float64 { return -v }, scale: negate}, &n.Expr
		}
	case *parser.BinaryExpr:
		return matchOperation(n)
	case *parser.Call:
		if m, arg := matchCall(n); m != nil {
			m.name = n.Func.Name
			return m, arg
		}
	}
	return nil, nil
}

var arithmetic = map[parser.ItemType]func(a, b float64) float64{
	parser.ADD:   func(a, b float64) float64 { return a + b },
	parser.SUB:   func(a, b float64) float64 { return a - b },
	parser.MUL:   func(a, b float64) float64 { return a * b },
	parser.DIV:   func(a, b float64) float64 { return a / b },
	parser.MOD:   math.Mod,
	parser.POW:   math.Pow,
	parser.ATAN2: math.Atan2,
}

var comparisons = map[parser.ItemType]func(a, b float64) bool{
	parser.EQLC: func(a, b float64) bool { return a == b },
	parser.NEQ:  func(a, b float64) bool { return a != b },
	parser.GTR:  func(a, b float64) bool { return a > b },
	parser.LSS:  func(a, b float64) bool { return a < b },
	parser.GTE:  func(a, b float64) bool { return a >= b },
	parser.LTE:  func(a, b float64) bool { return a <= b },
}

// matchOperation matches an arithmetic operation or a comparison with a number on one side.
func matchOperation(n *parser.BinaryExpr) (*mapping, *parser.Expr) {
	side, numberIsLeft := &n.LHS, false
	number, ok := matchNumber(n.RHS)
	if !ok {
		side, numberIsLeft = &n.RHS, true
		number, ok = matchNumber(n.LHS)
	}
	if !ok {
		return nil, nil
	}

	m := newOperation(n, numberIsLeft)
	if m == nil {
		return nil, nil
	}
	m.number = number
	return m, side
}

// newOperation returns the mapping of an operation without its number, or nil for an operator that only the engine knows.
func newOperation(n *parser.BinaryExpr, numberIsLeft bool) *mapping {
	m := &mapping{name: n.Op.String(), scale: scalingOf(n.Op, numberIsLeft)}
	if f := arithmetic[n.Op]; f != nil {
		m.do = f
		if numberIsLeft {
			m.do = func(v, number float64) float64 { return f(number, v) }
		}
		return m
	}

	holds := comparisons[n.Op]
	if holds == nil {
		return nil
	}
	if numberIsLeft {
		compare := holds
		holds = func(v, number float64) bool { return compare(number, v) }
	}
	m.do, m.keepsName = comparison(holds, n.ReturnBool), !n.ReturnBool
	return m
}

// scalingOf returns what an operation with a number does to a histogram, or nil if it is not defined.
func scalingOf(op parser.ItemType, numberIsLeft bool) scaling {
	switch {
	case op == parser.MUL:
		return multiply
	case op == parser.DIV && !numberIsLeft:
		return divide
	}
	return nil
}

// comparison keeps the left value if the condition holds. With asNumber it returns 1 or 0.
func comparison(holds func(l, r float64) bool, asNumber bool) func(l, r float64) float64 {
	if asNumber {
		return func(l, r float64) float64 { return toNumber(holds(l, r)) }
	}
	return func(l, r float64) float64 {
		if holds(l, r) {
			return l
		}
		return partial.Absent
	}
}

func toNumber(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// valueFunctions are functions of one vector that depend on single values only.
var valueFunctions = map[string]func(float64) float64{
	"abs": math.Abs, "ceil": math.Ceil, "floor": math.Floor, "sgn": sign,
	"exp": math.Exp, "sqrt": math.Sqrt, "ln": math.Log, "log2": math.Log2, "log10": math.Log10,
	"sin": math.Sin, "cos": math.Cos, "tan": math.Tan, "asin": math.Asin, "acos": math.Acos, "atan": math.Atan,
	"sinh": math.Sinh, "cosh": math.Cosh, "tanh": math.Tanh, "asinh": math.Asinh, "acosh": math.Acosh, "atanh": math.Atanh,
	"rad": func(v float64) float64 { return v * (math.Pi / 180) },
	"deg": func(v float64) float64 { return v * (180 / math.Pi) },

	"minute": date(time.Time.Minute), "hour": date(time.Time.Hour),
	"day_of_week":  date(func(t time.Time) int { return int(t.Weekday()) }),
	"day_of_month": date(time.Time.Day), "day_of_year": date(time.Time.YearDay), "days_in_month": date(daysInMonth),
	"month": date(func(t time.Time) int { return int(t.Month()) }), "year": date(time.Time.Year),
}

// histogramFunctions are functions of one vector that depend on single native histograms only, and ignore floats.
var histogramFunctions = map[string]func(*histogram.FloatHistogram) float64{
	"histogram_count":  func(h *histogram.FloatHistogram) float64 { return h.Count },
	"histogram_sum":    func(h *histogram.FloatHistogram) float64 { return h.Sum },
	"histogram_avg":    func(h *histogram.FloatHistogram) float64 { return h.Sum / h.Count },
	"histogram_stddev": engineFunction("histogram_stddev"),
	"histogram_stdvar": engineFunction("histogram_stdvar"),
}

// engineFunction returns a function of Prometheus' engine for a single histogram.
func engineFunction(name string) func(*histogram.FloatHistogram) float64 {
	return func(h *histogram.FloatHistogram) float64 {
		result, _ := promql.FunctionCalls[name]([]promql.Vector{{{H: h}}}, nil, nil, &promql.EvalNodeHelper{}) // It has no annotations.
		return result[0].F
	}
}

// date converts a function of a time in UTC into one of seconds since 1970.
func date(f func(time.Time) int) func(float64) float64 {
	return func(v float64) float64 { return float64(f(time.Unix(int64(v), 0).UTC())) }
}

func daysInMonth(t time.Time) int {
	return time.Date(t.Year(), t.Month()+1, 0, 0, 0, 0, 0, time.UTC).Day()
}

func sign(v float64) float64 {
	switch {
	case v < 0:
		return -1
	case v > 0:
		return 1
	}
	return v
}

// matchCall matches a function of one vector and constants.
func matchCall(n *parser.Call) (*mapping, *parser.Expr) {
	if len(n.Args) == 0 {
		return nil, nil
	}
	if f := valueFunctions[n.Func.Name]; f != nil {
		return ofFloats(func(v, _ float64) float64 { return f(v) }), &n.Args[0]
	}
	if f := histogramFunctions[n.Func.Name]; f != nil {
		return &mapping{do: func(_, _ float64) float64 { return partial.Absent }, ofHistogram: f}, &n.Args[0]
	}

	numbers, ok := constants(n.Args[1:])
	if !ok {
		return nil, nil
	}
	low, high := math.Inf(-1), math.Inf(1)
	switch n.Func.Name {
	case "round":
		inverse := 1.0
		if len(numbers) > 0 {
			inverse = 1 / numbers[0]
		}
		return ofFloats(func(v, _ float64) float64 { return math.Floor(float64(v*inverse)+0.5) / inverse }), &n.Args[0]
	case "clamp":
		low, high = numbers[0], numbers[1]
	case "clamp_min":
		low = numbers[0]
	case "clamp_max":
		high = numbers[0]
	default:
		return nil, nil
	}
	if high < low {
		return nil, nil // The result is empty.
	}
	return ofFloats(func(v, _ float64) float64 { return math.Max(low, math.Min(high, v)) }), &n.Args[0]
}

// ofFloats returns the mapping of a function that ignores histograms.
func ofFloats(do func(v, _ float64) float64) *mapping {
	return &mapping{do: do, ofHistogram: func(*histogram.FloatHistogram) float64 { return partial.Absent }}
}

// constants returns the values of expressions that are constant numbers.
func constants(es []parser.Expr) ([]float64, bool) {
	var out []float64
	for _, e := range es {
		n, ok := matchNumber(e)
		if !ok || n.at != nil {
			return nil, false
		}
		out = append(out, n.value)
	}
	return out, true
}

// applyMappings reports whether any value is left.
func (w *worker) applyMappings(values *partial.Values) (kept bool, err error) {
	for i, m := range w.expr.mappings {
		m.apply(*values, w.numbers[i])
		if values.Histograms == nil {
			continue
		}
		if err := m.applyToHistograms(values, w.numbers[i], &w.scaled, &w.pace); err != nil {
			return false, err
		}
	}
	return values.Histograms != nil || slices.ContainsFunc(values.Floats, func(v float64) bool { return !partial.IsAbsent(v) }), nil
}
