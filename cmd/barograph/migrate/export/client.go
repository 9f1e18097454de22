package export

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/exportapi"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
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

// caller returns a Caller that retries, and says so.
func (c client) caller(policy coverage.Policy) apiclient.Caller {
	return c.server().Caller(policy, httpretry.Budget{
		Attempts: maxAttempts, Delays: c.opts.Retry,
		Retrying: func(_ int, delay time.Duration, err error) {
			fmt.Fprintf(c.opts.Out, "retrying in %s: %v\n", delay, err)
		},
	})
}

func (c client) server() *apiclient.Client {
	return &apiclient.Client{URL: c.opts.URL, HTTP: c.opts.Client}
}

// get sends a request once, and returns the whole response.
func (c client) get(ctx context.Context, path string, query url.Values) (http.Header, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	resp, err := c.server().Do(ctx, apiclient.Request{Path: path, Query: query}, apiclient.Limits{Timeout: apiclient.NoTimeout, MaxBytes: bundle.MaxBytes})
	switch {
	case resp == nil:
		return nil, nil, apiclient.WithoutURL(err)
	case resp.StatusCode != http.StatusOK:
		err := fmt.Errorf("the server responded with status %d: %.500s", resp.StatusCode, resp.Text())
		return nil, nil, httpretry.WithStatus(err, resp.StatusCode, resp.Header)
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
	_, err := c.server().Caller(apiclient.NoSamples, httpretry.Once()).Read(ctx, func() (coverage.Coverage, error) {
		return c.getJSON(ctx, "/api/v1/status/user", nil, &status)
	})
	if httpretry.Status(err) == http.StatusNotFound {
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
		query := url.Values{"end": {exportapi.FormatTime((middle+1)*dayMillis - 1)}, "limit": {"1"}}
		var names []string

		// Only a part of that time may belong to the export, so the caller checks the coverage.
		covered, err := c.caller(coverage.PartialQuery).Read(ctx, func() (coverage.Coverage, error) {
			return c.getJSON(ctx, "/api/v1/labels", query, &names)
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

// page returns the selected series of width smallest shards, beginning with the first. It refuses an incomplete response, unless
// Options.AllowMissing accepts that.
func (c client) page(ctx context.Context, span series.Span, first, width int) (p page, err error) {
	request := exportapi.Request{Selectors: c.opts.Selectors, Span: span, First: first, Width: width}
	p.coverage, err = c.caller(apiclient.CommandPolicy(c.opts.AllowMissing)).Read(ctx, func() (covered coverage.Coverage, _ error) {
		header, body, err := c.get(ctx, api.ExportPath, request.Query())
		if err != nil {
			return covered, err
		}
		p.series, covered, err = exportapi.Decode(header, body)
		return covered, err
	})
	if httpretry.Status(err) == http.StatusNotFound {
		err = fmt.Errorf("the server has no %s; upgrade it to the release of this command", api.ExportPath)
	}
	return p, err
}
