package compare

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/barograph-db/barograph/storage/coverage"
)

func TestMain(m *testing.M) {
	retryBackoff.Max = retryBackoff.Initial // All attempts then take half a second.
	goleak.VerifyTestMain(m)
}

// oneSeries answers as a server with one sample of the metric m. intercept may answer the queries for its count instead.
func oneSeries(t *testing.T, intercept func(http.ResponseWriter) bool) Server {
	return oneMetric(t, func(w http.ResponseWriter, query string) bool {
		return strings.HasPrefix(query, "count_over_time({") && intercept != nil && intercept(w)
	})
}

// oneMetric is oneSeries with an intercept that may answer any query.
func oneMetric(t *testing.T, intercept func(w http.ResponseWriter, query string) bool) Server {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		query := r.FormValue("query")
		switch {
		case strings.HasSuffix(r.URL.Path, "/values"):
			fmt.Fprint(w, `{"status":"success","data":["m"]}`)
		case strings.HasSuffix(r.URL.Path, "/labels"):
			fmt.Fprint(w, `{"status":"success","data":["__name__"]}`)
		case strings.HasSuffix(r.URL.Path, "/status/user"):
			fmt.Fprint(w, `{"status":"success","data":{}}`)
		case query == "" || strings.HasPrefix(query, "label_set"):
			http.Error(w, "unknown", http.StatusBadRequest)
		case intercept(w, query):
		default:
			fmt.Fprint(w, `{"status":"success","data":{"result":[{"metric":{},"value":[1,"1"]}]}}`)
		}
	}))
	t.Cleanup(server.Close)
	address, err := url.Parse(server.URL)
	require.NoError(t, err)
	return Server{URL: address, Client: server.Client()}
}

// compareWith compares an hour, and returns the JSON output.
func compareWith(t *testing.T, source Server) (findings []Finding, summary Summary, _ error) {
	var out strings.Builder
	opts := Options{Source: source, Barograph: oneSeries(t, nil), Start: utc(day + hour), End: utc(day + 2*hour)}
	_, err := Run(t.Context(), opts, NewJSONPrinter(&out))

	var report struct {
		Findings []Finding
		Summary  Summary
	}
	require.NoError(t, json.Unmarshal([]byte(out.String()), &report), out.String())
	return report.Findings, report.Summary, err
}

// Totals lack these labels, and raw samples have them. A sum of NaN makes the comparison read those.
func TestSeriesWithMetadataLabels(t *testing.T) {
	withMetadata := func(w http.ResponseWriter, query string) bool {
		const labels = `{"__name__":"m","__temporality__":"delta","__type__":"gauge","__unit__":"seconds"}`
		switch {
		case strings.HasPrefix(query, "sum_over_time"):
			fmt.Fprint(w, `{"status":"success","data":{"result":[{"metric":{},"value":[1,"NaN"]}]}}`)
		case strings.HasPrefix(query, "{"):
			fmt.Fprintf(w, `{"status":"success","data":{"result":[{"metric":%s,"values":[[%d,"NaN"]]}]}}`, labels, (day+2*hour)/1000-1)
		default:
			return false
		}
		return true
	}

	var out strings.Builder
	opts := Options{Source: oneMetric(t, withMetadata), Barograph: oneMetric(t, withMetadata), Start: utc(day + hour), End: utc(day + 2*hour)}
	_, err := Run(t.Context(), opts, NewJSONPrinter(&out))
	require.NoError(t, err)
	require.NotContains(t, out.String(), "fewer samples")
}

func TestTemporaryFailuresAreRetried(t *testing.T) {
	var requests atomic.Int64
	_, summary, err := compareWith(t, oneSeries(t, func(w http.ResponseWriter) bool {
		switch requests.Add(1) {
		case 1:
			http.Error(w, "too many outstanding requests", http.StatusTooManyRequests)
		case 2:
			fmt.Fprint(w, `{"status":"success","data":{"result":[`)
		case 3:
			panic(http.ErrAbortHandler)
		case 4:
			http.Error(w, "a store is restarting", http.StatusInternalServerError)
		default:
			return false
		}
		return true
	}))
	require.NoError(t, err)
	require.True(t, summary.Agree)
	require.Equal(t, Count{Series: 1, Samples: 1}, summary.Source)
}

func TestWhatCannotBeCheckedFails(t *testing.T) {
	for want, response := range map[string]struct {
		status int
		body   string
	}{
		"the response is partial": {http.StatusOK, `{"status":"success","isPartial":true,"data":{"result":[]}}`},
		"a store is down":         {http.StatusOK, `{"status":"success","warnings":["a store is down"],"data":{"result":[]}}`},
		"read the response":       {http.StatusOK, `<html>`},
		"corrupt block":           {http.StatusInternalServerError, `{"error":"corrupt block"}`},
		"too many samples":        {http.StatusUnprocessableEntity, `{"error":"too many samples"}`},
		"the source has no":       {http.StatusOK, `{"status":"success","data":{"result":[]}}`},
	} {
		findings, summary, err := compareWith(t, oneSeries(t, func(w http.ResponseWriter) bool {
			http.Error(w, response.body, response.status)
			return true
		}))
		require.NoError(t, err, want)
		require.False(t, summary.Agree, want)
		last := findings[len(findings)-1]
		require.Equal(t, Unchecked, last.Status, want)
		require.Contains(t, last.Detail, want)
	}
}

func TestCoverageOverridesWarnings(t *testing.T) {
	for name, tc := range map[string]struct {
		covered  coverage.Coverage
		warnings string
	}{
		"complete with a warning": {warnings: `["about something else"]`},
		"incomplete without one":  {covered: coverage.Lacking(coverage.Missing{Cause: coverage.Lost}), warnings: "[]"},
	} {
		_, summary, err := compareWith(t, oneSeries(t, func(w http.ResponseWriter) bool {
			tc.covered.SetHeaders(w.Header())
			fmt.Fprintf(w, `{"status":"success","warnings":%s,"data":{"result":[{"metric":{},"value":[1,"1"]}]}}`, tc.warnings)
			return true
		}))
		require.NoError(t, err, name)
		require.Equal(t, tc.covered.Complete(), summary.Agree, name)
	}
}

func TestDenialEndsTheComparison(t *testing.T) {
	_, summary, err := compareWith(t, oneSeries(t, func(w http.ResponseWriter) bool {
		http.Error(w, "the token has expired", http.StatusUnauthorized)
		return true
	}))
	require.ErrorIs(t, err, errDenied)
	require.False(t, summary.Agree)
	require.Contains(t, summary.Error, "the token has expired")
}

func TestText(t *testing.T) {
	var out strings.Builder
	p := NewTextPrinter(&out)
	at := time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)
	require.NoError(t, p.Begin(Header{Source: "http://old", Barograph: "http://new", Start: at.Add(-time.Hour), End: at}))
	for _, f := range []Finding{
		{
			Status: Unexplained, Metric: "odd\nname", Day: "2026-03-02", Series: 2, Examples: []string{"an example"},
			Source: Count{Series: 2, Samples: 9}, Barograph: Count{Series: 1, Samples: 1},
		},
		{Status: Unchecked, Where: "a.yml: rule A\nOK: forged", Query: "up\x1b", Time: at, Detail: "an error"},
		{Status: Expected, Reason: OwnMetrics, Metric: "up", Day: "2026-03-02"},
	} {
		require.NoError(t, p.Print(f))
	}
	require.NoError(t, p.End(Summary{Source: Count{Series: 2, Samples: 9}, Unexplained: 1, Unchecked: 1}))

	require.Equal(t, `Comparing Barograph at http://new with the source at http://old
from 2026-03-02T11:00:00Z to 2026-03-02T12:00:00Z.

DIFFERENT  "odd\nname" on 2026-03-02
  the source has 2 series with 9 samples; Barograph has 1 series with 1 sample
  an example
  and 1 more series

NOT CHECKED  a.yml: rule A\nOK: forged at 2026-03-02T12:00:00Z
  query: up\x1b
  an error

Expected differences:
  own-metrics: Only Barograph has its own metrics.
    1 day of a metric, such as up on 2026-03-02

Source:    9 samples, up to 2 series a day
Barograph: 0 samples, up to 0 series a day
FAILED: 1 unexplained difference, and 1 not checked.
`, out.String())
}
