package limit

import (
	"context"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestSamplesPerSecond(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l, err := New(Options{}, nil)
		require.NoError(t, err)
		send := func(name string, rate, n int) error {
			return l.AdmitSamples(scope.WithUser(t.Context(), &scope.User{Name: name, Limits: scope.Limits{SamplesPerSecond: rate}}), n)
		}
		require.NoError(t, send("a", 100, 2000), "a request may be larger than the burst")
		e := ingest.AsError(send("a", 100, 1))
		require.Equal(t, ingest.TooManyUserSamples, e.Reason)
		require.InDelta(t, 10, e.RetryAfter.Seconds(), 0.1)
		require.NoError(t, send("b", 100, 1))
		require.NoError(t, l.AdmitSamples(t.Context(), 1e9))
		time.Sleep(e.RetryAfter)
		require.NoError(t, send("a", 100, 1))

		accepted := 0
		for range 1000 {
			time.Sleep(time.Second)
			if send("a", 100, 2000) == nil {
				accepted += 2000
			}
		}
		require.InDelta(t, 100_000, accepted, 2000)
		require.EqualValues(t, accepted+2001, testutil.ToFloat64(l.metrics.samples.WithLabelValues("a")))
		require.NoError(t, send("a", 0, 1e9), "a reload has removed the limit")

		time.Sleep(2 * forgetUserAfter)
		require.NoError(t, send("c", 0, 1))
		require.Equal(t, 1, testutil.CollectAndCount(l.metrics.samples))
		require.Len(t, l.rates.buckets, 1)
	})
}

type overloaded struct{}

func (overloaded) Append(context.Context, *ingest.Batch) (ingest.Result, error) {
	return ingest.Result{}, &ingest.Error{Reason: ingest.Overloaded}
}

// Retries after an overload must not turn its 503 into a 429, on which Prometheus drops samples.
func TestOverloadCostsNoTokens(t *testing.T) {
	a := newLimiter(t, Options{}).Throttle(overloaded{})
	ctx := scope.WithUser(t.Context(), &scope.User{Name: "a", Limits: scope.Limits{SamplesPerSecond: 1}})
	for range 100 {
		_, err := a.Append(ctx, &ingest.Batch{Times: make([]int64, 2000)})
		require.Equal(t, ingest.Overloaded, ingest.AsError(err).Reason)
	}
}
