package server

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/simnet"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

const (
	testBudget    = 16 << 20
	headerTimeout = 10 * time.Second
	bodyTimeout   = 30 * time.Second
)

// site is a Server on a simulated network, which accepts HTTP/2 without TLS. It needs a bubble.
type site struct {
	t       *testing.T
	network *simnet.Network
	heads   *Budget
	bodies  *Bodies
	client  *http.Client
	// clients are the goroutines of the test's clients, which end with the server.
	clients sync.WaitGroup
}

// withBothProtocols runs a test in a bubble with a client of HTTP/1, and in another with one of HTTP/2.
func withBothProtocols(t *testing.T, test func(t *testing.T, http2 bool)) {
	for name, http2 := range map[string]bool{"HTTP1": false, "HTTP2": true} {
		t.Run(name, func(t *testing.T) { bubble.Test(t, func(t *testing.T) { test(t, http2) }) })
	}
}

// newSite serves h. A POST may have a body of 4 MiB, whose owner is the path. The status of a refused body is 480 plus its cause.
func newSite(t *testing.T, http2 bool, h http.HandlerFunc) *site {
	metrics := NewMetrics(nil)
	s := &site{t: t, network: simnet.New(1), heads: NewHeadBudget(testBudget, metrics), bodies: NewBodies(testBudget, bodyTimeout, metrics)}
	l, err := s.network.Host("node").Listen(t.Context(), ":80")
	require.NoError(t, err)

	routes := http.NewServeMux()
	routes.Handle("GET /", WithoutBody(h))
	routes.HandleFunc("POST /", func(w http.ResponseWriter, r *http.Request) {
		if refusal := s.bodies.Serve(w, r, BodyOptions{MaxBytes: 4 << 20, Cost: 2, Owner: r.URL.Path}, h); refusal != nil {
			http.Error(w, refusal.Text, statusOf(refusal.Cause))
		}
	})
	limits := Limits{MaxConnections: 16384, HeaderTimeout: headerTimeout, BodyTimeout: bodyTimeout}
	server := New([]net.Listener{l}, routes, Options{Limits: limits, Heads: s.heads, Metrics: metrics, Logger: slog.New(slog.DiscardHandler)})
	server.servers[0].Protocols = new(http.Protocols)
	server.servers[0].Protocols.SetHTTP1(true)
	server.servers[0].Protocols.SetUnencryptedHTTP2(true)
	var running sync.WaitGroup
	running.Go(func() { server.Run(func(err error) { t.Error(err) }) })

	transport := &http.Transport{Protocols: new(http.Protocols), DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		return s.network.Host("client").Dial(ctx, addr)
	}}
	transport.Protocols.SetHTTP1(!http2)
	transport.Protocols.SetUnencryptedHTTP2(http2)
	s.client = &http.Client{Transport: transport}

	t.Cleanup(func() {
		transport.CloseIdleConnections()
		server.Shutdown()
		running.Wait()
		s.clients.Wait()
		time.Sleep(time.Minute) // net/http lingers on connections whose requests it has not read to the end.
		require.Zero(t, usedBytes(s.heads), "memory for heads has leaked")
		require.Zero(t, usedBytes(s.bodies.budget), "memory for bodies has leaked")
	})
	return s
}

func statusOf(cause Cause) int { return 480 + int(cause) }

func usedBytes(b *Budget) int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.used
}

// do sends a request with the site's client, and returns the status and the text of the response. The status of an error is 0.
func (s *site) do(method, path string, body io.Reader) (int, string) {
	req, err := http.NewRequest(method, "http://node"+path, body)
	if err != nil {
		return 0, err.Error()
	}
	return readResponse(s.client.Do(req))
}

func readResponse(resp *http.Response, err error) (int, string) {
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return resp.StatusCode, string(text)
}

// rawResponse is the result of send.
type rawResponse struct {
	status int
	text   string
}

// send writes some texts to a new connection, and reads the response only then. The connection stays open until that arrives.
func (s *site) send(texts ...string) <-chan rawResponse {
	c, err := s.network.Host("client").Dial(s.t.Context(), "node:80")
	require.NoError(s.t, err)
	result := make(chan rawResponse, 1)
	s.clients.Go(func() {
		defer c.Close()
		for _, text := range texts {
			// The LimitReader keeps each client from copying the whole text.
			if _, err := io.Copy(c, io.LimitReader(strings.NewReader(text), int64(len(text)))); err != nil {
				result <- rawResponse{0, err.Error()}
				return
			}
		}
		if strings.HasPrefix(texts[0], http2Preface) {
			_, _ = io.Copy(io.Discard, c)
		}
		status, text := readResponse(http.ReadResponse(bufio.NewReader(c), nil))
		result <- rawResponse{status, text}
	})
	return result
}
