package migrate

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
)

func TestTryAgain(t *testing.T) {
	var asked atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if asked.Add(1) < 3 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()
	client, err := (&cli.Target{URL: server.URL}).Client()
	require.NoError(t, err)
	d := NewDestination(client)
	d.retries.Delays.Initial = time.Millisecond
	retries := 0
	d.Retrying = func(error) { retries++ }
	one := []prompb.TimeSeries{{Samples: []prompb.Sample{{Value: 1}}}}
	require.NoError(t, d.Write(t.Context(), one))
	require.Equal(t, int64(3), asked.Load())
	require.Equal(t, 2, retries)
	client.URL.Host += "\x00"
	require.Error(t, d.Write(t.Context(), one))
	client.HTTP.CloseIdleConnections()
}
