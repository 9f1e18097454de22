package client

import (
	"context"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/series"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// useV2 is the key that selects protocol 2.0.
const useV2 = "protobuf_message: " + messageV2 + "\n"

func parseSection(t testing.TB, text, dir string) ([]*Config, []*EntryError) {
	t.Helper()
	var doc yaml.Node
	require.NoError(t, yaml.Unmarshal([]byte(text), &doc))
	return Parse(doc.Content[0], dir, model.UTF8Validation)
}

// configOf returns an entry with these keys, and with a URL unless they include one.
func configOf(t testing.TB, keys, dir string) *Config {
	t.Helper()
	entry := map[string]any{"url": "http://127.0.0.1/write"}
	require.NoError(t, yaml.Unmarshal([]byte(keys), &entry))
	text, err := yaml.Marshal([]any{entry})
	require.NoError(t, err)
	configs, invalid := parseSection(t, string(text), dir)
	require.Empty(t, invalid)
	return configs[0]
}

// receiver is an HTTP server on connections in memory, which work in a bubble.
type receiver struct {
	conns  chan net.Conn
	closed chan struct{}

	mu       sync.Mutex
	requests []received
}

type received struct {
	*http.Request
	body []byte
	at   time.Time
}

// newReceiver answers with one handler after the other, and then always with the last one.
func newReceiver(t testing.TB, handlers ...http.HandlerFunc) *receiver {
	r := &receiver{conns: make(chan net.Conn), closed: make(chan struct{})}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		r.mu.Lock()
		handler := handlers[min(len(r.requests), len(handlers)-1)]
		r.requests = append(r.requests, received{req, body, time.Now()})
		r.mu.Unlock()
		handler(w, req)
	})}
	var wg sync.WaitGroup
	wg.Go(func() { _ = server.Serve(r) })
	t.Cleanup(func() {
		require.NoError(t, server.Close())
		wg.Wait()
	})
	return r
}

func (r *receiver) Accept() (net.Conn, error) {
	select {
	case c := <-r.conns:
		return c, nil
	case <-r.closed:
		return nil, net.ErrClosed
	}
}

func (r *receiver) Close() error   { close(r.closed); return nil }
func (r *receiver) Addr() net.Addr { return &net.TCPAddr{} }

func (r *receiver) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case r.conns <- far:
		return near, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (r *receiver) all() []received {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.requests)
}

// client returns a client that can reach only this receiver.
func (r *receiver) client(t testing.TB, c *Config, opts Options) *Client {
	t.Helper()
	if opts.Dial == nil {
		opts.Dial = r.dial
	}
	client, err := New(c, opts)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

// respond returns a handler with a fixed response. header has alternating names and values.
func respond(status int, body string, header ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for pair := range slices.Chunk(header, 2) {
			w.Header().Set(pair[0], pair[1])
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// threeSamples returns a run of three floats.
func threeSamples(c *Client) []Run {
	return []Run{{Series: c.Prepare(series.FromStrings("__name__", "up")), Samples: []Sample{{T: 1}, {T: 2}, {T: 3}}}}
}
