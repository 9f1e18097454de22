package exportapi

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// Request selects one page.
type Request struct {
	// Selectors are alternatives. Without any, all series are selected.
	Selectors []string
	Span      series.Span
	// First is the first of the smallest shards, and Width their number, which comes from a Pager.
	First, Width int
}

// Query returns the parameters of the request.
func (r Request) Query() url.Values {
	return url.Values{
		"match[]": r.Selectors,
		"start":   {FormatTime(r.Span.Mint)},
		"end":     {FormatTime(r.Span.Maxt)},
		"shard":   {strconv.Itoa(r.First / r.Width)},
		"shards":  {strconv.Itoa(api.MaxExportShards / r.Width)},
	}
}

// FormatTime formats a timestamp exactly, for the API or for a flag.
func FormatTime(t int64) string { return time.UnixMilli(t).UTC().Format(time.RFC3339Nano) }

// TooLarge reports whether a request has failed because its series do not fit into one response.
func TooLarge(err error) bool { return httpretry.Status(err) == http.StatusUnprocessableEntity }

// Decode returns the series of a successful response, and its coverage.
func Decode(header http.Header, body []byte) ([]chunk.Series, coverage.Coverage, error) {
	// A proxy may turn a cut response into one that is framed correctly.
	if header.Get(api.ChecksumHeader) != api.Checksum(body) {
		return nil, coverage.Coverage{}, fmt.Errorf("the response is incomplete or damaged: it does not match its header %s", api.ChecksumHeader)
	}

	covered, err := pageCoverage(header)
	if err != nil {
		return nil, covered, err
	}
	all, err := bundle.Decode(body, nil)
	return all, covered, err
}

// pageCoverage returns the coverage of a response with chunks, with the server's reason as its first warning.
func pageCoverage(header http.Header) (coverage.Coverage, error) {
	covered, err := coverage.FromResponse(header, coverage.Coverage{}, nil)
	reason := header.Get(api.MissingHeader)
	if err != nil || reason == "" {
		return covered, err
	}

	// Older servers send only the reason, so all of their causes count as a loss.
	if covered.Complete() {
		covered = coverage.Lacking(coverage.Missing{Cause: coverage.Lost, Span: series.Always()})
	}
	covered.Missing[0].Warning = reason
	return covered, nil
}
