package node

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/simnet"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// Requests that stall on every port use up the drain timeout once, not once for each stage of the stop.
func TestStopWithStalledRequests(t *testing.T) {
	const drainTimeout, laterStages = 10 * time.Second, 2 * time.Second
	bubble.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		host := network.Host("test")
		cfg := testConfig(t, "barograph: {"+quiet+"}")
		cfg.simulateOn(host)
		cfg.Web.ListenAddresses, cfg.Push.ListenAddresses, cfg.OTLPAddresses = []string{":11013"}, []string{":9091"}, []string{":4317"}
		n, err := New(cfg)
		require.NoError(t, err)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		done := make(chan error, 1)
		go func() { done <- n.Run(ctx) }()
		require.Eventually(t, n.Ready, patience, time.Millisecond)

		for port, path := range map[int]string{11013: "/api/v1/import/prometheus", 9091: "/metrics/job/a", 4317: "/"} {
			conn, err := network.Host("client").Dial(t.Context(), fmt.Sprintf("%s:%d", host.IP(), port))
			require.NoError(t, err)
			defer conn.Close()
			_, err = fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000\r\n\r\nx 1\n", path)
			require.NoError(t, err)
		}
		synctest.Wait()

		began := time.Now()
		stop()
		require.NoError(t, <-done)
		require.GreaterOrEqual(t, time.Since(began), drainTimeout)
		require.Less(t, time.Since(began), drainTimeout+laterStages)
		outlastHTTPLinger()
	})
}

// outlastHTTPLinger lets simulated time pass until net/http has closed the connections whose requests it has not read to the end.
// It lingers on them for 500 ms after the server is closed, and offers nothing to wait for.
func outlastHTTPLinger() { time.Sleep(time.Second) }
