package eval

import (
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/partial"
)

// operator produces the series of a node in two phases: first the labels of all series, and then the values of one
// series after the other, on several cores. It never modifies the results of its operands, which a fallback reuses.
type operator interface {
	// open lists the series with run.add, from run.set or run.operands. It returns a function that creates a cursor
	// for each worker, and may set run.annotate.
	open(r *run) (newCursor func() cursor, err error)
}

// cursor computes values for one worker.
type cursor interface {
	// values writes the floats of a series to out, one for each step of its span, and sets input.points. The list of
	// histograms stays valid until the next call. The caller may change the list, but not its elements, and sets Values.From.
	values(s *input, out []float64) (partial.Values, error)
	// close releases the cursor's memory, and adds its statistics and annotations to the worker's result.
	close(to *piece)
}

// computingCursor is the cursor of operators that compute each series from the results of their operands.
type computingCursor struct {
	run        *run
	floats     func(s *input, out []float64) error
	histograms func(s *input, out *histogramColumn) error // is called for series that are mixed, and must reset the column
	column     histogramColumn
}

// sharedCursor returns the result of operator.open for a function that workers can share, if no series has histograms.
func sharedCursor(r *run, floats func(s *input, out []float64) error) func() cursor {
	return mixedCursor(r, floats, nil)
}

// mixedCursor is sharedCursor for series that may have histograms too.
func mixedCursor(r *run, floats func(s *input, out []float64) error, histograms func(s *input, out *histogramColumn) error) func() cursor {
	return func() cursor {
		return &computingCursor{run: r, floats: floats, histograms: histograms, column: histogramColumn{take: r.params.Take}}
	}
}

func (c *computingCursor) values(s *input, out []float64) (partial.Values, error) {
	if err := c.floats(s, out); err != nil {
		return partial.Values{}, err
	}
	values := partial.Values{Floats: out}
	if s.mixed {
		if err := c.histograms(s, &c.column); err != nil {
			return partial.Values{}, err
		}
		values.Histograms = c.column.steps
	}

	points := countValues(values)
	s.setPoints(points)
	return values, c.run.checkSamples(tally{points: points})
}

func (*computingCursor) close(*piece) {}

// present returns how many steps have a value.
func present(values []float64) int32 {
	n := int32(firstStale(values)) // Most series have all their values.
	for _, v := range values[n:] {
		if !partial.IsAbsent(v) {
			n++
		}
	}
	return n
}

// passThrough is the operator that produces the series of an operand unchanged, for the stages that follow.
type passThrough struct{ operand int }

func (p passThrough) open(r *run) (func() cursor, error) {
	operand := r.operands[p.operand]
	r.params.MaxSamples += int(operand.Count()) // These are the same values, which count once.

	floats := func(s *input, out []float64) error {
		copy(out, operand.Series[s.from].Floats)
		return nil
	}
	histograms := func(s *input, out *histogramColumn) error { return out.share(operand.Series[s.from].Histograms) }
	return mixedCursor(r, floats, histograms), r.addAll(operand)
}

// vector is the operator of the function vector: one series without labels, as in "errors or vector(0)".
type vector struct{ number number }

func (p planner) planVector(e parser.Expr) *Expr {
	call, ok := e.(*parser.Call)
	if !ok || call.Func.Name != "vector" || p.mode.delaysNames() {
		return nil
	}
	n, ok := matchNumber(call.Args[0])
	if !ok {
		return p.plan(call.Args[0])
	}
	return newExpr(vector{n}, p.mode).named("vector")
}

// planDate plans a function such as hour without an argument, which stands for vector(time()).
func (p planner) planDate(n *parser.Call) *Expr {
	f := valueFunctions[n.Func.Name]
	if f == nil || p.mode.delaysNames() {
		return nil
	}
	return newExpr(vector{number{at: f}}, p.mode).named(n.Func.Name)
}

func (v vector) open(r *run) (func() cursor, error) {
	compute := func(_ *input, out []float64) error {
		for i := range out {
			out[i] = v.number.atStep(r.params.Grid, i)
		}
		return nil
	}
	return sharedCursor(r, compute), r.add(input{span: partial.Span{To: r.params.Grid.Steps}})
}
