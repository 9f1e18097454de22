package remote

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	promconfig "github.com/prometheus/common/config"
	"github.com/stretchr/testify/require"
)

var testEndpoint = Endpoint{Path: "/api", ConfigKey: "barograph.test", Unsupported: "it is too old"}

// serve starts a server, and returns a client for it and its URL with a password.
func serve(t *testing.T, h http.HandlerFunc) (*http.Client, string) {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.Client(), strings.Replace(server.URL, "://", "://user:secret@", 1)
}

func echo(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	SetStreamHeaders(w.Header())
	_, _ = io.WriteString(w, r.Method+" "+r.URL.Path+" "+r.Header.Get("Content-Type")+" "+string(body))
}

func TestPost(t *testing.T) {
	client, url := serve(t, echo)
	var calls atomic.Int64
	for _, progress := range []func(){nil, func() { calls.Add(1) }} {
		resp, err := testEndpoint.Post(t.Context(), client, Request{URL: url + "/", Body: []byte("hello"), Progress: progress})
		require.NoError(t, err)
		body, err := io.ReadAll(resp)
		require.NoError(t, err)
		require.NoError(t, resp.Close())
		require.Equal(t, "POST /api application/octet-stream hello", string(body))
		require.Equal(t, "no", resp.Header.Get("X-Accel-Buffering"))
		require.Equal(t, strings.Replace(url, "user:secret", "xxxxx", 1)+"/api", resp.URL())
	}
	require.Positive(t, calls.Load())
}

func TestPostExplainsStatus(t *testing.T) {
	for _, tc := range []struct {
		status     int
		body, want string
	}{
		{http.StatusNotFound, "ignored", "404 Not Found: it is too old"},
		{http.StatusMethodNotAllowed, "ignored", "405 Method Not Allowed: it is too old"},
		{http.StatusUnauthorized, "ignored", "401 Unauthorized: check the credentials in barograph.test"},
		{http.StatusForbidden, "ignored", "403 Forbidden: check that the user in barograph.test has the role copy"},
		{http.StatusServiceUnavailable, "not \xff ready", "503 Service Unavailable: not ? ready"},
		{http.StatusBadGateway, strings.Repeat("x", 2*maxErrorBytes), "502 Bad Gateway: " + strings.Repeat("x", maxErrorBytes)},
	} {
		client, url := serve(t, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, tc.body, tc.status) })
		_, err := testEndpoint.Post(t.Context(), client, Request{URL: url})
		require.EqualError(t, err, strings.Replace(url, "user:secret", "xxxxx", 1)+"/api answers "+tc.want)
	}
}

func TestPostRepeatsOnClosedConnection(t *testing.T) {
	for _, progress := range []func(){nil, func() {}} {
		var requests atomic.Int64
		client, url := serve(t, func(w http.ResponseWriter, r *http.Request) {
			if requests.Add(1) == 2 {
				panic(http.ErrAbortHandler)
			}
			echo(w, r)
		})
		for range 2 {
			resp, err := testEndpoint.Post(t.Context(), client, Request{URL: url, Body: []byte("hello"), Progress: progress})
			require.NoError(t, err)
			body, err := io.ReadAll(resp)
			require.NoError(t, err)
			require.NoError(t, resp.Close())
			require.Contains(t, string(body), "hello")
		}
		require.EqualValues(t, 3, requests.Load())
	}
}

func TestNewClient(t *testing.T) {
	_, url := serve(t, echo)
	var dials atomic.Int64
	config := promconfig.DefaultHTTPClientConfig
	client := NewClient(config, "barograph.test", func(ctx context.Context, addr string) (net.Conn, error) {
		dials.Add(1)
		return (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	})
	resp, err := testEndpoint.Post(t.Context(), client, Request{URL: url})
	require.NoError(t, err)
	require.NoError(t, resp.Close())
	require.EqualValues(t, 1, dials.Load())

	config.TLSConfig.CAFile = filepath.Join(t.TempDir(), "missing.pem")
	_, err = testEndpoint.Post(t.Context(), NewClient(config, "barograph.test", nil), Request{URL: url})
	require.ErrorContains(t, err, "missing.pem")
	require.ErrorContains(t, err, "; correct barograph.test and reload")
	require.NotContains(t, err.Error(), ":secret@")
}

func TestChallengeOfAProxyIsNoRejection(t *testing.T) {
	for challenge, want := range map[string]bool{
		`Bearer realm="Barograph"`:                             true,
		`Bearer realm="Barograph", error="insufficient_scope"`: true,
		"Basic":                  true,
		`Basic realm="Intranet"`: false,
		"":                       false,
	} {
		require.Equal(t, want, isChallenge(http.Header{"Www-Authenticate": {challenge}}), challenge)
	}
}
