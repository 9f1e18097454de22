package admission

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// pipeListener accepts connections in memory, so that a real server runs in simulated time.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	conn, open := <-l
	if !open {
		return nil, net.ErrClosed
	}
	return conn, nil
}

func (l pipeListener) Close() error {
	close(l)
	return nil
}

func (pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

func (l pipeListener) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	l <- server
	return client, nil
}

// post sends a request to a server of h. It returns the status, and the time until the response began to arrive.
func post(t *testing.T, h http.Handler, protocols *http.Protocols) (status int, took time.Duration) {
	t.Helper()
	listener := make(pipeListener)
	server := &http.Server{Handler: h, Protocols: protocols}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	defer serving.Wait()
	defer server.Close()

	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://node/", nil)
	require.NoError(t, err)
	began := time.Now()
	resp, err := (&http.Transport{DialContext: listener.dial, Protocols: protocols}).RoundTrip(req)
	require.NoError(t, err)
	took = time.Since(began)

	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, took
}

func refuse(w http.ResponseWriter, err error) {
	w.Header().Set("Retry-After", "1")
	http.Error(w, err.Error(), ingest.AsError(err).Reason.Status())
}

func TestDelayRefusals(t *testing.T) {
	var http1, http2 http.Protocols
	http1.SetHTTP1(true)
	http2.SetUnencryptedHTTP2(true)

	write := func(a Appender, w http.ResponseWriter, r *http.Request) {
		if _, err := a.Append(r.Context(), batch(100, 0)); err != nil {
			refuse(w, err)
		}
	}
	cases := map[string]struct {
		memoryScarce bool
		timeout      time.Duration
		serve        func(Appender, http.ResponseWriter, *http.Request)
		wantStatus   int
		wantTook     time.Duration
	}{
		"refused at once":               {memoryScarce: true, serve: write, wantStatus: 503, wantTook: 3 * time.Second},
		"refused after waiting":         {serve: write, wantStatus: 503, wantTook: 3 * time.Second},
		"refused, with a short timeout": {memoryScarce: true, timeout: time.Second, serve: write, wantStatus: 503, wantTook: 600 * time.Millisecond},
		"refused without an overload": {
			serve: func(_ Appender, w http.ResponseWriter, _ *http.Request) {
				refuse(w, &ingest.Error{Reason: ingest.StoreUnavailable})
			},
			wantStatus: 503,
		},
		"accepted while another is refused": {
			memoryScarce: true,
			serve: func(a Appender, w http.ResponseWriter, r *http.Request) {
				_, _ = a.Append(r.Context(), batch(100, 0))
				w.WriteHeader(http.StatusNoContent)
			},
			wantStatus: 204,
		},
	}
	for name, c := range cases {
		for _, protocols := range []*http.Protocols{&http1, &http2} {
			t.Run(name+" "+protocols.String(), func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					a := blocked(t, Options{MemoryScarce: func() bool { return c.memoryScarce }})
					delayed := a.Gate.DelayRefusals(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { c.serve(a, w, r) }))
					ctx := withTimeout(t, c.timeout)

					status, took := post(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
						delayed.ServeHTTP(w, r.WithContext(ctx))
					}), protocols)
					require.Equal(t, c.wantStatus, status)
					require.Equal(t, c.wantTook, took)
				})
			})
		}
	}
}
