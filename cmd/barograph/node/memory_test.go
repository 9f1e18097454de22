package node

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	smallBudget = 32 << 20
	// wideBuckets make a series cost about 32 kB, so that about 500 fit into smallBudget.
	wideBuckets      = 1000
	seriesPerRequest = 50
)

// writeWide sends a wide histogram for each of some series, and returns the status and the body of the response.
func (r *running) writeWide(first int, at time.Time) (int, string) {
	h := &histogram.Histogram{
		Count: wideBuckets, PositiveSpans: []histogram.Span{{Length: wideBuckets}}, PositiveBuckets: make([]int64, wideBuckets),
	}
	h.PositiveBuckets[0] = 1
	var req prompb.WriteRequest
	for i := range seriesPerRequest {
		req.Timeseries = append(req.Timeseries, prompb.TimeSeries{
			Labels:     []prompb.Label{{Name: "__name__", Value: "wide"}, {Name: "i", Value: fmt.Sprint(first + i)}},
			Histograms: []prompb.Histogram{prompb.FromIntHistogram(at.UnixMilli(), h)},
		})
	}
	body, err := req.Marshal()
	require.NoError(r.t, err)
	resp, text := r.do(http.MethodPost, "/api/v1/write", string(snappy.Encode(nil, body)),
		"Content-Type", "application/x-protobuf", "Content-Encoding", "snappy")
	return resp.StatusCode, text
}

func TestHistogramsAreAdmittedByTheirCost(t *testing.T) {
	testenv.Slow(t)
	cfg := testConfig(t, "")
	cfg.memory = smallBudget
	r := start(t, cfg)
	accepted := 0
	fill := func() {
		for {
			status, text := r.writeWide(accepted, time.Now())
			if status != http.StatusNoContent {
				require.Equal(t, http.StatusBadRequest, status, text)
				require.Contains(t, text, "err-barograph-too-many-series")
				require.Contains(t, text, "memory for series")
				return
			}
			accepted += seriesPerRequest
			require.Less(t, accepted, 600)
		}
	}
	fill()
	require.GreaterOrEqual(t, accepted, 400)
	require.Contains(t, r.problem("series-limit-near").Text, "its memory for series")
	require.Contains(t, r.problem("limit-reached").Text, "active_series")

	// Alerts need the series of problems, which are new as well.
	fillWithFloats := func(name string) (int, string) {
		var lines strings.Builder
		for i := range 100 {
			fmt.Fprintf(&lines, "%s{i=\"%d\"} 1\n", name, i)
		}
		resp, text := r.do(http.MethodPost, "/api/v1/import/prometheus", lines.String())
		return resp.StatusCode, text
	}
	status, text := fillWithFloats("other")
	require.Equal(t, http.StatusBadRequest, status, text)
	status, text = fillWithFloats("barograph_problems")
	require.Less(t, status, http.StatusMultipleChoices, text)

	// A restart makes no room, since the series are still there.
	full := accepted
	require.NoError(t, r.stop())
	r = start(t, cfg)
	fill()
	require.Equal(t, full, accepted)
	status, text = r.writeWide(0, time.Now())
	require.Equal(t, http.StatusNoContent, status, text)
}

func TestExplicitSeriesLimitWinsWithWarnings(t *testing.T) {
	testenv.Slow(t)
	logFile, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, logFile.Close()) })
	logged := func() string {
		text, err := os.ReadFile(logFile.Name())
		require.NoError(t, err)
		return string(text)
	}

	cfg := testConfig(t, "barograph: {limits: {active_series: 1000000}}")
	cfg.memory, cfg.Logger = smallBudget, slog.New(slog.NewTextHandler(logFile, nil))
	r := start(t, cfg)
	require.Contains(t, logged(), "active_series allows more series than fit")
	for first := 0; first < 1200; first += seriesPerRequest {
		status, text := r.writeWide(first, time.Now())
		require.Equal(t, http.StatusNoContent, status, text)
	}
	r.problem("series-exceed-memory")

	require.NoError(t, r.stop())
	require.NotContains(t, logged(), "excess_bytes")
	r = start(t, cfg)
	require.Contains(t, logged(), "more series than fit into the memory budget. All of them were loaded")
	_, text := r.do(http.MethodGet, "/api/v1/status/tsdb", "")
	require.Contains(t, text, `{"name":"wide","value":1200}`)
}

func TestContainerThatShrinksIsAProblem(t *testing.T) {
	testenv.Slow(t)
	var limit atomic.Int64
	limit.Store(2 << 30)
	cfg := testConfig(t, "")
	cfg.memory, cfg.ContainerLimit = 1<<30, limit.Load
	r := start(t, cfg)
	_, text := r.do(http.MethodGet, "/api/v1/status/problems", "")
	require.NotContains(t, text, "memory-budget")

	limit.Store(512 << 20)
	require.Contains(t, r.problem("memory-budget-too-large").Text, "512MiB")
}
