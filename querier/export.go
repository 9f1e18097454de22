package querier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/querier/estimate"
	"github.com/barograph-db/barograph/querier/merge"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxExportBytes ends the selection of an export early if it is far too large for one bundle.
	maxExportBytes = 64 << 20
	// maxExportSeries limits the series of an export. A client may derive several series from each.
	maxExportSeries = 20_000
)

var errExportTooLarge = &Error{Kind: Execution, Err: errors.New("the series do not fit into one response; request more shards or a shorter time range")}

// ExportRequest selects the data that Engine.Export returns.
type ExportRequest struct {
	series.Span
	// Selectors are alternatives. Without any, all series are selected.
	Selectors [][]*labels.Matcher
	// Shards need not be those of the placement.
	Shards *series.ShardSet
}

// Export returns the selected series of the context's scope as a bundle, in the form in which they are stored. It has the
// samples of the time range, and the windows that begin in it. Series that do not fit into one bundle are an error of
// the kind Execution.
func (e *Engine) Export(ctx context.Context, req ExportRequest) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, e.opts.Timeout)
	defer cancel()

	account := AccountOf(ctx)
	var taken atomic.Int64
	take := func(n int64) error {
		if taken.Add(n) > maxExportBytes {
			return errExportTooLarge
		}
		return account.Take(n, "an export")
	}

	selectors := req.Selectors
	if len(selectors) == 0 {
		selectors = [][]*labels.Matcher{nil}
	}
	var found []chunk.Series
	for _, ms := range selectors {
		sel := series.Selector{Mint: req.Mint, Maxt: req.Maxt, Matchers: scope.Of(ctx).Restrict(ms), Take: take, Bulk: true}
		p := plan.Make(plan.Query{Matchers: sel.Matchers, Mint: sel.Mint, Maxt: sel.Maxt}, e.view())
		sets, err := e.fanout.Select(ctx, p.Within(req.Shards), sel)
		if err != nil {
			return nil, e.storageError(err)
		}
		set := merge.Sets(sets)
		defer func() { _ = set.Close() }() // The series are needed until they are encoded.

		if found, err = addExported(found, set, req.Shards); err != nil {
			return nil, e.storageError(err)
		}
	}

	encoded, err := encodeExport(ctx, found, req.Span)
	return encoded, e.storageError(err)
}

// addExported adds the series of a set that are in the shards, unless an earlier selector has found them. found is sorted
// before and afterwards.
func addExported(found []chunk.Series, set chunk.SeriesSet, shards *series.ShardSet) ([]chunk.Series, error) {
	earlier := len(found)
	for set.Next() {
		s := set.At()
		_, known := slices.BinarySearchFunc(found[:earlier], s, chunk.CompareSeries)

		// A node that stands in for a failed one returns whole shards of the placement.
		if known || !shards.Has(s.Fingerprint) {
			continue
		}
		if len(found) == maxExportSeries {
			return nil, errExportTooLarge
		}
		found = append(found, s)
	}
	slices.SortFunc(found, chunk.CompareSeries)
	return found, set.Err()
}

// encodeExport returns a bundle with the part of the series that lies in a time range.
func encodeExport(ctx context.Context, all []chunk.Series, span series.Span) ([]byte, error) {
	// The writer has the series, joins them in another buffer, and compresses them into a third.
	const copies = 3

	var w bundle.Writer
	for _, s := range all {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if w.Full() {
			return nil, errExportTooLarge
		}

		// Windows from several replicas, and late samples, must be joined before they are counted.
		chunks, err := estimate.Settle(s.Chunks)
		if err == nil {
			s.Chunks, err = chunk.Clip(chunks, span.Mint, span.Maxt)
		}
		if err != nil {
			return nil, fmt.Errorf("export %s: %w", s.Labels, err)
		}

		before := w.Bytes()
		err = w.Add(s)
		if errors.Is(err, bundle.ErrTooLarge) || errors.Is(err, chunk.ErrTooLarge) {
			return nil, errExportTooLarge
		}
		if err != nil {
			return nil, err
		}
		if err := AccountOf(ctx).Take(copies*(w.Bytes()-before), "an export"); err != nil {
			return nil, err
		}
	}
	return w.Finish(nil), nil
}
