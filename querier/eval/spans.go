package eval

import (
	"math"

	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/querier/partial"
)

// An operator lists each series with its span: the steps at which it may have a value. That follows from the times of
// its chunks, or from the spans of its operands. So memory is taken before any value is computed, and only for these
// steps. A group spans the steps of all its series.

// time returns the time of a step.
func (g Grid) time(step int) int64 { return g.Start + int64(step)*g.Step }

// spanOf returns the steps whose windows overlap the time from mint to maxt. Kernels need at least one step, so if there
// is none it returns an adjacent one.
func (f *windowFunction) spanOf(p *Params, mint, maxt int64) partial.Span {
	g := p.Grid
	offset := f.windowOffset(g, p.Lookback)
	firstEnd, lastEnd := g.Start-offset, g.time(g.Steps-1)-offset
	reach := f.reach(p.Lookback)

	s := partial.Span{To: g.Steps}
	if mint > firstEnd {
		s.From = int((min(mint, lastEnd) - firstEnd + g.Step - 1) / g.Step)
	}
	if maxt <= lastEnd-reach {
		latestEnd := max(maxt+reach-1, firstEnd) // of a window that still has maxt
		s.To = max(int((latestEnd-firstEnd)/g.Step), s.From) + 1
	}
	return s
}

// lifetime returns the times of the first and the last sample that the chunks of a series stand for.
func (s *input) lifetime() (mint, maxt int64) {
	mint, maxt = math.MaxInt64, math.MinInt64
	for i := range s.chunks {
		from, to := estimate.Extent(&s.chunks[i])
		mint, maxt = min(mint, from), max(maxt, to)
	}
	return mint, maxt
}

// spanWithDuplicates returns the span of a series and of the duplicates that follow it.
func (in *inputs) spanWithDuplicates(s *input) partial.Span {
	all := s.span
	for next := s.next; next != 0; next = in.list[next].next {
		all = all.Union(in.list[next].span)
	}
	return all
}

// measureSpans sets the number of values of all series, and the shape of each group of an aggregation.
func (r *run) measureSpans() {
	if r.expr.op != 0 {
		r.shapes = make([]partial.Shape, len(r.groups.list))
	}
	for i := range r.list {
		s := &r.list[i]
		if s.duplicate {
			continue
		}
		own := r.spanWithDuplicates(s)
		r.spanned += int64(own.Len())
		if r.shapes == nil {
			continue
		}

		shape := &r.shapes[s.group]
		shape.Span, shape.Columns = shape.Span.Union(own), 1
		shape.Series++
		shape.Values += int64(own.Len())
	}

	// Each worker that begins within a group has another column for it.
	bounds := r.split(r.workers())
	for _, at := range bounds[1 : len(bounds)-1] {
		if group := r.list[r.order[at]].group; r.shapes != nil && group == r.list[r.order[at-1]].group {
			r.shapes[group].Columns++
		}
	}
}

// pad extends the values of all series to the whole grid, unless the caller has asked for another form.
func (r *Result) pad(p *Params) error {
	if p.Trimmed || p.Points {
		return nil
	}
	for i := range r.Series {
		s := &r.Series[i]
		if err := p.take(floatBytes * int64(r.Grid.Steps-len(s.Floats))); err != nil {
			return err
		}
		s.Pad(r.Grid.Steps)
	}
	return nil
}
