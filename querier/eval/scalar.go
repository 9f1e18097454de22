package eval

import (
	"math"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/querier/partial"
)

// A scalar that depends on series is planned like a vector: it is one series without labels, which has a value at every step. So
// operations with constants are mappings of it, and vector(scalar(x)) is that series itself.

// scalarOf is the operator of the function scalar.
type scalarOf struct{}

func (p planner) planScalar(n *parser.Call) *Expr {
	if p.mode.delaysNames() {
		return nil
	}
	operand := p.operand(&n.Args[0])
	if operand == nil {
		return nil
	}
	return newExpr(scalarOf{}, p.mode, operand).named(n.Func.Name)
}

func (scalarOf) open(r *run) (func() cursor, error) {
	compute := func(_ *input, out []float64) error {
		for i := range out {
			out[i] = partial.Absent
		}

		// A step has NaN unless exactly one series has a float. Histograms are ignored.
		for _, s := range r.operands[0].Series {
			own := out[s.From:]
			for i, v := range s.Floats {
				switch {
				case partial.IsAbsent(v):
				case partial.IsAbsent(own[i]):
					own[i] = v
				default:
					own[i] = math.NaN()
				}
			}
		}
		for i, v := range out {
			if partial.IsAbsent(v) {
				out[i] = math.NaN()
			}
		}
		return nil
	}
	return sharedCursor(r, compute), r.add(input{span: partial.Span{To: r.params.Grid.Steps}})
}

// planScalarOperation plans an operation with a scalar that depends on series. The series of the other side pass through a mapping
// that takes its numbers from the scalar's operand.
func (p planner) planScalarOperation(n *parser.BinaryExpr) *Expr {
	numberIsLeft := n.RHS.Type() != parser.ValueTypeScalar
	m := newOperation(n, numberIsLeft)
	if m == nil || p.mode.delaysNames() {
		return nil
	}

	const left, right = 0, 1
	seriesSide, numberSide := left, right
	if numberIsLeft {
		seriesSide, numberSide = right, left
	}
	x := p.binary(passThrough{operand: seriesSide}, n)
	if x == nil {
		return nil
	}
	m.operand = &numberSide
	return x.mapped(m)
}
