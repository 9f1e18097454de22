package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/intake"
)

// A backfill stores the series that its rules would, whatever the node does to received samples.
func TestBackfillIsNotRelabeled(t *testing.T) {
	p := servingWithoutOwnMetrics(t, `receive_relabel_configs:
- {source_labels: [__name__], regex: second, action: drop}
- {regex: made, action: labeldrop}`)
	rules := fileWith(t, `groups: [{name: g, interval: 1m, rules: [
  {record: first, expr: 'label_replace(vector(2), "__temporality__", "delta", "", "")', labels: {made: here}},
  {record: second, expr: 'first * 3'}]}]`)
	end := time.Now().Add(-time.Minute).Truncate(time.Second)

	for range 2 { // It is safe to repeat.
		code, out, errOut := do("rules", "backfill", "--url="+p.url, "--window=25m", fmt.Sprint("--start=", end.Add(-time.Hour).Unix()), fmt.Sprint("--end=", end.Unix()), rules)
		require.Zero(t, code, errOut)
		require.Empty(t, errOut)
		require.Contains(t, out, "wrote 120 samples of 120 evaluations")
		require.Equal(t, []string{"120"}, p.valuesAt(`sum_over_time(first{made="here", __temporality__=""}[2h])`, end))
		require.Equal(t, []string{"360"}, p.valuesAt(`sum_over_time(second{made="here"}[2h])`, end))
	}

	code, out, errOut := do("rules", "backfill", "--url="+p.url, "--start=3600", "--end=7200", rules)
	require.Equal(t, 1, code)
	require.Contains(t, out, "wrote 0 samples")
	require.Contains(t, errOut, "the server rejected 60 samples: err-barograph-too-old")
}

// The node gets relabeling rules while a backfill uses remote write.
func TestBackfillFailsIfSamplesAreDropped(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.Path == "/api/v1/write" {
			w.Header().Set(intake.SamplesDroppedHeader, "1")
		}
		_, _ = io.WriteString(w, `{"status":"success","data":{"resultType":"matrix","result":[{"metric":{},"values":[[3600,"1"]]}]}}`)
	}))
	defer func() {
		http.DefaultTransport.(*http.Transport).CloseIdleConnections()
		server.CloseClientConnections()
		server.Close()
	}()

	rules := fileWith(t, "groups: [{name: g, rules: [{record: r, expr: x}]}]")
	code, out, errOut := do("rules", "backfill", "--url="+server.URL, "--start=0", "--end=3600", "--step=1m", rules)
	require.Equal(t, 1, code)
	require.Contains(t, out, "wrote 0 samples")
	require.Contains(t, errOut, "receive_relabel_configs dropped 1 sample")
}
