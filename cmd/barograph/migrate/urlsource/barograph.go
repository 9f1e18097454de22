package urlsource

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/exportapi"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	chunkAPI = "the chunk API of Barograph"

	remoteReadWarning = "the source is Barograph, whose remote read leaves out deltas, and has only two samples of each downsampled window; "
)

// prepareBarograph finds out whether the source is Barograph, and chooses the chunk API if that works.
func (s *Source) prepareBarograph(ctx context.Context) error {
	var user struct {
		Retention struct {
			RawSeconds float64
			Tiers      []struct{}
		}
	}
	if s.getData(ctx, "/api/v1/status/user", nil, &user) != nil {
		return nil //nolint:nilerr // Only Barograph has this endpoint.
	}
	if len(user.Retention.Tiers) > 0 {
		rawFrom := time.Now().UnixMilli() - int64(1000*user.Retention.RawSeconds)
		s.downsampledBefore = series.Aligned(rawFrom, maxWindow).Mint
	}

	if s.opts.ReadChunks {
		switch err := s.probeChunks(ctx); {
		case err == nil:
			return s.chooseChunks(ctx)
		case httpretry.Temporary(err):
			return err
		}
	}
	s.opts.Warn(remoteReadWarning + "to keep everything, import a snapshot or restore a backup")
	return nil
}

// probeChunks returns an error unless the source has the chunk API.
func (s *Source) probeChunks(ctx context.Context) error {
	nothing := probeAt(distantPast)
	page := exportapi.Request{Selectors: []string{Selector(nothing.matchers)}, Span: nothing.span, Width: api.MaxExportShards}
	return s.lookUp(ctx, func() (coverage.Coverage, error) {
		covered, err := s.do(ctx, request{path: api.ExportPath, query: page.Query()}, func(h http.Header, _ io.Reader) error {
			if h.Get(api.ChecksumHeader) == "" {
				return httpretry.Permanent(errors.New("the response has no checksum"))
			}
			return nil
		})
		if !lackOf(err).Complete() { // It has the API, and may recover during the import.
			return covered, nil
		}
		return covered, err
	})
}

// chooseChunks switches to the chunk API, unless that would change the labels of the series. Unlike remote read, it does not add the
// external labels, which only an administrator may look up.
func (s *Source) chooseChunks(ctx context.Context) (err error) {
	s.configured, err = s.readExternalLabels(ctx)
	switch {
	case err != nil && httpretry.Classify(err) != httpretry.Denied:
		return fmt.Errorf("read its external labels: %w", err)
	case err != nil && s.opts.KeepExternalLabels:
		s.opts.Warn(remoteReadWarning + "to keep everything, replace --keep-external-labels with --label, or use credentials with the role admin")
		return nil
	}

	s.protocol, s.pager, s.mayFallBack = chunkAPI, exportapi.NewPager(), err == nil
	if s.opts.KeepExternalLabels {
		s.kept = s.configured
	} else {
		s.external = s.configured

		// A source that refuses chunks may also refuse to list its labels, so any of these may be stored.
		s.external.Range(func(l labels.Label) { s.labelNames = append(s.labelNames, l.Name) })
	}
	return nil
}

// lackOf returns the samples for whose lack a Barograph has refused a request.
func lackOf(err error) coverage.Coverage {
	refusal, _ := errors.AsType[unavailableError](err)
	return refusal.lacks
}

// fallsBack reports whether remote read would return the samples that the chunk API has refused.
func (s *Source) fallsBack(err error) bool {
	lack := lackOf(err)
	return s.mayFallBack && !lack.Complete() && coverage.Import.Check(lack) == nil
}

// fallBack records the reason of a refusal, which the remote read that follows may no longer report.
func (s *Source) fallBack(refusal error) error {
	if err := s.opts.Policy.Check(lackOf(refusal)); err != nil {
		return err
	}
	s.covered = s.covered.Merge(lackOf(refusal))

	if !s.hasFallenBack {
		s.hasFallenBack = true
		s.opts.Warn(fmt.Sprintf("%sit is used because the source refuses to export chunks: %v", remoteReadWarning, refusal))
	}
	return nil
}

// readChunks is Read for the chunk API.
func (s *Source) readChunks(ctx context.Context, span series.Span, visit Visitor) error {
	page := exportapi.Request{Selectors: s.storedSelectors(), Span: span}
	for page.First < api.MaxExportShards {
		page.Width = s.pager.Next(page.First)
		all, err := s.fetchPage(ctx, page, page.Width > 1)
		switch {
		case s.fallsBack(err):
			if err := s.fallBack(err); err != nil {
				return err
			}
			return s.readSelections(ctx, span, visit)
		case isDivisible(ctx, err) && s.pager.Halve(page.Width):
			continue
		case exportapi.TooLarge(err):
			err = s.readHalves(ctx, page, visit, err)
		case err == nil:
			s.pager.Succeeded()
			err = s.visitPage(all, visit)
		}
		if err != nil {
			return fmt.Errorf("read chunks from the source: %w", err)
		}
		page.First += page.Width
	}
	return nil
}

// isDivisible reports whether a smaller page might succeed after an error.
func isDivisible(ctx context.Context, err error) bool {
	if err == nil || ctx.Err() != nil || errors.Is(err, httpretry.ErrGivenUp) {
		return false
	}
	return exportapi.TooLarge(err) || remedyFor(err) != giveUp
}

// readHalves divides the time range of a page that is too large although it has only one shard.
func (s *Source) readHalves(ctx context.Context, page exportapi.Request, visit Visitor, tooLarge error) error {
	span := page.Span
	if span.Maxt-span.Mint < minWindow {
		return fmt.Errorf("%w; the request cannot be divided further", tooLarge)
	}

	middle := span.Mint + (span.Maxt-span.Mint)/2
	for _, half := range []series.Span{{Mint: span.Mint, Maxt: middle}, {Mint: middle + 1, Maxt: span.Maxt}} {
		page.Span = half
		all, err := s.fetchPage(ctx, page, false)
		switch {
		case exportapi.TooLarge(err):
			err = s.readHalves(ctx, page, visit, err)
		case err == nil:
			err = s.visitPage(all, visit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fetchPage returns the series of a page that have samples.
func (s *Source) fetchPage(ctx context.Context, page exportapi.Request, divisible bool) (all []chunk.Series, _ error) {
	err := s.readSamples(ctx, divisible, func() (covered coverage.Coverage, _ error) {
		_, err := s.do(ctx, request{path: api.ExportPath, query: page.Query()}, func(h http.Header, from io.Reader) error {
			body, err := readAtMost(from, bundle.MaxBytes)
			if err == nil {
				all, covered, err = exportapi.Decode(h, body)
			}
			return err
		})
		if s.fallsBack(err) {
			err = httpretry.Permanent(err)
		}
		return covered, err
	})
	return slices.DeleteFunc(all, func(one chunk.Series) bool { return len(one.Chunks) == 0 }), err
}

func (s *Source) visitPage(all []chunk.Series, visit Visitor) error {
	for _, one := range all {
		ls := one.Labels.Labels(new(labels.ScratchBuilder))
		if !s.kept.IsEmpty() {
			ls = withExternal(ls, s.kept)
		}

		// The chunks share the memory of the page, and the visitor accounts for their capacity.
		for i := range one.Chunks {
			one.Chunks[i].Data = slices.Clip(one.Chunks[i].Data)
		}
		if err := visit(ls, one.Chunks); err != nil {
			return err
		}
	}
	return nil
}

// withExternal adds the external labels that a series does not have, as remote read does.
func withExternal(ls, external labels.Labels) labels.Labels {
	b := labels.NewBuilder(external)
	ls.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
	return b.Labels()
}

// hasChunks is HasSamples for the chunk API. Remote read would overlook deltas.
func (s *Source) hasChunks(ctx context.Context, span series.Span) (bool, error) {
	all, err := s.fetchPage(ctx, exportapi.Request{Selectors: s.storedSelectors(), Span: span, Width: api.MaxExportShards}, true)
	if exportapi.TooLarge(err) {
		return true, nil
	}
	return len(all) > 0, err
}

// storedSelectors returns the selectors for the chunk API, or nil for all series. As in remote read, an equality with an external
// label also matches the series that lack the label.
func (s *Source) storedSelectors() (texts []string) {
	named := namedSeries()
	for _, matchers := range s.opts.Selectors {
		if Selector(matchers) == Selector(named) {
			return nil
		}

		matchers = slices.Clone(matchers)
		for i, m := range matchers {
			if m.Type == labels.MatchEqual && m.Value != "" && m.Value == s.configured.Get(m.Name) {
				matchers[i] = labels.MustNewMatcher(labels.MatchRegexp, m.Name, regexp.QuoteMeta(m.Value)+"|")
			}
		}

		// The API refuses a selector that matches a series without labels.
		if labels.Selector(matchers).Matches(labels.EmptyLabels()) {
			matchers = append(matchers, named...)
		}
		texts = append(texts, Selector(matchers))
	}
	return texts
}

// DownsampledBefore returns the time before which a Barograph downsamples its days, or 0.
func (s *Source) DownsampledBefore() int64 { return s.downsampledBefore }

// MissedWindows reports whether remote read has returned samples from before that time, and thus only a part of each window.
func (s *Source) MissedWindows() bool { return s.missedWindows }
