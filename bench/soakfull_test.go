package main

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"
)

func TestKindsOfSeries(t *testing.T) {
	const begin, interval, rounds = 1_700_000_000_000, 15_000, 3
	for _, kind := range seriesKinds {
		g := &kindLoad{seriesKind: kind, begin: begin, interval: interval, rng: rand.New(rand.NewPCG(1, 1))}
		g.advance(1)
		g.advance(rounds)
		raw, err := s2.Decode(nil, g.request(7))
		require.NoError(t, err)
		var req prompb.WriteRequest
		require.NoError(t, req.Unmarshal(raw))
		require.Len(t, req.Timeseries, podMetrics)

		constant := 0
		for _, s := range req.Timeseries {
			require.Equal(t, kind.exemplars, len(s.Exemplars) == 1, kind.name)
			require.Equal(t, kind.longLabels, len(s.Labels[len(s.Labels)-1].Value) > 500, kind.name)
			if kind.buckets > 0 {
				require.Len(t, s.Histograms, rounds)
				h := s.Histograms[rounds-1].ToIntHistogram()
				require.NoError(t, h.Validate())
				require.Len(t, h.PositiveBuckets, kind.buckets)
				continue
			}
			require.Len(t, s.Samples, rounds)
			require.EqualValues(t, begin+rounds*interval, s.Samples[rounds-1].Timestamp)
			if s.Samples[0].Value == s.Samples[1].Value {
				constant++
			}
		}
		if kind.buckets == 0 && !kind.computed {
			require.Equal(t, podMetrics*6/10, constant, kind.name)
		} else {
			require.Zero(t, constant, kind.name)
		}
	}
}

func TestFullRunNoticesAnIncompleteSeries(t *testing.T) {
	const pods = 5
	s := serverOf(t, func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"status":"success","data":{"result":[{"metric":{},"value":[1,"%d"]}]}}`, pods)
	})
	r := &fullRun{watched: &watched{members: &members{nodes: []*server{s}}}, load: &kindLoad{round: 3}, pods: pods}
	require.NoError(t, r.verify(t.Context()))
	r.pods++
	require.EqualError(t, r.verify(t.Context()), "5 of 6 series of container_metric_0 have all 3 acknowledged samples")
}
