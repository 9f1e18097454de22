package webconfig

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"testing"

	"github.com/prometheus/exporter-toolkit/web"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// BenchmarkRequest compares a Store with exporter-toolkit alone. The times include the client's.
func BenchmarkRequest(b *testing.B) {
	for _, tc := range []struct {
		name, file, scheme string
		reconnect          bool
	}{
		{"users", withUser, "http", false},
		{"users and TLS", withUser + withTLS, "https", false},
		{"handshake", withUser + withTLS, "https", true},
	} {
		f := newFixture(b)
		path := f.write("web.yml", tc.file)
		store, err := Open(Options{Path: path})
		require.NoError(b, err)
		b.Cleanup(store.Close)
		toolkit := func(l net.Listener, srv *http.Server) error {
			return web.Serve(l, srv, &web.FlagConfig{WebConfigFile: &path}, slog.New(slog.DiscardHandler))
		}

		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(f.ca.PEM)
		transport := &http.Transport{TLSClientConfig: &tls.Config{ServerName: "web", RootCAs: roots}, DisableKeepAlives: tc.reconnect}
		b.Run(tc.name+"/toolkit", func(b *testing.B) { benchmarkRequests(b, toolkit, transport, tc.scheme) })
		serve := func(l net.Listener, srv *http.Server) error { return store.Serve(store.Listener(l), srv) }
		b.Run(tc.name+"/store", func(b *testing.B) { benchmarkRequests(b, serve, transport, tc.scheme) })
	}
}

func benchmarkRequests(b *testing.B, serve func(net.Listener, *http.Server) error, transport *http.Transport, scheme string) {
	l, err := net.Listen("tcp", loopback.Address())
	require.NoError(b, err)
	srv := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	var serving sync.WaitGroup
	serving.Go(func() { _ = serve(l, srv) })
	defer serving.Wait()
	defer srv.Close()
	defer transport.CloseIdleConnections()

	c := &client{Client: &http.Client{Transport: transport}, t: b, url: scheme + "://" + l.Addr().String(), password: "secret"}
	b.ReportAllocs()
	for b.Loop() {
		require.Equal(b, http.StatusOK, c.get("/"))
	}
}
