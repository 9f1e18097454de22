package node

import (
	"context"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"

	"github.com/barograph-db/barograph/cluster/simnet"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// A gRPC client retries on its connection until it gets GOAWAY, so that must not wait for the later stages of a stop.
func TestGRPCClientsAreSentAwayEarly(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		network := simnet.New(1)
		host, client := network.Host("test"), network.Host("client")
		cfg := testConfig(t, "barograph: {"+quiet+"}")
		cfg.simulateOn(host)
		cfg.Web.ListenAddresses, cfg.OTLPAddresses = []string{":11013"}, []string{":4317"}
		n, err := New(cfg)
		require.NoError(t, err)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		done := make(chan error, 1)
		go func() { done <- n.Run(ctx) }()
		require.Eventually(t, n.Ready, patience, time.Millisecond)

		// A query whose body never ends keeps the storage open for the whole drain timeout.
		query, err := client.Dial(t.Context(), fmt.Sprintf("%s:11013", host.IP()))
		require.NoError(t, err)
		defer query.Close()
		_, err = io.WriteString(query, "POST /api/v1/query HTTP/1.1\r\nHost: localhost\r\n"+
			"Content-Type: application/x-www-form-urlencoded\r\nContent-Length: 1000\r\n\r\nquery=1")
		require.NoError(t, err)

		grpc, err := client.Dial(t.Context(), fmt.Sprintf("%s:4317", host.IP()))
		require.NoError(t, err)
		defer grpc.Close()
		_, err = io.WriteString(grpc, http2.ClientPreface)
		require.NoError(t, err)
		frames := http2.NewFramer(grpc, grpc)
		require.NoError(t, frames.WriteSettings())
		_, err = frames.ReadFrame()
		require.NoError(t, err)
		synctest.Wait()

		began := time.Now()
		stop()
		for {
			frame, err := frames.ReadFrame()
			require.NoError(t, err)
			if frame.Header().Type == http2.FrameGoAway {
				break
			}
		}
		sentAway := time.Since(began)

		require.NoError(t, <-done)
		require.Less(t, sentAway, time.Second)
		require.Greater(t, time.Since(began), 5*time.Second, "the query has delayed the stop")
		outlastHTTPLinger()
	})
}
