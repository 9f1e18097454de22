package eval

import (
	"cmp"
	"time"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/partial"
)

// subquery is the operator of a function whose samples are the values of its operand, which has its own steps.
type subquery struct {
	windowFunction
	step int64
}

// newSubquery returns a subquery without its function, or nil if only Prometheus' engine knows its steps.
func newSubquery(n *parser.SubqueryExpr, mode Mode) *subquery {
	step := cmp.Or(n.Step, mode.SubqueryStep).Milliseconds()
	wholeMillis := n.Range%time.Millisecond == 0 && n.Step%time.Millisecond == 0 && n.OriginalOffset%time.Millisecond == 0
	if n.Timestamp != nil || step <= 0 || !wholeMillis {
		return nil
	}
	return &subquery{window: n.Range.Milliseconds(), shift: n.OriginalOffset.Milliseconds(), step: step}
}

func (p planner) planSubquery(n *parser.SubqueryExpr, f windowFunction) *Expr {
	s := newSubquery(n, p.mode)
	if s == nil || p.mode.DelayedNames {
		return nil
	}
	operand := planner{mode: p.mode}.operand(&n.Expr)
	if operand == nil {
		return nil
	}
	f.shift = s.shift
	s.windowFunction = f

	// As in the engine, its annotations have no position.
	x := newExpr(s, p.mode, operand).named("subquery")
	x.dropsName = !f.function.keepsName
	return x
}

// innerParams returns the parameters for the inside of the subquery. With several windows, consume needs the statistics of each step.
func (s *subquery) innerParams(p Params) Params {
	p.PerStep = p.Grid.Steps > 1
	p.Grid = s.innerGrid(p.Grid)
	return p
}

// innerGrid returns the steps at which the inside of the subquery is evaluated: multiples of its step. There may be
// none.
func (s *subquery) innerGrid(g Grid) Grid {
	first, last := g.Start-s.shift-s.window, g.Start+int64(g.Steps-1)*g.Step-s.shift
	start := first / s.step * s.step
	if start <= first {
		start += s.step
	}
	return Grid{Start: start, Step: s.step, Steps: int(floorDiv(last-start, s.step) + 1)}
}

func (s *subquery) open(r *run) (func() cursor, error) {
	inner := r.operands[0]
	if inner.hasHistograms() {
		return nil, ErrFallback
	}
	if err := r.addAll(inner); err != nil {
		return nil, err
	}
	for i := range r.list {
		samples := inner.Series[i].Span()
		r.most = max(r.most, samples.Len())
		r.list[i].span = s.spanOf(&r.params, inner.Grid.time(samples.From), inner.Grid.time(samples.To-1))
	}

	r.annotate = func(to *annotations.Annotations) { s.annotate(r, to) }
	newCursor := func() cursor {
		return &subqueryCursor{subquery: s, run: r, work: newWork(&s.windowFunction, r.params.Grid, r.params.Lookback, r.interrupted)}
	}
	return newCursor, nil
}

type subqueryCursor struct {
	*subquery
	run  *run
	work *work
}

func (c *subqueryCursor) values(s *input, out []float64) (partial.Values, error) {
	inner, w := c.run.operands[0], c.work
	w.times, w.values, w.rhythm, w.spans = w.times[:0], w.values[:0], rhythm{}, w.spans[:0]
	w.setSpan(s.span)
	samples := &inner.Series[s.from]
	for i, v := range samples.Floats {
		if !partial.IsAbsent(v) {
			w.times = append(w.times, inner.Grid.time(samples.From+i))
			w.values = append(w.values, v)
		}
	}
	if err := w.eval(&c.windowFunction, out); err != nil {
		return partial.Values{}, err
	}

	s.points = present(out)
	s.floats = s.points > 0
	return partial.Values{Floats: out}, c.run.checkSamples(tally{points: int64(s.points), widest: int64(w.widest)})
}

func (c *subqueryCursor) close(*piece) { c.work.release() }

// consume returns the statistics of a subquery: each step counts the samples that the inner steps in its window have
// read.
func (s *subquery) consume(g, innerGrid Grid, inner Statistics) Statistics {
	if g.Steps <= 1 {
		return totalStatistics(inner.sums())
	}
	out := newStatistics(g.Steps)
	at := func(i int) int64 { return innerGrid.time(i) + s.shift }
	lo, hi, sum := 0, 0, int64(0)
	for i := range out.Samples {
		end := g.Start + int64(i)*g.Step
		for ; hi < len(inner.Samples) && at(hi) <= end; hi++ {
			sum += inner.Samples[hi]
			if at(hi) > end-s.window {
				out.NewSamples[i] += inner.NewSamples[hi]
			}
		}
		for ; lo < hi && at(lo) <= end-s.window; lo++ {
			sum -= inner.Samples[lo]
		}
		out.Samples[i] = sum
	}
	return out
}
