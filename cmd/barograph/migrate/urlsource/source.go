package urlsource

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/exportapi"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/promdata"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/victoria"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// A window is halved down to usualWindow before a selection is divided, and down to minWindow if that is impossible.
	maxWindow   = int64(24 * time.Hour / time.Millisecond)
	usualWindow = int64(time.Hour / time.Millisecond)
	minWindow   = int64(time.Minute / time.Millisecond)

	// distantPast is a timestamp for probes.
	distantPast = 1

	// cutsBeforeDividing is how often in a row a request must have been cut off before it counts as too large.
	cutsBeforeDividing = 3
	// startupTimeout takes the place of Options.RetryTimeout until the source has responded, since its URL may be wrong.
	startupTimeout = 10 * time.Second
	// warningInterval limits the warnings about retries.
	warningInterval = 30 * time.Second
)

var retryBackoff = backoff.Policy{Initial: 100 * time.Millisecond, Max: 10 * time.Second, Jitter: 0.25}

// Visitor is called with a part of a series. It may keep the labels and the chunks.
type Visitor = func(labels.Labels, []chunk.Chunk) error

// query is what one request asks for.
type query struct {
	matchers []*labels.Matcher
	span     series.Span
}

// fetcher makes one request, and returns the coverage of its response.
type fetcher func(context.Context, query, Visitor) (coverage.Coverage, error)

// Source is a running server.
type Source struct {
	opts Options
	// fetch makes one request by the source's protocol, which has this name. For the chunk API, it is the fallback.
	fetch    fetcher
	protocol string
	external labels.Labels // those that are removed
	// labelNames are those of the stored series. They are known only if there are external labels.
	labelNames []string
	// retention is set if the source refuses older times.
	retention victoria.Retention

	selections []selection
	window     int64
	covered    coverage.Coverage

	// These are for Barograph. configured has its external labels, of which kept are added to chunks, and mayFallBack is set if
	// they are known.
	configured, kept                          labels.Labels
	pager                                     exportapi.Pager
	downsampledBefore                         int64
	mayFallBack, hasFallenBack, missedWindows bool

	converter     promdata.Converter
	lines         *bufio.Reader
	duplicates    int64
	retryTimeout  time.Duration
	paced, warned time.Time
}

// Open finds out how a server can be read.
func Open(ctx context.Context, opts Options) (*Source, error) {
	opts.ensureDefaults()
	prefix := *opts.URL
	for _, endpoint := range []string{readPath, exportPath} {
		prefix.Path, prefix.RawPath = strings.TrimSuffix(prefix.Path, endpoint), strings.TrimSuffix(prefix.RawPath, endpoint)
	}
	opts.URL = &prefix

	s := &Source{opts: opts, window: maxWindow, retryTimeout: min(startupTimeout, opts.RetryTimeout)}
	err := s.detect(ctx)
	if err == nil && s.IsVictoriaMetrics() {
		err = s.prepareVictoria(ctx)
	} else if err == nil {
		err = s.prepareBarograph(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("the source %s: %w", redact.Text(opts.URL.String()), err)
	}

	s.retryTimeout = opts.RetryTimeout
	if s.protocol == remoteRead && !opts.KeepExternalLabels {
		if err := s.findExternalLabels(ctx); err != nil {
			return nil, fmt.Errorf("read the external labels of the source (--keep-external-labels skips this): %w", err)
		}
	}
	s.selections = s.selectionsOf(opts.Selectors)
	return s, nil
}

// Only returns a Source that reads other series from the same server. The two must not be used at the same time.
func (s *Source) Only(selectors ...[]*labels.Matcher) *Source {
	other := *s
	other.opts.Selectors, other.selections, other.window = selectors, s.selectionsOf(selectors), maxWindow
	other.fetch = other.read
	if s.IsVictoriaMetrics() {
		other.fetch = other.export
	}
	return &other
}

// IsVictoriaMetrics reports whether the source is read by the export API of VictoriaMetrics.
func (s *Source) IsVictoriaMetrics() bool { return s.protocol == exportAPI }

// probeAt returns a query for a series that does not exist.
func probeAt(t int64) query {
	name := labels.MustNewMatcher(labels.MatchEqual, nameLabel, "barograph_import_probe")
	return query{matchers: []*labels.Matcher{name}, span: series.Span{Mint: t - 1, Maxt: t}}
}

func ignoreSeries(labels.Labels, []chunk.Chunk) error { return nil }

// detect chooses the protocol.
func (s *Source) detect(ctx context.Context) error {
	nothing := probeAt(time.Now().UnixMilli())
	try := func(name string, fetch fetcher) error {
		s.protocol, s.fetch = name, fetch
		return s.lookUp(ctx, func() (coverage.Coverage, error) {
			covered, err := fetch(ctx, nothing, ignoreSeries)

			// An isolated Barograph cannot read the present, but its history can be imported.
			if name == remoteRead && httpretry.Classify(err) == httpretry.Unavailable {
				return fetch(ctx, probeAt(distantPast), ignoreSeries)
			}
			return covered, err
		})
	}

	readErr := try(remoteRead, s.read)
	if readErr == nil || remedyFor(readErr) != giveUp || errors.Is(readErr, errUnframed) {
		return readErr
	}
	exportErr := try(exportAPI, s.export)
	if exportErr == nil || errors.Is(exportErr, errUnframed) || isOutage(exportErr) {
		return exportErr
	}

	for _, err := range []error{readErr, exportErr} {
		if httpretry.Classify(err) == httpretry.Denied {
			return err
		}
	}
	return fmt.Errorf("it has neither remote read nor the export API of VictoriaMetrics. Give the URL as Grafana has it: that of Mimir or Cortex "+
		"ends in /prometheus, and that of a VictoriaMetrics cluster in /select/TENANT/prometheus\n  %s: %w\n  %s: %w", readPath, readErr, exportPath, exportErr)
}

// isOutage reports whether the endpoint of a failed request exists, but cannot serve it now, as when a vmstorage is down.
func isOutage(err error) bool {
	return httpretry.Status(err) != 0 && (httpretry.Temporary(err) || strings.Contains(err.Error(), "vmstorage"))
}

// String says how the source is read.
func (s *Source) String() string { return redact.Text(s.opts.URL.String()) + " by " + s.protocol }

// RemovedLabels returns the external labels that are removed from the series.
func (s *Source) RemovedLabels() labels.Labels { return s.external }

// Coverage returns what the source has said that the responses to Read and HasSamples lack.
func (s *Source) Coverage() coverage.Coverage { return s.covered }

// Duplicates returns the number of samples that were dropped because their series had another one with the same timestamp.
func (s *Source) Duplicates() int64 { return s.duplicates }

// errFound ends a probe.
var errFound = httpretry.Permanent(errors.New("there are samples"))

// HasSamples reports whether the source has any samples in a time range. It fails if the source refuses a range that long.
func (s *Source) HasSamples(ctx context.Context, span series.Span) (bool, error) {
	if s.protocol == chunkAPI {
		if some, err := s.hasChunks(ctx, span); !s.fallsBack(err) {
			return some, err
		}
	}

	probe := s.readsAny
	if s.IsVictoriaMetrics() {
		probe = s.victoriaHasSamples
	}
	for _, matchers := range s.opts.Selectors {
		if some, err := probe(ctx, matchers, span); some || err != nil {
			return some, err
		}
	}
	return false, nil
}

// readsAny reads a time range up to its first series.
func (s *Source) readsAny(ctx context.Context, matchers []*labels.Matcher, span series.Span) (bool, error) {
	err := s.readSamples(ctx, true, func() (coverage.Coverage, error) {
		return s.fetch(ctx, query{matchers: matchers, span: span}, func(labels.Labels, []chunk.Chunk) error { return errFound })
	})
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}

// Read passes on all samples of a time range, in any order. A sample may come more than once.
func (s *Source) Read(ctx context.Context, span series.Span, visit Visitor) error {
	if s.protocol == chunkAPI {
		return s.readChunks(ctx, span, visit)
	}
	return s.readSelections(ctx, span, visit)
}

// readSelections is Read for the protocols that divide the series by their labels.
func (s *Source) readSelections(ctx context.Context, span series.Span, visit Visitor) error {
	s.window = min(2*s.window, maxWindow) // The last time may have been a busy one.

	for i, from := 0, span.Mint; i < len(s.selections); {
		part := series.Span{Mint: from, Maxt: min(span.Maxt, from+s.window-1)}
		divided, err := s.readOrDivide(ctx, i, part, visit)
		switch {
		case err != nil:
			return fmt.Errorf("read %.300s from the source: %w", s.selections[i], err)
		case divided: // The second half of a selection starts over, which only repeats samples.
		case part.Maxt < span.Maxt:
			from = part.Maxt + 1
		default:
			i, from = i+1, span.Mint
		}
	}
	return nil
}

// readOrDivide reads a window of a selection, or finds that this has to be done in smaller requests.
func (s *Source) readOrDivide(ctx context.Context, i int, span series.Span, visit Visitor) (divided bool, _ error) {
	attempt := func() (coverage.Coverage, error) { return s.readPart(ctx, s.selections[i], span, visit) }
	failure := s.readSamples(ctx, true, attempt)
	if failure == nil || ctx.Err() != nil || errors.Is(failure, httpretry.ErrGivenUp) || remedyFor(failure) == giveUp {
		return false, failure
	}

	remedy := remedyFor(failure)
	switch divided, err := s.divide(ctx, i, span, remedy); {
	case err != nil:
		return false, fmt.Errorf("%w; the request cannot be divided: %w", failure, err)
	case divided:
		return true, nil
	case remedy == retryOrDivide:
		return false, s.readSamples(ctx, false, attempt)
	}
	return false, fmt.Errorf("%w; the request cannot be divided further", failure)
}

// readPart makes one request.
func (s *Source) readPart(ctx context.Context, sel selection, span series.Span, visit Visitor) (coverage.Coverage, error) {
	return s.fetch(ctx, query{matchers: sel.matchers, span: span}, func(ls labels.Labels, chunks []chunk.Chunk) error {
		// Mimir returns whole chunks.
		chunks, err := chunk.Clip(chunks, span.Mint, span.Maxt)
		if err == nil && len(chunks) > 0 {
			s.missedWindows = s.missedWindows || s.downsampledBefore != 0 && chunks[0].MinT < s.downsampledBefore
			err = visit(sel.withoutExternal(ls), chunks)
		}
		if err != nil {
			return httpretry.Permanent(err)
		}
		return nil
	})
}

// divide makes the requests for a selection smaller than one that has failed, and reports whether that was possible.
func (s *Source) divide(ctx context.Context, i int, span series.Span, r remedy) (bool, error) {
	length := span.Maxt - span.Mint + 1
	if r == divideSeries || length <= usualWindow {
		halves, err := s.halves(ctx, s.selections[i], span)
		if err != nil {
			return false, err
		}
		if halves != nil {
			s.selections = slices.Replace(s.selections, i, i+1, halves...)
			return true, nil
		}
	}

	if length <= minWindow {
		return false, nil
	}
	s.window = (length + 1) / 2
	return true, nil
}

// lookUp makes a request whose response decides only how the samples are read, and may therefore be incomplete.
func (s *Source) lookUp(ctx context.Context, attempt func() (coverage.Coverage, error)) error {
	_, err := s.caller(coverage.PartialQuery, false).Read(ctx, attempt)
	return err
}

// readSamples makes a request for samples, and records what its response lacks.
func (s *Source) readSamples(ctx context.Context, divisible bool, attempt func() (coverage.Coverage, error)) error {
	covered, err := s.caller(s.opts.Policy, divisible).Read(ctx, attempt)
	s.covered = s.covered.Merge(covered)
	return err
}

// caller returns the Caller for one request. If that is divisible, it soon returns the error of one that keeps being cut off.
func (s *Source) caller(policy coverage.Policy, divisible bool) apiclient.Caller {
	cuts := 0
	retries := httpretry.Budget{Timeout: s.retryTimeout, Delays: retryBackoff, Retrying: s.warnOfRetry}
	retries.GivesUp = func(_ int, err error) bool {
		if remedyFor(err) != retryOrDivide {
			return remedyFor(err) != retry
		}
		cuts++
		return divisible && cuts >= cutsBeforeDividing
	}
	server := apiclient.Client{URL: s.opts.URL, HTTP: s.opts.Client}
	return server.Caller(policy, retries)
}

func (s *Source) warnOfRetry(_ int, _ time.Duration, err error) {
	if time.Since(s.warned) >= warningInterval {
		s.warned = time.Now()
		s.opts.Warn(fmt.Sprintf("retrying a request to the source: %v", err))
	}
}
