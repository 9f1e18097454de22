package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

const (
	dropNoise   = "[{source_labels: [__name__], regex: noise, action: drop}]"
	noisyGroups = `{"status": "success", "data": [{"labels": {"job": "batch"},
		"signal": {"type": "GAUGE", "metrics": [{"value": "1"}]},
		"noise": {"type": "GAUGE", "metrics": [{"labels": {"i": "a"}, "value": "1"}, {"labels": {"i": "b"}, "value": "1"}]}}]}`
)

func TestImportsCountDroppedSamples(t *testing.T) {
	p := servingWithoutOwnMetrics(t, "receive_relabel_configs: "+dropNoise)

	code, out, errOut := do("import", "--url="+p.url, fileWith(t, "signal 1\nnoise{i=\"a\"} 1\nnoise{i=\"b\"} 1\n"))
	require.Zero(t, code, errOut)
	require.Contains(t, out, "stored 1 sample of 3 lines\nthe server's relabeling rules dropped 2 samples\n")

	for range 3 { // A node has a fast path for a push that is like the one before.
		code, out, errOut = do("import", "--url="+p.url, fileWith(t, noisyGroups))
		require.Zero(t, code, errOut)
		require.Equal(t, "pushed 1 groups\nthe server's relabeling rules dropped 2 samples\n", out)
	}

	// The import of a directory sends its exemplars by remote write.
	node := p.destination()
	defer node.Client.HTTP.CloseIdleConnections()
	now := time.Now().UnixMilli()
	require.NoError(t, node.Write(t.Context(), []prompb.TimeSeries{{
		Labels:    []prompb.Label{{Name: "__name__", Value: "noise"}},
		Samples:   []prompb.Sample{{Timestamp: now - 1}, {Timestamp: now}},
		Exemplars: []prompb.Exemplar{{Labels: []prompb.Label{{Name: "trace_id", Value: "1"}}, Timestamp: now}},
	}}))
	samples, exemplars := node.Dropped()
	require.EqualValues(t, 2, samples)
	require.EqualValues(t, 1, exemplars)
}

func TestImportCountsSamplesThatThePushJobDrops(t *testing.T) {
	port := loopback.Address()
	job := fmt.Sprintf("scrape_configs: [{job_name: push, honor_labels: true, static_configs: [{targets: [%q]}], metric_relabel_configs: %s}]", port, dropNoise)
	p := servingWithoutOwnMetrics(t, job, "--push.listen-address="+port)

	code, out, errOut := do("import", "--url="+p.url, fileWith(t, noisyGroups))
	require.Zero(t, code, errOut)
	require.Equal(t, "pushed 1 groups\nthe server's relabeling rules dropped 2 samples\n", out)
}
