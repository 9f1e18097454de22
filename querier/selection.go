package querier

import (
	"bytes"
	"context"
	"slices"

	"github.com/prometheus/prometheus/model/labels"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/barograph-db/barograph/storage/base/panics"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// SelectRequest selects the series that Engine.Select returns.
type SelectRequest struct {
	series.Span
	// Selectors are alternatives. Without any, no series is selected.
	Selectors [][]*labels.Matcher
	// LabelsOnly leaves out the chunks.
	LabelsOnly bool
	// Latest allows leaving out all samples of a series but its last one in the time range.
	Latest bool
	// Sorted asks for the order of labels.Compare. The result of several selectors always has it.
	Sorted bool
	// Limit is the maximum number of series of each selector; 0 means no limit.
	Limit int
}

// Selection has series with Barograph's own labels and chunks, from which large responses are encoded without a conversion. The
// chunks may overlap, and reach beyond the time range: read them with the iterators of package merge. Of downsampled data they have
// the last sample of each window.
type Selection struct {
	Series  []chunk.Series
	querier *labelQuerier
}

// Close releases the series. Until then, they count towards the limits.
func (s *Selection) Close() { _ = s.querier.Close() } // Everything was read.

// Select returns the selected series of the context's scope, each once. KindOf returns the kind of its errors.
func (e *Engine) Select(ctx context.Context, req SelectRequest) (*Selection, error) {
	s := &Selection{querier: (&queryable{engine: e}).labelQuerier(req.Mint, req.Maxt)}
	s.querier.latest = req.Latest
	if err := panics.Do(ctx, func() error { return s.read(ctx, req) }); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Selection) read(ctx context.Context, req SelectRequest) error {
	hints := &promstorage.SelectHints{Start: req.Mint, End: req.Maxt, Limit: req.Limit}
	if req.LabelsOnly {
		hints.Func = "series" // It is not a function, but Prometheus' name for such a selection.
	}
	for _, ms := range req.Selectors {
		if err := s.add(ctx, hints, ms, nil); err != nil {
			return err
		}
	}

	if req.Sorted || len(req.Selectors) > 1 {
		s.sort()
	}
	if len(req.Selectors) > 1 {
		s.Series = slices.CompactFunc(s.Series, func(a, b chunk.Series) bool { return bytes.Equal(a.Labels, b.Labels) })
	}
	return ctx.Err()
}

func (s *Selection) sort() {
	series.SortByLabels(s.Series, func(s chunk.Series) series.Labels { return s.Labels })
}

// add adds the series of one selector. Outside of queries, notes may be nil.
func (s *Selection) add(ctx context.Context, hints *promstorage.SelectHints, ms []*labels.Matcher, notes *annotations.Annotations) error {
	const checkEvery = 128

	set, opts, err := s.querier.read(ctx, false, hints, ms)
	if err != nil {
		return err
	}
	set = s.querier.estimated(ctx, set, hints, ms, notes)

	for n := 1; set.Next(); n++ {
		one := set.At()
		if err := opts.Hold(one); err != nil {
			return err
		}
		if len(s.Series) == cap(s.Series) {
			s.Series = slices.Grow(s.Series, len(s.Series)) // Append would grow a long list by only a quarter.
		}
		s.Series = append(s.Series, one)

		if n == hints.Limit {
			return nil
		}
		if n%checkEvery == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return set.Err()
}
