package node

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/ingest/push"
)

// routePatterns are all routes of a node in a cluster.
func routePatterns(t *testing.T) []string {
	cfg := withAlertmanager(t, testConfig(t, ""), quietAlertmanager)
	cfg.Cluster = clusterOfOne("routes")
	var patterns []string
	for _, r := range start(t, cfg).node.handler.Load().routes {
		patterns = append(patterns, r.pattern)
	}
	return patterns
}

// The table of package access has exactly the routes of a node.
func TestRoutesAreListed(t *testing.T) {
	listed := map[access.Port][]string{}
	for _, r := range access.Routes() {
		listed[r.Port] = append(listed[r.Port], r.Pattern)
	}
	require.ElementsMatch(t, listed[access.MainPort], routePatterns(t), "give each route a role in access/routes.go")

	s := &stack{Node: &Node{}}
	var patterns []string
	for _, r := range slices.Concat(s.pushRoutes(http.NotFoundHandler()), s.pushPortRoutes(push.NewPort(push.PortOptions{Gateway: &push.Gateway{}}))) {
		patterns = append(patterns, r.pattern)
	}
	require.ElementsMatch(t, listed[access.PushPort], patterns, "give each route a role in access/routes.go")
}

// A dashboard's browser or proxy sends the Origin of its own page along. What it reads is answered, what may change something is not.
func TestRequestsOfOtherPages(t *testing.T) {
	cfg := withAlertmanager(t, testConfig(t, ""), quietAlertmanager)
	cfg.Web.EnableLifecycle, cfg.Web.EnableAdminAPI = true, true
	r := start(t, cfg)
	for name, header := range map[string][]string{
		"proxy":   {"Origin", "http://perses.example.org:8080"},
		"browser": {"Origin", "https://elsewhere.example", "Sec-Fetch-Site", "cross-site"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, route := range access.Routes() {
				pattern := route.Pattern
				method, path, _ := strings.Cut(pattern, " ")
				if route.Port != access.MainPort || method == http.MethodGet || method == http.MethodOptions {
					continue
				}
				if strings.HasPrefix(path, "/api/v1/cluster/") {
					continue // There is none.
				}
				for _, prefix := range []string{"", "/prometheus"} {
					resp, text := r.do(method, prefix+strings.NewReplacer("{", "", "}", "").Replace(path), "query=1&match[]=up&start=0&end=1&step=1",
						append(header, "Content-Type", "application/x-www-form-urlencoded")...)
					require.Equal(t, route.Effect != access.Reads, resp.StatusCode == http.StatusForbidden, "%s: %d %s", pattern, resp.StatusCode, text)
				}
			}
		})
	}
	_, text := r.do(http.MethodPost, "/api/v1/query", "query=1", "Content-Type", "application/x-www-form-urlencoded", "Origin", "http://perses.example.org")
	require.Contains(t, text, `"resultType":"scalar"`)
}

// Label values are asked for by GET alone, with as long a URL as Prometheus takes.
func TestLongURL(t *testing.T) {
	r := start(t, testConfig(t, ""))
	long := func(n int) string { return "/api/v1/status/buildinfo?x=" + strings.Repeat("0", n) }
	require.Equal(t, http.StatusOK, r.status(http.MethodGet, long(1<<20-100)))
	resp, err := r.client.Get(r.url + long(2<<20))
	if err == nil { // Else the server has cut it off before all was sent.
		resp.Body.Close()
		require.Equal(t, http.StatusRequestHeaderFieldsTooLarge, resp.StatusCode)
	}
	resp, _ = r.do(http.MethodGet, "/api/v1/status/buildinfo", "", "X", strings.Repeat("0", 255<<10))
	require.Equal(t, http.StatusOK, resp.StatusCode)
	resp, _ = r.do(http.MethodGet, "/api/v1/status/buildinfo", "", "X", strings.Repeat("0", 257<<10))
	require.Equal(t, http.StatusRequestHeaderFieldsTooLarge, resp.StatusCode)
}

// What the web configuration file says of headers holds. A page that may be framed is not kept from it by our policy.
func TestConfiguredHeaders(t *testing.T) {
	cfg := testConfig(t, "")
	cfg.Web.ConfigFile = filepath.Join(t.TempDir(), "web.yml")
	write := func(headers string) {
		require.NoError(t, os.WriteFile(cfg.Web.ConfigFile, []byte("http_server_config: {headers: {"+headers+"}}"), 0o600))
	}
	write(`X-Frame-Options: sameorigin, Strict-Transport-Security: max-age=1`)
	r := start(t, cfg)
	resp, _ := r.do(http.MethodGet, "/", "")
	require.Equal(t, []string{"sameorigin"}, resp.Header["X-Frame-Options"])
	require.Equal(t, []string{"max-age=1"}, resp.Header["Strict-Transport-Security"])
	require.Equal(t, []string{"no-referrer"}, resp.Header["Referrer-Policy"], "ours")
	require.Len(t, resp.Header["Content-Security-Policy"], 1)
	require.NotContains(t, resp.Header.Get("Content-Security-Policy"), "frame-ancestors")

	write(`Content-Security-Policy: "frame-ancestors 'self'"`)
	resp, _ = r.do(http.MethodGet, "/", "")
	require.Equal(t, []string{"frame-ancestors 'self'"}, resp.Header["Content-Security-Policy"])
	require.Equal(t, []string{"DENY"}, resp.Header["X-Frame-Options"], "ours")
}
