package eval

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/series"
)

// Part is the partial result of an expression over some of its series, such as those of one node.
type Part struct {
	Set         *partial.Set
	Annotations annotations.Annotations
	// Read, Samples and NewSamples are as in a Result.
	Read                int
	Samples, NewSamples int64
	// Points is how many values the series had, for Params.MaxSamples. Bytes is the size of their chunks.
	Points, Bytes int64
	// Dropped has the labels of the series that a function drops or an operation does not compare, such as the name;
	// nil if there are none. With Differ, series have different ones.
	Dropped series.Labels
	Differ  bool
	// Steps are the statistics of each step, with Params.PerStep.
	Steps Statistics
	// Overlap is the time of all workers together, minus the elapsed time.
	Overlap time.Duration
}

// Root returns the node of the query that x evaluates.
func (x *Expr) Root() parser.Expr { return x.root }

// Request returns the expression's encoding for other nodes. It returns false if they can't compute parts, or if the
// parts would be no smaller than the series.
func (x *Expr) Request(p Params) ([]byte, bool) {
	if !x.Divisible() || p.Grid.Validate() != nil || !x.condenses(p.Grid) {
		return nil, false
	}
	if _, ok := x.aggregate(p.Grid); !ok {
		return nil, false
	}
	return x.Append(nil)
}

// Validate returns an error if no part can be computed for these steps.
func (g Grid) Validate() error {
	switch {
	case g.Steps < 1 || g.Steps > partial.MaxSteps:
		return fmt.Errorf("%d steps", g.Steps)
	case !near(g.Start) || g.Step < 1 || g.Step > farthest/int64(g.Steps):
		return fmt.Errorf("%d steps of %d ms from %d", g.Steps, g.Step, g.Start)
	}
	return nil
}

// Finish merges one or more parts and returns the result. The series of each part must come after those of the one
// before. It returns ErrFallback if the parts don't determine the result. They may not be used afterwards.
func (x *Expr) Finish(params Params, parts ...*Part) (*Result, error) {
	all, ok := sumStatistics(parts)
	switch {
	case !ok || params.PerStep && len(all.Steps.Samples) != params.Grid.Steps:
		return nil, ErrFallback
	case all.Points > int64(params.MaxSamples):
		return nil, ErrTooManySamples
	}
	set, ok := mergeSets(parts)
	if !ok || set.Op != x.operation() || set.Steps != params.Grid.Steps {
		return nil, ErrFallback
	}
	res := &Result{Grid: params.Grid}
	res.Annotations, res.Read, res.Samples, res.NewSamples = all.Annotations, all.Read, all.Samples, all.NewSamples
	if params.PerStep {
		res.steps = all.Steps
	}
	x.annotateParams(set.Params, &res.Annotations)
	for _, group := range set.Groups {
		results, notes, ok := group.Column.Finish()
		if !ok {
			return nil, ErrFallback
		}
		x.annotateNotes(notes, &res.Annotations)
		for _, one := range results {
			labels := group.Labels
			switch {
			case x.keepsSeries():
				labels = x.ownLabels(one.Labels)
			case x.op == partial.CountValues:
				labels = withLabel(labels, x.label, one.Value)
			}
			res.add(labels, one.Values)
		}
	}
	if params.Points {
		res.draw()
	}
	return res, nil
}

// mayBeTwins reports whether series of different parts may become equal by dropping labels.
func mayBeTwins(parts []*Part) bool {
	var first *Part
	for _, p := range parts {
		switch {
		case p.Dropped == nil:
		case first == nil:
			first = p
		case first.Differ || p.Differ || string(first.Dropped) != string(p.Dropped):
			return true
		}
	}
	return false
}

// part evaluates the aggregation. Workers may share groups. If the order of series then changes more than the last
// bits, it evaluates again with one worker for each group.
func (r *run) part(ctx context.Context) (*Part, error) {
	if r.expr.op == 0 {
		return r.each(ctx)
	}
	p, err := r.try(ctx)
	if errors.Is(err, ErrFallback) && len(r.pieces) > 1 {
		r.whole = true
		for i := range r.list {
			r.list[i].points, r.list[i].floats = 0, false
		}
		r.points.Store(0)
		r.samples.Store(0)
		r.reads.Store(0)
		p, err = r.try(ctx)
	}
	return p, err
}

// try returns ErrFallback if a column can't tell its result. Groups are in the order of their first series with a
// value.
func (r *run) try(ctx context.Context) (*Part, error) {
	if err := r.work(ctx); err != nil {
		return nil, err
	}
	part := r.newPart()
	columns := make([]*partial.Column, len(r.groups))
	for _, p := range r.pieces {
		for _, d := range p.groups {
			if c := columns[d.group]; c == nil {
				columns[d.group] = d.column
			} else if !c.Merge(d.column) {
				return nil, ErrFallback
			}
		}
	}
	for _, s := range r.list {
		c := columns[s.group]
		if !s.kept || c == nil {
			continue
		}
		if !c.Settled() {
			return nil, ErrFallback
		}
		columns[s.group] = nil // Once is enough.
		part.Set.Groups = append(part.Set.Groups, partial.GroupColumn{
			Labels: r.groups[s.group], First: s.origin, Column: c,
		})
	}
	return part, nil
}

// newPart returns a part without its groups.
func (r *run) newPart() *Part {
	part := &Part{
		Set: &partial.Set{Aggregate: r.agg}, Read: len(r.list),
		Samples: r.samples.Load(), NewSamples: r.reads.Load(), Points: r.points.Load(), Bytes: r.bytes,
		Dropped: r.dropped, Differ: r.differ, Overlap: time.Duration(r.overlap.Load()),
	}
	if r.params.PerStep {
		part.Steps = r.perStep()
	}
	for _, p := range r.pieces {
		part.Annotations.Merge(p.annos)
	}
	r.annotate(&part.Annotations)
	return part
}

// each evaluates an expression without an aggregation: each series is a group.
func (r *run) each(ctx context.Context) (*Part, error) {
	if err := r.work(ctx); err != nil {
		return nil, err
	}
	part := r.newPart()
	for _, s := range r.list {
		found := &r.found[s.group]
		switch {
		case !s.kept:
			continue
		case found.Histograms != nil:
			return nil, ErrFallback
		}
		part.Set.Groups = append(part.Set.Groups, partial.GroupColumn{
			Labels: r.groups[s.group], First: s.origin, Column: r.agg.Of(found.Floats),
		})
	}
	return part, nil
}
