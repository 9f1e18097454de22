package export

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/apiclient"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/backoff"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/envelope"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxAttempts is how often a request is sent. With the default delays, that outlasts two minutes of downtime.
	maxAttempts = 9
	// requestTimeout leaves time for the server's queue, for its query timeout, and for a slow link.
	requestTimeout = 10 * time.Minute
)

// client reads from the server.
type client struct{ opts *Options }

// statusError is a response with another status than 200.
type statusError struct {
	status int
	text   string
}

func (e *statusError) Error() string {
	return fmt.Sprintf("the server responded with status %d: %s", e.status, e.text)
}

// hasStatus reports whether an error is a response with that status.
func hasStatus(err error, status int) bool {
	refusal, ok := errors.AsType[*statusError](err)
	return ok && refusal.status == status
}

// get sends a request once, and returns the whole response.
func (c client) get(ctx context.Context, path string, query url.Values) (http.Header, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	server := apiclient.Client{URL: c.opts.URL, HTTP: c.opts.Client}
	resp, err := server.Do(ctx, apiclient.Request{Path: path, Query: query}, apiclient.Limits{Timeout: apiclient.NoTimeout, MaxBytes: bundle.MaxBytes})
	switch {
	case resp == nil:
		return nil, nil, apiclient.WithoutURL(err)
	case resp.StatusCode != http.StatusOK:
		return nil, nil, &statusError{status: resp.StatusCode, text: fmt.Sprintf("%.500s", resp.Text())}
	case err != nil:
		return nil, nil, fmt.Errorf("read the response: %w", err)
	case resp.Truncated:
		return nil, nil, fmt.Errorf("the response is larger than %d MiB", bundle.MaxBytes>>20)
	}
	return resp.Header, resp.Body, nil
}

// getJSON sends a request once, decodes the data of its response, and returns its coverage.
func (c client) getJSON(ctx context.Context, path string, query url.Values, data any) (coverage.Coverage, error) {
	header, body, err := c.get(ctx, path, query)
	if err != nil {
		return coverage.Coverage{}, err
	}
	response := envelope.Response{Data: data}
	if err := json.Unmarshal(body, &response); err != nil || response.Status != envelope.StatusSuccess {
		return coverage.Coverage{}, fmt.Errorf("unexpected response from %s: %.100q", path, body)
	}
	return apiclient.CoverageOf(header, body)
}

// retry repeats a request until it succeeds, the server refuses it for good, or the attempts are used up.
func (c client) retry(ctx context.Context, request func() error) error {
	return backoff.Retry(ctx, request, func(failures int, err error) (time.Duration, error) {
		refusal, ok := errors.AsType[*statusError](err)
		permanent := ok && refusal.status < http.StatusInternalServerError && refusal.status != http.StatusTooManyRequests
		if permanent || failures == maxAttempts {
			return 0, err
		}

		delay := c.opts.Retry.Delay(failures)
		fmt.Fprintf(c.opts.Out, "retrying in %s: %v\n", delay, err)
		return delay, nil
	})
}

// userStatus is what the server says about the user, and about its retention.
type userStatus struct {
	Name, Scope string
	Retention   struct {
		RawSeconds float64
		Tiers      []struct{}
	}
}

// user returns the status of the user. It does not retry, so that a wrong URL is reported at once.
func (c client) user(ctx context.Context) (userStatus, error) {
	var status userStatus
	_, err := c.getJSON(ctx, "/api/v1/status/user", nil, &status)
	if hasStatus(err, http.StatusNotFound) {
		err = errors.New("this is not a Barograph node; check --url")
	}
	if err != nil {
		return status, fmt.Errorf("%s: %w", c.opts.URL, err)
	}
	return status, nil
}

// oldestDay returns the beginning of the first day on which the user may have samples, or of the day that contains maxt.
// earlier is the coverage of the time before, which may only seem to be empty.
func (c client) oldestDay(ctx context.Context, maxt int64) (_ int64, earlier coverage.Coverage, _ error) {
	// No retention reaches back to the year 1600.
	const earliestDay = -135_000

	// The labels of all series up to a time can only grow with that time, so the first day with any is found by bisection.
	dayMillis := day.Milliseconds()
	low, high := int64(earliestDay), series.Aligned(maxt, dayMillis).Mint/dayMillis
	for low < high {
		middle := low + (high-low)/2
		query := url.Values{"end": {timeParameter((middle+1)*dayMillis - 1)}, "limit": {"1"}}
		var names []string
		var covered coverage.Coverage
		err := c.retry(ctx, func() (err error) {
			covered, err = c.getJSON(ctx, "/api/v1/labels", query, &names)
			return err
		})
		if err != nil {
			return 0, earlier, fmt.Errorf("find the oldest samples: %w", err)
		}
		if len(names) > 0 {
			high = middle
		} else {
			low, earlier = middle+1, covered
		}
	}
	return low * dayMillis, earlier, nil
}

// page is the series of one shard and time range.
type page struct {
	series   []chunk.Series
	coverage coverage.Coverage
}

// page returns the selected series of width smallest shards, beginning with the first.
func (c client) page(ctx context.Context, span series.Span, first, width int) (page, error) {
	query := url.Values{
		"match[]": c.opts.Selectors,
		"start":   {timeParameter(span.Mint)},
		"end":     {timeParameter(span.Maxt)},
		"shard":   {strconv.Itoa(first / width)},
		"shards":  {strconv.Itoa(api.MaxExportShards / width)},
	}
	var p page
	err := c.retry(ctx, func() error {
		header, body, err := c.get(ctx, api.ExportPath, query)
		if err != nil {
			return err
		}
		// A proxy may turn a cut response into one that is framed correctly.
		if header.Get(api.ChecksumHeader) != api.Checksum(body) {
			return fmt.Errorf("the response is incomplete or damaged: it does not match its header %s", api.ChecksumHeader)
		}
		p.coverage, err = pageCoverage(header)
		if err != nil {
			return err
		}
		p.series, err = bundle.Decode(body, nil)
		return err
	})
	if hasStatus(err, http.StatusNotFound) {
		err = fmt.Errorf("the server has no %s; upgrade it to the release of this command", api.ExportPath)
	}
	return p, err
}

// pageCoverage returns the coverage of a response with chunks, with the server's reason as its first warning.
func pageCoverage(header http.Header) (coverage.Coverage, error) {
	covered, err := coverage.FromResponse(header, coverage.Coverage{}, nil)
	reason := header.Get(api.MissingHeader)
	if err != nil || reason == "" {
		return covered, err
	}

	// Older servers send only the reason, and an export treats all of their causes like a loss.
	if covered.Complete() {
		covered = coverage.Lacking(coverage.Missing{Cause: coverage.Lost, Span: series.Always()})
	}
	covered.Missing[0].Warning = reason
	return covered, nil
}

func timeParameter(t int64) string { return time.UnixMilli(t).UTC().Format(time.RFC3339Nano) }
