package merge

import (
	"context"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Options of a set.
type Options struct {
	// Mint and Maxt are inclusive, in milliseconds. Samples outside are left out.
	Mint, Maxt int64
	// Sorted asks for the order of labels.Compare, for which all series are held in memory.
	Sorted bool
	// Hold is called with each series before it is returned. Its error ends the set. It may be nil.
	Hold func(chunk.Series) error
}

func (o *Options) span() series.Span { return series.Span{Mint: o.Mint, Maxt: o.Maxt} }

// NewSeriesSet returns the series of a set with iterators over their samples. They stop with the context's error soon
// after it has ended. The caller closes the set after the last use of what came from it.
func NewSeriesSet(ctx context.Context, set chunk.SeriesSet, opts Options) promstorage.SeriesSet {
	return &seriesSet{reader: newReader(set, opts), ctx: ctx}
}

type seriesSet struct {
	*reader
	ctx context.Context
}

func (s *seriesSet) At() promstorage.Series {
	return &sampleSeries{ctx: s.ctx, entry: s.cur, within: s.opts.span()}
}

type sampleSeries struct {
	entry
	ctx    context.Context
	within series.Span
}

// Labels of the series.
func (s *sampleSeries) Labels() labels.Labels { return s.labels }

// Iterator over the samples of the series. It reuses the given one if it can.
func (s *sampleSeries) Iterator(reuse chunkenc.Iterator) chunkenc.Iterator {
	it, ok := reuse.(*SampleIterator)
	if !ok {
		it = &SampleIterator{}
	}
	it.Reset(s.ctx, s.chunks, s.within)
	return it
}

// entry is a series with its labels in the form of Prometheus' libraries.
type entry struct {
	labels labels.Labels
	chunks []chunk.Chunk
}

// reader reads series from a set, in the set's order or sorted by labels, for both kinds of sets.
type reader struct {
	set     chunk.SeriesSet
	opts    Options
	builder labels.ScratchBuilder
	cur     entry
	sorted  []entry // what is left of a sorted set
	drained bool
	err     error
}

func newReader(set chunk.SeriesSet, opts Options) *reader {
	return &reader{set: set, opts: opts, builder: labels.NewScratchBuilder(16)}
}

// Next moves to the next series.
func (r *reader) Next() bool {
	if !r.opts.Sorted {
		return r.draw()
	}
	if !r.drained {
		r.drained = true
		for r.draw() {
			r.sorted = append(r.sorted, r.cur)
		}
		slices.SortFunc(r.sorted, func(a, b entry) int { return labels.Compare(a.labels, b.labels) })
	}
	if r.err != nil || len(r.sorted) == 0 {
		return false
	}
	r.cur, r.sorted = r.sorted[0], r.sorted[1:]
	return true
}

func (r *reader) draw() bool {
	if r.err != nil || !r.set.Next() {
		return false
	}
	s := r.set.At()
	if r.opts.Hold != nil {
		if r.err = r.opts.Hold(s); r.err != nil {
			return false
		}
	}
	r.cur = entry{labels: Labels(&r.builder, s.Labels), chunks: s.Chunks}
	return true
}

// Err returns what ended the set early.
func (r *reader) Err() error {
	if r.err != nil {
		return r.err
	}
	return r.set.Err()
}

// Warnings returns nil.
func (r *reader) Warnings() annotations.Annotations { return nil }
