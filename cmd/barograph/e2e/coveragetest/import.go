package coveragetest

import (
	"encoding/json"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/dirimport"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/urlsource"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

var reportedCause = regexp.MustCompile(`may be missing from the source \((\w+)\)`)

// importFromURL copies the node to a target that only counts samples.
func (r reading) importFromURL() outcome {
	r.local = true
	var (
		target countingTarget
		out    strings.Builder
	)
	err := dirimport.Run(r.t.Context(), dirimport.Options{
		Source: &urlsource.Options{
			URL: r.server(""), Client: r.opts.Client, RetryTimeout: time.Second,
			Selectors: [][]*labels.Matcher{{labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, "some")}},
		},
		Server: dirimport.Server{URL: &url.URL{Scheme: "http", Host: "target"}, Client: &http.Client{Transport: &target}},
		Span:   &series.Span{Mint: r.old.Add(-time.Hour).UnixMilli(), Maxt: r.old.Add(time.Hour).UnixMilli()},
		Err:    &out, AllowMissing: r.allowMissing,
	})

	report := out.String()
	if err != nil {
		report = err.Error()
	}
	var covered coverage.Coverage
	for _, match := range reportedCause.FindAllStringSubmatch(report, -1) {
		covered.Missing = append(covered.Missing, coverage.Missing{Cause: coverage.Cause(match[1])})
	}

	got := r.classify(int(target.samples.Load()), covered)
	switch {
	case err == nil:
		return got
	case got == warns && !strings.Contains(report, "run the"): // It has not stopped early.
		return failsAtEnd
	}
	r.t.Logf("the import has stopped: %s", report)
	return classifyFailure(report)
}

// countingTarget is a server that has only the endpoint for chunks.
type countingTarget struct{ samples atomic.Int64 }

// RoundTrip implements http.RoundTripper.
func (c *countingTarget) RoundTrip(req *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	var data any = bulk.Target{Newest: math.MaxInt64}
	switch {
	case req.URL.Path != bulk.Path:
		w.WriteHeader(http.StatusNotFound)
	case req.Method == http.MethodPost:
		body, _ := io.ReadAll(req.Body) // It is in memory.
		all, err := bundle.Decode(body, nil)
		if err != nil {
			return nil, err
		}

		var result bulk.Result
		for _, s := range all {
			result.Samples += chunk.CountSamples(s.Chunks)
		}
		c.samples.Add(result.Samples)
		data = result
	}

	if err := json.NewEncoder(w).Encode(envelope{Data: data}); err != nil {
		return nil, err
	}
	return w.Result(), nil
}
