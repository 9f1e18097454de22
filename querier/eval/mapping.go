package eval

import (
	"math"
	"slices"
	"time"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/partial"
)

// mapping changes each value independently: a function of one value, or an operation with a number.
type mapping struct {
	do        func(v, number float64) float64 // Absent leaves the value out.
	number    number
	keepsName bool
	name      string // of the function or the operator
}

// apply changes the values in place. numbers has a number for each step, or is nil if it is constant.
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

func (p planner) planMapping(m *mapping, arg *parser.Expr) *Expr {
	x := p.extensible(arg)
	if x == nil {
		return nil
	}
	x.mappings = append(x.mappings, m)
	x.dropsName = x.dropsName || !m.keepsName
	return x.named(m.name)
}

// matchMapping returns the mapping and its argument, or nil if the expression is none.
func matchMapping(e parser.Expr) (*mapping, *parser.Expr) {
	switch n := e.(type) {
	case *parser.UnaryExpr:
		if n.Op == parser.SUB {
			return &mapping{name: "-", do: func(v, _ float64) float64 { return -v }}, &n.Expr
		}
	case *parser.BinaryExpr:
		return matchOperation(n)
	case *parser.Call:
		return matchCall(n)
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
	number, right := matchNumber(n.RHS)
	side := &n.LHS
	if !right {
		var left bool
		if number, left = matchNumber(n.LHS); !left {
			return nil, nil
		}
		side = &n.RHS
	}
	m := &mapping{name: n.Op.String(), number: number}
	if f := arithmetic[n.Op]; f != nil {
		if m.do = f; !right {
			m.do = func(v, number float64) float64 { return f(number, v) }
		}
		return m, side
	}
	holds := comparisons[n.Op]
	if holds == nil {
		return nil, nil
	}
	if compare := holds; !right {
		holds = func(v, number float64) bool { return compare(number, v) }
	}
	m.do, m.keepsName = comparison(holds, n.ReturnBool), !n.ReturnBool
	return m, side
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
		return &mapping{name: n.Func.Name, do: func(v, _ float64) float64 { return f(v) }}, &n.Args[0]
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
		return &mapping{name: n.Func.Name, do: func(v, _ float64) float64 { return math.Floor(float64(v*inverse)+0.5) / inverse }}, &n.Args[0]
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
	return &mapping{name: n.Func.Name, do: func(v, _ float64) float64 { return math.Max(low, math.Min(high, v)) }}, &n.Args[0]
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
func (w *worker) applyMappings(values partial.Values) bool {
	x := w.expr
	for i := range x.mappings {
		x.mappings[i].apply(values, w.numbers[i])
	}
	return len(x.mappings) == 0 || slices.ContainsFunc(values.Floats, func(v float64) bool { return !partial.IsAbsent(v) })
}
