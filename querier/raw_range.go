package querier

import (
	"context"
	"fmt"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/querier/eval"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/storage/series"
)

// A query such as up[1h] exports samples. There is nothing to evaluate, and promql would copy each sample through a ring buffer that
// is meant for sliding windows, so the vectorizer reads them itself. It selects and accounts for the series as it would for promql.

// rawSelector returns the matchers of a query that is nothing but a range selector, or nil.
func (v *vectorizer) rawSelector() []*labels.Matcher {
	if v == nil {
		return nil
	}
	matrix, ok := v.root.(*parser.MatrixSelector)
	if !ok || matrix.Range.Milliseconds() == 0 {
		return nil
	}
	selector := matrix.VectorSelector.(*parser.VectorSelector)
	if selector.Anchored || selector.Smoothed {
		return nil
	}
	return selector.LabelMatchers
}

// readRaw returns the result of the query's range selector, whose reading must have been noted.
func (v *vectorizer) readRaw(ctx context.Context, ms []*labels.Matcher) *promql.Result {
	reading := v.source.selectors.get(ms).reading
	within := series.Span{Mint: reading.End - reading.Range + 1, Maxt: reading.End}
	selection := &Selection{querier: v.source.labelQuerier(within.Mint, within.Maxt)}
	defer selection.Close()

	var notes annotations.Annotations
	hints := &promstorage.SelectHints{Start: within.Mint, End: within.Maxt, Range: reading.Range}
	if err := selection.add(ctx, hints, ms, &notes); err != nil {
		return &promql.Result{Err: fmt.Errorf("expanding series: %w", err), Warnings: notes} // The same text as promql's.
	}
	selection.sort()
	v.series += int64(len(selection.Series))

	matrix := make(promql.Matrix, 0, len(selection.Series))
	builder := labels.NewScratchBuilder(16)
	var it merge.SampleIterator
	points := rawPoints{maxSamples: int64(v.source.engine.opts.MaxSamples)}
	for _, s := range selection.Series {
		it.Reset(ctx, s.Chunks, within)
		out, err := points.read(&it)
		if err != nil {
			return &promql.Result{Err: err, Warnings: notes}
		}
		if len(out.Floats)+len(out.Histograms) > 0 {
			out.Metric = merge.Labels(&builder, s.Labels)
			matrix = append(matrix, out)
		}
	}

	v.samples += points.samples
	v.newSamples += points.samples
	if s := v.query.Stats(); s != nil && s.Samples != nil {
		s.Samples.UpdatePeak(int(points.samples))
	}
	return &promql.Result{Value: matrix, Warnings: notes}
}

// rawPoints reads the points of one series after the other, and counts them as promql does.
type rawPoints struct {
	samples, maxSamples int64
	floats              []promql.FPoint // scratch space
}

// read returns the points of a series without its stale markers.
func (r *rawPoints) read(it *merge.SampleIterator) (promql.Series, error) {
	var s promql.Series
	r.floats = r.floats[:0]
	for typ := it.Next(); typ != chunkenc.ValNone; typ = it.Next() {
		if typ == chunkenc.ValFloat {
			if t, f := it.At(); !value.IsStaleNaN(f) {
				r.floats = append(r.floats, promql.FPoint{T: t, F: f})
				r.samples++
			}
		} else if t, h := it.AtFloatHistogram(nil); !value.IsStaleNaN(h.Sum) {
			s.Histograms = append(s.Histograms, promql.HPoint{T: t, H: h})
			r.samples += eval.SamplesIn(h)
		}

		if r.samples > r.maxSamples {
			return s, promql.ErrTooManySamples("query execution")
		}
	}

	if len(r.floats) > 0 {
		s.Floats = slices.Clone(r.floats)
	}
	return s, it.Err()
}
