package server

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/simnet"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// A closed gate rejects new requests and waits for the running ones, but not for slow ones.
func TestGate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var g Gate
		release := make(chan struct{})
		h := g.Guard(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release }))
		serve := func() int {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/", nil))
			return w.Code
		}
		inside := make(chan int, 1)
		go func() { inside <- serve() }()
		synctest.Wait()

		closed := make(chan bool, 1)
		go func() { closed <- g.Close(time.Minute) }()
		synctest.Wait()
		require.Equal(t, http.StatusServiceUnavailable, serve())
		require.Empty(t, closed)
		close(release)
		require.True(t, <-closed)
		require.Equal(t, http.StatusOK, <-inside)
		require.Equal(t, http.StatusServiceUnavailable, serve())
	})
	bubble.Test(t, func(t *testing.T) {
		var g Gate
		release := make(chan struct{})
		h := g.Guard(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release }))
		go h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil))
		synctest.Wait()
		require.False(t, g.Close(time.Second))
		close(release)
	})
}

func TestMaxConnections(t *testing.T) {
	require.Equal(t, 4096, maxConnections(4096, 0), "unknown")
	require.Equal(t, 4096, maxConnections(4096, 1<<20))
	require.Equal(t, 512, maxConnections(4096, 1024))
	require.Equal(t, 1, maxConnections(4096, 1))
}

// A query may run for longer than the time limit for reading its body.
func TestBodyDeadlineEndsWithTheBody(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const deadline, query = 20 * time.Millisecond, 100 * time.Millisecond
		handler := BodyDeadline(deadline, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			select {
			case <-r.Context().Done():
				w.WriteHeader(http.StatusInternalServerError)
			case <-time.After(query):
			}
		}))

		network := simnet.New(1)
		l, err := network.Host("node").Listen(t.Context(), ":80")
		require.NoError(t, err)
		s := &httptest.Server{Listener: l, Config: &http.Server{Handler: handler}}
		s.Start()
		defer s.Close()

		client := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return network.Host("client").Dial(ctx, addr)
		}}}
		defer client.CloseIdleConnections()

		for _, body := range []io.Reader{http.NoBody, io.LimitReader(zeros{}, 1000)} {
			resp, err := client.Post("http://node", "text/plain", body)
			require.NoError(t, err)
			resp.Body.Close()
			require.Equal(t, http.StatusOK, resp.StatusCode)
		}
	})
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { return len(p), nil }

func TestTableLimit(t *testing.T) {
	for files, want := range map[uint64]int{0: 0, 1024: 256, 65536: 16384, 1 << 63: 65536} {
		require.Equal(t, want, tableLimit(files))
	}
}
