package access

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	local  = "127.0.0.1:40000"
	remote = "10.1.2.3:40000"
)

func from(peer, host string, header ...string) *http.Request {
	r := request(header...)
	r.RemoteAddr, r.Host = peer, host
	return r
}

// served returns the routes of both ports that serve a request. All others must answer 503.
func served(t *testing.T, g *Guard, r *http.Request) (patterns []string) {
	t.Helper()
	for _, route := range Routes() {
		status := call(g, route.Port, route.Pattern, r).Code
		require.Contains(t, []int{http.StatusOK, http.StatusServiceUnavailable}, status, route.Pattern)
		if status == http.StatusOK && !strings.HasPrefix(route.Pattern, http.MethodOptions) {
			patterns = append(patterns, route.Pattern)
		}
	}
	return patterns
}

func TestOwnMachine(t *testing.T) {
	g := NewGuard(nil, Options{Names: []string{"n1", "Metrics.Example.org"}})
	for _, c := range []struct {
		peer, host string
		served     bool
	}{
		{local, "localhost:11013", true},
		{local, "LOCALHOST.", true},
		{local, "10.0.0.5:11013", true},
		{local, "n1:11013", true},
		{local, "metrics.example.org", true},
		{local, "", true},
		{"[::1]:40000", "[::1]:11013", true},
		{"[::ffff:127.0.0.1]:40000", "localhost", true},

		{local, "other.example:11013", false},
		{local, "localhost.other.example", false},
		{local, "127.0.0.1.other.example", false},
		{"127.0.0.6:40000", "localhost", false},
		{"[::6]:40000", "localhost", false},
		{remote, "localhost", false},
		{"", "localhost", false},
	} {
		r := from(c.peer, c.host, "X-Forwarded-For", "127.0.0.1", "X-Forwarded-Host", "localhost")
		require.Equal(t, c.served, g.MayReadStatus(r), c)
		if c.served {
			require.Contains(t, served(t, g, r), "POST /api/v1/admin/tsdb/delete_series", c)
		} else {
			require.Subset(t, healthChecks, served(t, g, r), c)
			require.Subset(t, served(t, g, r), healthChecks, c)
		}
	}
}

func TestStrangersAreNamed(t *testing.T) {
	g := NewGuard(nil, Options{})
	w := call(g, MainPort, "POST /api/v1/write", from(remote, "n1", "User-Agent", "Prometheus/3"))
	require.Equal(t, http.StatusServiceUnavailable, w.Code)
	require.Contains(t, w.Body.String(), "--web.open-access")
	require.Equal(t, `10.1.2.3 (user agent "Prometheus/3", path "/")`, g.Strangers()[0].String())

	g.Set(mustLoad(t, "anonymous: {roles: [write]}"))
	require.Empty(t, g.Strangers())
}

func TestAudiences(t *testing.T) {
	audience := Everybody
	g := NewGuard(nil, Options{Audience: func() Audience { return audience }, Visitors: Visitors{Read: true, RemoteWrite: true}})
	require.Contains(t, served(t, g, from(remote, "any.example")), "POST /api/v1/admin/tsdb/delete_series")

	audience = Nobody
	require.True(t, g.LacksUsers())
	require.Subset(t, healthChecks, served(t, g, from(remote, "localhost")))
	require.Subset(t, append([]string{"POST /-/reload", "PUT /-/reload"}, healthChecks...), served(t, g, from(local, "localhost")))
	require.Contains(t, served(t, g, from(local, "localhost")), "POST /-/reload")
	require.False(t, g.MayReadStatus(from(local, "localhost")))
}

func TestVisitors(t *testing.T) {
	changing := func(v Visitors) (patterns []string) {
		v.Read = true
		all := served(t, NewGuard(nil, Options{Visitors: v}), from(remote, "prometheus.example"))
		require.Subset(t, all, []string{query, "GET /federate", "GET /metrics", "GET /api/v1/status/user"})
		require.NotContains(t, all, "GET /api/v1/status/config")
		require.NotContains(t, all, "POST /api/v1/region")
		for _, pattern := range all {
			if route, listed := Lookup(MainPort, pattern); listed && route.Effect != Reads {
				patterns = append(patterns, pattern)
			}
		}
		return patterns
	}
	require.Empty(t, changing(Visitors{}))
	require.Equal(t, []string{"POST /api/v1/write", "POST /api/v1/push", "POST /api/v1/receive"}, changing(Visitors{RemoteWrite: true}))
	require.Equal(t, []string{"POST /api/v1/otlp/v1/metrics", "POST /otlp/v1/metrics"}, changing(Visitors{OTLP: true}))

	w := httptest.NewRecorder()
	NewGuard(nil, Options{Visitors: Visitors{Read: true}}).ServeUser(w, from(remote, "prometheus.example"))
	require.Contains(t, w.Body.String(), `"roles":["read"]`)
}

func TestAnonymousOnThePushPort(t *testing.T) {
	const push = "PUT /metrics/{group...}"
	g := newGuard(mustLoad(t, "anonymous: {roles: [write], port: push, scope: {labels: {team: flink}}}"))
	require.Contains(t, call(g, PushPort, push, request()).Body.String(), `team="flink"`)
	require.Equal(t, http.StatusUnauthorized, call(g, PushPort, "GET /metrics", request()).Code)
	for _, pattern := range []string{push, "POST /api/v1/write", "POST /api/v1/import/chunks"} {
		require.Equal(t, http.StatusUnauthorized, call(g, MainPort, pattern, request()).Code, pattern)
	}
}

func TestDeniedWritersAreNamed(t *testing.T) {
	g := newGuard(mustLoad(t, listOf(user("reader", "roles: [read]"))))
	call(g, MainPort, "POST /api/v1/write", from("10.0.0.1:1", "n1", "Authorization", "Bearer rotated-away"))
	call(g, MainPort, "POST /api/v1/write", from("10.0.0.2:1", "n1", "Authorization", "Bearer reader-token"))
	call(g, MainPort, query, from("10.0.0.3:1", "n1"))

	unknown, forbidden := g.DeniedWriters()
	require.Len(t, unknown, 1)
	require.Len(t, forbidden, 1)
	require.Equal(t, []string{"10.0.0.1", "10.0.0.2"}, []string{unknown[0].Host, forbidden[0].Host})
}
