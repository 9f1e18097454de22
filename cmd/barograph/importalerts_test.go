package main

import (
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/common/promslog"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"
	"github.com/prometheus/prometheus/tsdb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The import of a Prometheus directory begins with the last sample of each alert, and then the rest of their last hour,
// whether these are in a block or in the WAL.
func TestImportSendsAlertStatesFirst(t *testing.T) {
	const (
		minute = int64(time.Minute / time.Millisecond)
		end    = 300 * minute
	)
	dir := t.TempDir()
	db, err := tsdb.Open(dir, promslog.NewNopLogger(), nil, tsdb.DefaultOptions(), nil)
	require.NoError(t, err)
	db.DisableCompactions()
	for at := minute; at <= end; at += minute {
		app := db.Appender(t.Context())
		add := func(v float64, ls ...string) {
			_, err := app.Append(0, labels.FromStrings(ls...), at, v)
			require.NoError(t, err)
		}
		add(1, "__name__", "up")
		for name, last := range map[string]int64{"Active": end, "Resolved": end - 40*minute, "Unmarked": end - 10*minute, "Old": end - 61*minute} {
			if at == last && name == "Resolved" {
				add(math.Float64frombits(value.StaleNaN), "__name__", alertStateMetric, "alertname", name)
			} else if at <= last {
				add(60, "__name__", alertStateMetric, "alertname", name)
			}
		}
		require.NoError(t, app.Commit())
		if at == end-30*minute {
			require.NoError(t, db.CompactHead(tsdb.NewRangeHead(db.Head(), minute, at)))
		}
	}
	require.NoError(t, db.Close())

	requests := make(chan map[string][]writev2.Sample, 100) // by alert name
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		body, err := s2.Decode(nil, body)
		var request writev2.Request
		if !assert.NoError(t, err) || !assert.NoError(t, request.Unmarshal(body)) {
			return
		}
		samples := map[string][]writev2.Sample{}
		for _, s := range request.Timeseries {
			samples[request.Symbols[s.LabelsRefs[len(s.LabelsRefs)-1]]] = s.Samples
		}
		requests <- samples
		w.WriteHeader(http.StatusNoContent)
	}))
	defer server.Close()
	code, out, errOut := do("import", "--url="+server.URL, dir)
	require.Zero(t, code, errOut)
	require.Contains(t, out, "sent 1389 samples", "samples that are sent twice count once")

	first, second := <-requests, <-requests
	require.Len(t, first, 3)
	require.Equal(t, []writev2.Sample{{Timestamp: end, Value: 60}}, first["Active"])
	for name, at := range map[string]int64{"Resolved": end - 40*minute, "Unmarked": end + 1} {
		require.Len(t, first[name], 1)
		require.Equal(t, at, first[name][0].Timestamp, name)
		require.True(t, value.IsStaleNaN(first[name][0].Value), name)
	}
	require.Len(t, second, 3)
	require.Len(t, second["Active"], 60)
}
