package slo

import (
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/stretchr/testify/require"
)

func TestQueriesAreValid(t *testing.T) {
	names := map[string]bool{}
	for _, family := range Families() {
		for _, q := range family.Queries {
			_, err := parser.NewParser(parser.Options{}).ParseExpr(q.Expr)
			require.NoError(t, err, q.Name)
			require.False(t, names[q.Name], q.Name)
			names[q.Name] = true
		}
	}
	for _, pair := range Extended {
		require.True(t, names[pair[0]] && names[pair[1]], pair)
	}
}

func TestPodsAreReplacedDaily(t *testing.T) {
	const days = 3
	f := New(1, days*day, time.Unix(1_800_000_000, 0), 1)

	pods, samples, markers := map[string]bool{}, 0, 0
	for _, span := range [][2]time.Time{{f.Start, f.Recent}, {f.Recent, f.End}} {
		for body, err := range f.Requests(span[0], span[1]) {
			require.NoError(t, err)
			raw, err := s2.Decode(nil, body)
			require.NoError(t, err)
			var request prompb.WriteRequest
			require.NoError(t, request.Unmarshal(raw))

			for _, s := range request.Timeseries {
				if s.Labels[0].Value != "pod_requests_total" {
					continue
				}
				pods[s.Labels[len(s.Labels)-1].Value] = true
				samples += len(s.Samples)
				if value.IsStaleNaN(s.Samples[len(s.Samples)-1].Value) {
					markers++
				}
			}
		}
	}
	require.Len(t, pods, days+1)
	require.Equal(t, days*len(statuses), markers)
	require.Equal(t, len(statuses)*int(days*day/Interval), samples-markers)
}
