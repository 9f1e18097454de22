package querier

import (
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/deltas"
	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/partial"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// knownSelectors has what is known about the selectors of a query, by the pointer to their first matcher. promql only passes
// the matchers of a selector. Since the pointer is the key, no text of a query can refer to another selector.
type knownSelectors map[*labels.Matcher]*known

// known has information about a selector from before promql reads its series.
type known struct {
	// computed is the result that the selector replaces.
	computed *eval.Result
	// selected has series that were read for a part which could not be evaluated over columns. They are used only once.
	selected *selected
	// weight is the memory that promql will need per series.
	weight *weight
	// reading is at which times promql evaluates the selector.
	reading *reading
	// deltas says that promql has read a series of deltas, whose mark is hidden.
	deltas bool
}

// readDeltas reports whether promql has read a series of deltas.
func (s knownSelectors) readDeltas() bool {
	for _, k := range s {
		if k.deltas {
			return true
		}
	}
	return false
}

// hide returns the labels of a series of deltas that promql reads for the selector with these matchers.
func (s knownSelectors) hide(ms []*labels.Matcher, ls series.Labels) series.Labels {
	if s == nil || len(ms) == 0 {
		return ls
	}
	s.of(ms[0]).deltas = true
	return deltas.Hide(ls)
}

// of returns what is known about a selector, and allows changes.
func (s knownSelectors) of(m *labels.Matcher) *known {
	k := s[m]
	if k == nil {
		k = &known{}
		s[m] = k
	}
	return k
}

// get returns what is known about the selector with these matchers.
func (s knownSelectors) get(ms []*labels.Matcher) known {
	if len(ms) == 0 || s[ms[0]] == nil {
		return known{}
	}
	return *s[ms[0]]
}

// forget drops the series for these matchers, because they will be read again.
func (s knownSelectors) forget(ms []*labels.Matcher) {
	if len(ms) > 0 && s[ms[0]] != nil {
		s[ms[0]].drop()
	}
}

// take returns the series for these matchers, and removes them.
func (s knownSelectors) take(ms []*labels.Matcher) *selected {
	k := s[ms[0]]
	was := k.selected
	k.selected = nil
	return was
}

func (k *known) drop() {
	if k.selected != nil {
		k.selected.drop()
		k.selected = nil
	}
}

// selected has series that were read for an evaluation over columns, which then found series that it does not support.
// promql evaluates the same series, so they are not read again.
type selected struct {
	set        chunk.SeriesSet
	mint, maxt int64
	taken      *tally // memory that it holds
}

// drop closes a selection that will not be read.
func (s *selected) drop() {
	_ = s.set.Close()
	s.taken.give(0)
}

// covers reports whether the selection has everything that promql requests with the same selector. It ends at the last
// step, which may be up to one step before the end.
func (s *selected) covers(hints *promstorage.SelectHints) bool {
	return s != nil && s.mint <= hints.Start && hints.End-s.maxt < max(hints.Step, 1)
}

// recorder remembers the series that were read from a set.
type recorder struct {
	chunk.SeriesSet
	seen []chunk.Series
}

// Next moves to the next series.
func (r *recorder) Next() bool {
	if !r.SeriesSet.Next() {
		return false
	}
	if r.seen == nil {
		r.seen = make([]chunk.Series, 0, r.Left()+1)
	}
	r.seen = append(r.seen, r.At())
	return true
}

// Left implements chunk.Left.
func (r *recorder) Left() int { return chunk.Left(r.SeriesSet) }

// again returns the set from the beginning.
func (r *recorder) again() chunk.SeriesSet { return &replayed{SeriesSet: r.SeriesSet, seen: r.seen} }

// replayed returns the series that were read before, and then the remaining ones.
type replayed struct {
	chunk.SeriesSet
	seen []chunk.Series
	next int
}

// Next moves to the next series.
func (r *replayed) Next() bool {
	r.next++
	return r.next <= len(r.seen) || r.SeriesSet.Next()
}

// At returns the series.
func (r *replayed) At() chunk.Series {
	if r.next <= len(r.seen) {
		return r.seen[r.next-1]
	}
	return r.SeriesSet.At()
}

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
