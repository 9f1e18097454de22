package main

import (
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Refused requests are repeated, so each series arrives in order and without a gap.
func TestSendersRetry(t *testing.T) {
	const shards, batch, rounds = 8, 50, 3
	var mu sync.Mutex
	times, requests := map[string][]int64{}, 0
	s := serverOf(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		raw, err := s2.Decode(nil, body)
		var req prompb.WriteRequest
		if !assert.NoError(t, err) || !assert.NoError(t, req.Unmarshal(raw)) {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		if requests++; requests%4 == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		for _, ts := range req.Timeseries {
			name := (&prompb.TimeSeries{Labels: ts.Labels}).String()
			times[name] = append(times[name], ts.Samples[0].Timestamp)
		}
	})
	load := newSenders([]*server{s}, shards, batch, 1)
	require.NoError(t, load.run(t.Context(), shards, rounds))
	require.EqualValues(t, shards*batch*rounds, load.acked.Load())
	require.EqualValues(t, requests-shards*rounds, load.refused.Load())
	stored := 0
	for name, all := range times {
		for i := range all[1:] {
			require.EqualValues(t, 10, all[i+1]-all[i], name)
		}
		stored += len(all)
	}
	require.Equal(t, shards*batch*rounds, stored)
}

func TestSendersReportDroppedSamples(t *testing.T) {
	s := serverOf(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTooManyRequests) })
	require.ErrorContains(t, newSenders([]*server{s}, 1, 10, 1).run(t.Context(), 1, 1), "status 429")
}

func TestRetryPolicies(t *testing.T) {
	const retryAfter, backoff = 2 * time.Second, time.Second
	policies, err := parseRetryPolicies("obey,ignore")
	require.NoError(t, err)
	obey, ignore := policies[0], policies[1]
	require.Equal(t, retryAfter, obey.delay(retryAfter, backoff))
	require.Equal(t, backoff, obey.delay(0, backoff))
	require.Equal(t, minBackoff, ignore.delay(retryAfter, backoff))

	_, err = parseRetryPolicies("obey,")
	require.ErrorContains(t, err, "must be obey or ignore")
}
