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
	// values writes the floats of a series to out, one for each step of its span, and sets input.points. Histograms
	// stay valid until the next call. The caller sets Values.From.
	values(s *input, out []float64) (partial.Values, error)
	// close releases the cursor's memory, and adds its statistics and annotations to the worker's result.
	close(to *piece)
}

// floatCursor is the cursor of operators that only compute floats from floats.
type floatCursor struct {
	run     *run
	compute func(s *input, out []float64) error
}

// sharedCursor returns the result of operator.open for a function that workers can share.
func sharedCursor(r *run, compute func(s *input, out []float64) error) func() cursor {
	return func() cursor { return floatCursor{run: r, compute: compute} }
}

func (c floatCursor) values(s *input, out []float64) (partial.Values, error) {
	if err := c.compute(s, out); err != nil {
		return partial.Values{}, err
	}
	s.points = present(out)
	return partial.Values{Floats: out}, c.run.checkSamples(tally{points: int64(s.points)})
}

func (floatCursor) close(*piece) {}

// present returns how many steps have a value.
func present(values []float64) int32 {
	n := int32(0)
	for _, v := range values {
		if !partial.IsAbsent(v) {
			n++
		}
	}
	return n
}

// passThrough is the operator that produces the series of its operand unchanged, for the stages that follow.
type passThrough struct{}

func (passThrough) open(r *run) (func() cursor, error) {
	operand := r.operands[0]
	r.params.MaxSamples += int(operand.Count()) // These are the same values, which count once.

	compute := func(s *input, out []float64) error {
		copy(out, operand.Series[s.from].Floats)
		return nil
	}
	return sharedCursor(r, compute), r.addAll(operand)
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
		return nil
	}
	return newExpr(vector{n}, p.mode).named("vector")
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
