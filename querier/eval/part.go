package eval

import (
	"context"
	"errors"
	"fmt"
	"time"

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
func (x *Expr) Finish(ctx context.Context, params Params, parts ...*Part) (*Result, error) {
	all, ok := sumStatistics(parts)
	switch {
	case !ok || params.PerStep && len(all.Steps.Samples) != params.Grid.Steps:
		return nil, ErrFallback
	case all.Points > int64(params.MaxSamples) && !x.skipsConsumed(&params):
		return nil, ErrTooManySamples
	}

	interrupted := params.Helpers.checker(ctx)
	set, err := mergeSets(func(bytes int64) error {
		if err := interrupted(); err != nil || bytes == 0 {
			return err
		}
		return params.take(bytes)
	}, parts)
	if err != nil {
		return nil, err
	}
	if set.Op != x.operation() || set.Steps != params.Grid.Steps {
		return nil, ErrFallback
	}

	res := newResult(params.Grid, &all)
	forgetPlaces(res.Annotations)
	if err := x.finishGroups(set, &params, res, interrupted); err != nil {
		return nil, err
	}
	if res.count > int64(params.MaxSamples) {
		return nil, ErrTooManySamples
	}
	if err := res.pad(&params); err != nil {
		return nil, err
	}
	if params.Points {
		res.draw()
	}
	return res, nil
}

// finishGroups adds the series and annotations of all groups to a result.
func (x *Expr) finishGroups(set *partial.Set, p *Params, res *Result, interrupted func() error) (err error) {
	x.annotateParams(set.Params, &res.Annotations)
	res.Series = make([]Series, 0, len(set.Groups))

	// Any of the tied series is right. A tie between parts is worth reading all series together, so that the answer
	// does not depend on their placement, unless these may not fit into memory.
	anyTied := x.keepsSeries() && x.Divisible() && x.ReadsLongRanges(*p)

	arena, relabeler := labelArena{take: p.Take}, relabeler{relabels: x.relabels, take: p.Take}
	var scratch series.Labels
	for _, group := range set.Groups {
		if anyTied {
			group.Column.AcceptTies()
		}
		results, notes, ok := group.Column.FinishTrimmed(interrupted)
		if err := interrupted(); err != nil {
			return err
		}
		if !ok {
			return ErrFallback
		}
		x.annotateNotes(notes, &res.Annotations)

		for _, one := range results {
			labels := group.Labels
			switch {
			case x.keepsSeries():
				if scratch, err = x.appendOwnLabels(scratch[:0], one.Labels, &relabeler); err != nil {
					return err
				}
				if labels, err = arena.clone(scratch); err != nil {
					return err
				}
			case x.op == partial.CountValues:
				labels = appendWithLabel(nil, labels, []byte(x.label), []byte(one.Value))
			}
			res.add(labels, one.Values)
		}
	}
	return nil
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
	if err := r.open(ctx); err != nil {
		return nil, err
	}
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
	columns := make([]*partial.Column, len(r.groups.list))
	for _, p := range r.pieces {
		for _, d := range p.groups {
			if c := columns[d.group]; c == nil {
				columns[d.group] = d.column
			} else if !c.Merge(d.column) {
				return nil, ErrFallback
			}
		}
	}
	for i := range r.list {
		s := &r.list[i]
		c := columns[s.group]
		if !s.kept || c == nil {
			continue
		}
		if !c.Settled() {
			return nil, ErrFallback
		}
		columns[s.group] = nil // Once is enough.
		part.Set.Groups = append(part.Set.Groups, partial.GroupColumn{
			Labels: r.groups.list[s.group], First: s.origin, Column: c,
		})
	}
	return part, nil
}

// newPart returns a part without its groups.
func (r *run) newPart() *Part {
	part := r.summary()
	part.Set = &partial.Set{Aggregate: r.agg, Groups: make([]partial.GroupColumn, 0, len(r.groups.list))}
	return part
}

// each evaluates an expression without an aggregation: each series is a group.
func (r *run) each(ctx context.Context) (*Part, error) {
	if err := r.work(ctx); err != nil {
		return nil, err
	}
	part := r.newPart()
	for i := range r.list {
		s := &r.list[i]
		if !s.kept {
			continue
		}
		if r.found[s.group].Histograms != nil { // A part can have sums of histograms, but not those of single series.
			return nil, ErrFallback
		}
		part.Set.Groups = append(part.Set.Groups, partial.GroupColumn{
			Labels: r.groups.list[s.group], First: s.origin, Column: r.agg.OfValues(r.found[s.group].Values),
		})
	}
	return part, nil
}
