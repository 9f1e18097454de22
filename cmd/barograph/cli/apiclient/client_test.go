package apiclient

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/prometheus/common/config"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

func mustParse(t *testing.T, text string) *url.URL {
	t.Helper()
	u, err := url.Parse(text)
	require.NoError(t, err)
	return u
}

// fakeServer responds to requests without a network.
type fakeServer func(*http.Request) (*http.Response, error)

func (f fakeServer) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

func (f fakeServer) client(t *testing.T) *Client {
	return &Client{URL: mustParse(t, "http://node"), HTTP: &http.Client{Transport: f}}
}

func respondingWith(status int, body io.Reader) fakeServer {
	return func(*http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: status, Body: io.NopCloser(body)}, nil
	}
}

func TestBuild(t *testing.T) {
	for name, c := range map[string]struct {
		server  string
		request Request
		want    string
	}{
		"prefix":             {"http://node/prefix", Request{Path: "/api/v1/labels"}, "http://node/prefix/api/v1/labels"},
		"escaped segment":    {"http://node", Request{Path: "rules/a%2Fb"}, "http://node/rules/a%2Fb"},
		"server's parameter": {"http://node?b=1&a=2", Request{Path: "x"}, "http://node/x?b=1&a=2"},
		"both parameters":    {"http://node?b=1&a=2", Request{Path: "x", Query: url.Values{"b": {"3"}}}, "http://node/x?a=2&b=3"},
	} {
		t.Run(name, func(t *testing.T) {
			req, err := c.request.Build(t.Context(), mustParse(t, c.server))
			require.NoError(t, err)
			require.Equal(t, http.MethodGet, req.Method)
			require.Equal(t, c.want, req.URL.String())
		})
	}
}

func TestSendsFormWithCredentials(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
		io.WriteString(w, r.Header.Get("Authorization")+"\n"+r.Header.Get("X-Scope-OrgID")+"\n"+r.PostFormValue("node"))
	}))
	defer server.Close()
	client, err := New(Options{
		URL:    mustParse(t, server.URL),
		Config: config.HTTPClientConfig{Authorization: &config.Authorization{Type: "Bearer", Credentials: "token"}},
		Tenant: "team", CredentialsRemedy: "check the token",
	})
	require.NoError(t, err)
	defer client.HTTP.CloseIdleConnections()

	resp, err := client.Do(t.Context(), Form(http.MethodPost, "drain", url.Values{"node": {"a&b"}}), Limits{})
	require.NoError(t, err)
	require.False(t, resp.OK())
	require.Equal(t, "Bearer token team a&b (check the token)", resp.Text())
}

func TestSizeLimit(t *testing.T) {
	for name, c := range map[string]struct {
		limit, sent, read int
		truncated         bool
	}{
		"at the limit":   {limit: 10, sent: 10, read: 10},
		"over the limit": {limit: 10, sent: 11, read: 10, truncated: true},
		"default":        {sent: 2 * DefaultMaxBytes, read: DefaultMaxBytes, truncated: true},
	} {
		t.Run(name, func(t *testing.T) {
			server := respondingWith(http.StatusOK, strings.NewReader(strings.Repeat("x", c.sent)))
			resp, err := server.client(t).Do(t.Context(), Request{}, Limits{MaxBytes: c.limit})
			require.NoError(t, err)
			require.Len(t, resp.Body, c.read)
			require.Equal(t, c.truncated, resp.Truncated)
		})
	}
}

func TestTimeout(t *testing.T) {
	const contextTimeout = time.Hour
	silent := fakeServer(func(req *http.Request) (*http.Response, error) {
		<-req.Context().Done()
		return nil, req.Context().Err()
	})

	for timeout, want := range map[time.Duration]time.Duration{0: DefaultTimeout, time.Second: time.Second, NoTimeout: contextTimeout} {
		bubble.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), contextTimeout)
			defer cancel()
			start := time.Now()

			_, err := silent.client(t).Do(ctx, Request{}, Limits{Timeout: timeout})
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.Equal(t, want, time.Since(start))
		})
	}
}

func TestUnreachableServer(t *testing.T) {
	refused := errors.New("connection refused")
	down := fakeServer(func(*http.Request) (*http.Response, error) { return nil, refused })

	resp, err := down.client(t).Do(t.Context(), Request{Path: "x"}, Limits{})
	require.Nil(t, resp)
	require.EqualError(t, err, `Get "http://node/x": connection refused`)
	require.Equal(t, refused, WithoutURL(err))
	require.Equal(t, refused, WithoutURL(refused))
}

func TestBrokenBodyKeepsStatus(t *testing.T) {
	body := io.MultiReader(strings.NewReader("start"), iotest.ErrReader(io.ErrUnexpectedEOF))

	resp, err := respondingWith(http.StatusConflict, body).client(t).Do(t.Context(), Request{}, Limits{})
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
	require.Equal(t, http.StatusConflict, resp.StatusCode)
	require.Equal(t, "start", resp.Text())
}

func TestErrorText(t *testing.T) {
	for body, want := range map[string]string{
		`{"status":"error","error":"no\nrole"}`: "no role",
		`{"status":403,"error":"Forbidden"}`:    "Forbidden",
		`{"message":"no"}`:                      `{"message":"no"}`,
		"<p>\n  Bad gateway\n":                  "<p> Bad gateway",
	} {
		require.Equal(t, want, ErrorText([]byte(body)))
	}
}

func TestSameServer(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"http://a", "https://A"}: true, {"https://a:443", "https://a"}: true,
		{"https://a", "http://a"}: false, {"https://a", "https://b.a"}: false, {"https://a:1", "http://a:1"}: false,
	} {
		require.Equal(t, want, sameServer(mustParse(t, pair[0]), mustParse(t, pair[1])), pair)
	}
}
