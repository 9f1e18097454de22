package eval

import (
	"slices"

	"github.com/barograph-db/barograph/querier/partial"
)

// Nesting says which expressions around a part of a query give it other steps than the query's. The zero value has none.
type Nesting struct {
	// levels has the outermost first. A level is a subquery, or nil for an expression that is evaluated once for all steps.
	levels []*subquery
}

func (n Nesting) within(level *subquery) Nesting {
	return Nesting{levels: append(slices.Clip(n.levels), level)}
}

// once reports whether the part is evaluated only at the first step, for all steps.
func (n Nesting) once() bool { return len(n.levels) > 0 && n.levels[len(n.levels)-1] == nil }

// Params returns the parameters for the part, given those of the query. Its grid may have no steps.
func (n Nesting) Params(p Params) Params {
	for _, level := range n.levels {
		switch {
		case p.Grid.Steps == 0:
		case level == nil:
			p.Grid.Steps, p.PerStep = 1, false
		default:
			p = level.innerParams(p)
		}
	}
	return p
}

// ShiftsAt reports whether Prometheus' engine may move the times of the part's @ modifiers. It adjusts them for a subquery only if
// that begins at another time than the expression around it. Otherwise they are off by the subquery's offset.
func (n Nesting) ShiftsAt(query Grid) bool {
	if !n.once() { // Other parts have no such modifiers.
		return false
	}

	outer := query
	for _, level := range n.levels {
		if level == nil {
			continue
		}
		inner := level.innerGrid(outer)
		if level.shift != 0 && inner.Start == outer.Start {
			return true
		}
		outer = inner
	}
	return false
}

// Uncounted returns what the statistics of Prometheus' engine lack if it reads the part's result as a selector: the samples behind
// the result, less its own values. Those of a subquery's step count once for each window that has the step.
func (n Nesting) Uncounted(query Grid, res *Result) (samples, reads int64) {
	steps := res.uncounted()
	inner := res.Grid
	for i, level := range slices.Backward(n.levels) {
		outer := Nesting{levels: n.levels[:i]}.Params(Params{Grid: query}).Grid
		if level == nil {
			steps = steps.repeated(outer.Steps)
		} else {
			steps = level.consume(outer, inner, steps)
		}
		inner = outer
	}
	return steps.sums()
}

// uncounted returns the statistics of a result less its values. Without Params.PerStep, they are totals in a single step.
func (r *Result) uncounted() Statistics {
	if r.steps.Samples == nil {
		return totalStatistics(r.Samples-r.count, r.NewSamples-r.count)
	}

	steps := newStatistics(r.Grid.Steps)
	steps.add(r.steps)
	for _, s := range r.Series {
		for i, v := range s.Floats {
			if !partial.IsAbsent(v) {
				steps.addStep(s.From+i, -1, -1)
			}
		}
		for i, h := range s.Histograms {
			if h != nil {
				steps.addStep(s.From+i, -SamplesIn(h), -SamplesIn(h))
			}
		}
	}
	return steps
}
