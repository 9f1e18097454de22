package api_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// pipeListener accepts the connections that are sent to it.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if c, ok := <-l; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error {
	close(l)
	return nil
}

func (pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

const stalledMaxBytes = 8 << 20

// withStalledResponse runs a test while a client has read only the header of a large response.
func withStalledResponse(t *testing.T, test func(t *testing.T, e *querier.Engine, readRest func() error)) {
	bubble.Test(t, func(t *testing.T) {
		store := &memory{}
		store.add(t, labels.FromStrings("__name__", "large"), floats(0, 100_000, make([]float64, 100)...)...)
		e, err := querier.New(store, querier.Options{MaxBytes: stalledMaxBytes})
		require.NoError(t, err)

		client, accepted := net.Pipe()
		listener := make(pipeListener, 1)
		listener <- accepted
		server := &http.Server{Handler: handler(t, e)}
		go func() { _ = server.Serve(listener) }()
		defer server.Close()

		request := httptest.NewRequest(http.MethodGet, "/api/v1/query_range?query=large&start=0&end=10000&step=1", nil)
		require.NoError(t, request.Write(client))
		resp, err := http.ReadResponse(bufio.NewReader(client), request)
		require.NoError(t, err)
		defer resp.Body.Close()

		test(t, e, func() error {
			_, err := io.ReadAll(resp.Body)
			return err
		})
		synctest.Wait()
		require.Empty(t, e.Running())
	})
}

func TestQueryIsListedUntilItsLastByte(t *testing.T) {
	withStalledResponse(t, func(t *testing.T, e *querier.Engine, readRest func() error) {
		time.Sleep(30 * time.Second)
		require.True(t, e.Running()[0].Sending)
		require.Positive(t, e.Running()[0].Bytes)
		require.NoError(t, readRest())
	})
}

func TestEndingAQueryAbortsItsResponse(t *testing.T) {
	withStalledResponse(t, func(t *testing.T, e *querier.Engine, readRest func() error) {
		require.True(t, e.End(e.Running()[0].ID))
		require.ErrorIs(t, readRest(), io.ErrUnexpectedEOF)
	})
}

func TestStalledResponseGivesWay(t *testing.T) {
	withStalledResponse(t, func(t *testing.T, e *querier.Engine, readRest func() error) {
		_, others := e.Account(t.Context())
		defer others.Close()
		for bytes := int64(stalledMaxBytes); bytes > 0; bytes /= 2 {
			_ = others.Take(bytes, "all that is left")
		}

		// Grafana posts its queries.
		began, w := time.Now(), httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodPost, "/api/v1/query", strings.NewReader("query=vector(1)"))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		handler(t, e).ServeHTTP(w, r)
		require.Equal(t, http.StatusOK, w.Code, w.Body)
		require.Equal(t, 5*time.Second, time.Since(began).Truncate(time.Second))
		require.ErrorIs(t, readRest(), io.ErrUnexpectedEOF)
	})
}

func TestAskerOf(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	require.Equal(t, "192.0.2.1", api.AskerOf(r).IP)

	r.Header.Set("X-Forwarded-For", "[2001:db8::1]:443, 192.0.2.7")
	r.Header.Set("X-Grafana-User", "ren\xe9")
	r.Header.Set("X-Dashboard-Uid", strings.Repeat("d", 10_000))
	r.Header.Set("X-Panel-Id", "7")
	r.Header.Set("X-Rule-Uid", "latency")
	a := api.AskerOf(r)
	require.Equal(t, "latency", a.GrafanaRule)
	require.Equal(t, []string{"2001:db8::1", "ren\uFFFD", strings.Repeat("d", 256), "7"}, []string{a.IP, a.Person, a.Dashboard, a.Panel})
	require.Greater(t, a.HeaderBytes, int64(10_000))
}
