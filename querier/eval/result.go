package eval

import (
	"slices"
	"time"

	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/series"
)

// Result is the result of an expression.
type Result struct {
	Grid        Grid
	Series      []Series
	Annotations annotations.Annotations
	// Read is the number of series that were read.
	Read int
	// Samples is the sum of the samples in the windows of all steps. NewSamples counts a sample only once if windows
	// overlap. These are the engine's statistics.
	Samples, NewSamples int64

	count int64      // see Count
	steps Statistics // with Params.PerStep
	slabs []*slab    // of the points

	dropped series.Labels // see Part, also for the next ones
	differ  bool
	bytes   int64
	overlap time.Duration
}

// Series is a series of a result, as values or, with Params.Points, as points.
type Series struct {
	Labels series.Labels
	origin series.Fingerprint // see input
	partial.Values
	Points  []promql.FPoint // valid until the result is released
	HPoints []promql.HPoint
}

// Count returns how many values there are. A histogram counts as several, as in the engine.
func (s *Series) Count() int64 {
	n := int64(len(s.Points))
	for _, p := range s.HPoints {
		n += SamplesIn(p.H)
	}
	return n + countValues(s.Values)
}

func countValues(v partial.Values) int64 {
	n := int64(present(v.Floats))
	for _, h := range v.Histograms {
		if h != nil {
			n += SamplesIn(h)
		}
	}
	return n
}

// Count returns the number of values of all series.
func (r *Result) Count() int64 { return r.count }

// Release releases the memory of points, which may not be used afterwards.
func (r *Result) Release() {
	release(r.slabs)
	r.slabs = nil
}

// add adds a series unless it has no value.
func (r *Result) add(ls series.Labels, values partial.Values) {
	s := Series{Labels: ls, Values: values}
	if n := s.Count(); n > 0 {
		r.count += n
		r.Series = append(r.Series, s)
	}
}

// draw converts all values to points.
func (r *Result) draw() {
	var to points
	for i := range r.Series {
		to.draw(&r.Series[i], r.Grid)
	}
	r.slabs = append(r.slabs, to.slabs...)
}

// result returns the result of an expression without an aggregation, in the order of the series.
func (r *run) result() *Result {
	res := newResult(r.params.Grid, r.summary())
	for _, p := range r.pieces {
		res.count += p.count
		res.slabs = append(res.slabs, p.points.slabs...)
	}

	// Groups ascend with the list, so the series that are kept can move up in place.
	res.Series = r.found[:0]
	for i := range r.list {
		if s := &r.list[i]; s.kept {
			out := r.found[s.group]
			out.Labels, out.origin = r.groups.list[s.group], s.origin
			res.Series = append(res.Series, out)
		}
	}
	if len(res.Series) < len(r.found)/2 {
		res.compact()
	}
	return res
}

// compact copies the labels of the series, so that the result does not keep the memory of those that were left out.
func (r *Result) compact() {
	r.Series = append([]Series(nil), r.Series...)
	for i := range r.Series {
		r.Series[i].Labels = slices.Clone(r.Series[i].Labels)
	}
}

// newResult returns a result without series, with the statistics and annotations of a part.
func newResult(g Grid, p *Part) *Result {
	return &Result{
		Grid: g, Annotations: p.Annotations, Read: p.Read, Samples: p.Samples, NewSamples: p.NewSamples, steps: p.Steps,
		dropped: p.Dropped, differ: p.Differ, bytes: p.Bytes, overlap: p.Overlap,
	}
}

// release releases the points after an error.
func (r *run) release() {
	for _, p := range r.pieces {
		if p != nil {
			release(p.points.slabs)
		}
	}
}
