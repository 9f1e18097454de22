package services

import (
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"
)

// lastCounts returns the sum of the last values of each metric that an audience gets. That of a native histogram is its count.
func lastCounts(t *testing.T, a Audience) map[string]float64 {
	f := New(2, time.Unix(1_800_000_000, 0), 1)
	counts := map[string]float64{}
	for request, err := range f.Requests(f.Recent, f.Recent.Add(10*time.Minute)) {
		require.NoError(t, err)
		if !request.IsFor(a) {
			continue
		}
		body, err := s2.Decode(nil, request.Body)
		require.NoError(t, err)
		var decoded prompb.WriteRequest
		require.NoError(t, decoded.Unmarshal(body))

		for _, s := range decoded.Timeseries {
			name := s.Labels[0].Value
			if len(s.Samples) > 0 {
				counts[name] += s.Samples[len(s.Samples)-1].Value
				continue
			}
			h := s.Histograms[len(s.Histograms)-1].ToIntHistogram()
			require.NoError(t, h.Validate())
			counts[name] += float64(h.Count)
		}
	}
	return counts
}

func TestAllKindsOfHistogramCountTheSameRequests(t *testing.T) {
	with, without := lastCounts(t, WithCustomBuckets), lastCounts(t, WithoutCustomBuckets)
	requests := with["http_duration_seconds_count"]
	require.Positive(t, requests)

	require.Equal(t, requests, with["rpc_duration_seconds"])
	require.Equal(t, requests, with["db_duration_seconds"])
	require.Equal(t, requests, without["db_duration_seconds_count"])
	require.NotContains(t, with, "db_duration_seconds_count")
	require.NotContains(t, without, "db_duration_seconds")
}

func TestQueriesParseAndHaveDistinctNames(t *testing.T) {
	names := map[string]bool{}
	for _, family := range Families() {
		for _, q := range family.Queries {
			_, err := parser.NewParser(parser.Options{EnableExperimentalFunctions: true}).ParseExpr(q.Expr)
			require.NoError(t, err, q.Name)
			require.NotContains(t, names, q.Name)
			names[q.Name] = true
		}
	}

	require.Contains(t, names, RequestRate)
	for _, pair := range Equivalents {
		require.Contains(t, names, pair[0])
		require.Contains(t, names, pair[1])
	}
}
