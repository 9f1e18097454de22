package server

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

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

func TestTableLimit(t *testing.T) {
	for files, want := range map[uint64]int{0: 0, 1024: 256, 65536: 16384, 1 << 63: 65536} {
		require.Equal(t, want, tableLimit(files))
	}
}
