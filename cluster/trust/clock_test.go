package trust_test

import (
	"crypto/tls"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/cluster/trust/trusttest"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func TestHandshakeUsesTheClustersTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		files := trusttest.FilesIn(t.TempDir())
		trusttest.NewCA(t, "ours").Issue(files, "node")

		// By the machine's clock, the certificate has expired.
		const ahead = 60 * 24 * time.Hour
		time.Sleep(ahead)
		o := options(files)
		o.Clock = wallclock.New(func() time.Time { return time.Now().Add(-ahead) })
		store, err := trust.Open(o)
		require.NoError(t, err)

		client, server := net.Pipe()
		defer client.Close()
		defer server.Close()
		served := make(chan error, 1)
		go func() { served <- tls.Server(server, store.ServerTLS()).Handshake() }()
		require.NoError(t, tls.Client(client, store.ClientTLS()).Handshake())
		require.NoError(t, <-served)
	})
}
