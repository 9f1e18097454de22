package querier

import (
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/partial"
)

// computedSet passes computed series to promql.
type computedSet struct {
	result  *eval.Result
	hold    func(*eval.Series) error // called before each series
	next    int
	builder labels.ScratchBuilder
	err     error
}

func newComputedSet(r *eval.Result, hold func(*eval.Series) error) *computedSet {
	return &computedSet{result: r, hold: hold, builder: labels.NewScratchBuilder(8)}
}

func (s *computedSet) Next() bool {
	s.next++
	if s.err != nil || s.next > len(s.result.Series) {
		return false
	}
	s.err = s.hold(&s.result.Series[s.next-1])
	return s.err == nil
}

func (s *computedSet) At() promstorage.Series {
	c := &s.result.Series[s.next-1]

	// The step after the series' last one has a stale marker, or promql would look back from it.
	g := s.result.Grid
	g.Start += int64(c.From) * g.Step
	g.Steps = min(len(c.Floats)+1, g.Steps-c.From)
	return &computedSeries{labels: merge.Labels(&s.builder, c.Labels), values: c.Floats, histograms: c.Histograms, grid: g}
}

func (s *computedSet) Err() error                        { return s.err }
func (s *computedSet) Warnings() annotations.Annotations { return s.result.Annotations }

type computedSeries struct {
	labels     labels.Labels
	values     []float64
	histograms []*histogram.FloatHistogram
	grid       eval.Grid
}

func (s *computedSeries) Labels() labels.Labels { return s.labels }

func (s *computedSeries) Iterator(reuse chunkenc.Iterator) chunkenc.Iterator {
	it, ok := reuse.(*computedIterator)
	if !ok {
		it = &computedIterator{}
	}
	*it = computedIterator{series: s, i: -1}
	return it
}

// computedIterator returns one sample per step, and a stale marker if there is no value.
type computedIterator struct {
	series *computedSeries
	i      int
}

func (it *computedIterator) Next() chunkenc.ValueType {
	it.i = min(it.i+1, it.series.grid.Steps)
	return it.typ()
}

// Seek moves to the first step at or after t. It never moves back.
func (it *computedIterator) Seek(t int64) chunkenc.ValueType {
	g := it.series.grid
	if t > g.Start {
		steps := (t - g.Start + g.Step - 1) / g.Step
		it.i = max(it.i, int(min(steps, int64(it.series.grid.Steps))))
	}
	it.i = max(it.i, 0)
	return it.typ()
}

func (it *computedIterator) typ() chunkenc.ValueType {
	if it.i >= it.series.grid.Steps {
		return chunkenc.ValNone
	}
	if it.histogram() != nil {
		return chunkenc.ValFloatHistogram
	}
	return chunkenc.ValFloat
}

func (it *computedIterator) histogram() *histogram.FloatHistogram {
	if it.i >= len(it.series.histograms) {
		return nil
	}
	return it.series.histograms[it.i]
}

func (it *computedIterator) At() (int64, float64) {
	if it.i >= len(it.series.values) {
		return it.AtT(), partial.Absent
	}
	return it.AtT(), it.series.values[it.i]
}

func (it *computedIterator) AtT() int64 {
	return it.series.grid.Start + int64(it.i)*it.series.grid.Step
}
func (it *computedIterator) AtST() int64 { return 0 }
func (it *computedIterator) Err() error  { return nil }

func (it *computedIterator) AtHistogram(*histogram.Histogram) (int64, *histogram.Histogram) {
	panic("computed series have no histograms of integers")
}

// AtFloatHistogram returns the result itself if to is nil, since promql does not change the samples of a vector.
func (it *computedIterator) AtFloatHistogram(to *histogram.FloatHistogram) (int64, *histogram.FloatHistogram) {
	h := it.histogram()
	if to == nil {
		return it.AtT(), h
	}
	h.CopyTo(to)
	return it.AtT(), to
}
