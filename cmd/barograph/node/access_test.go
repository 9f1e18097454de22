package node

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/cluster/trust/trusttest"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
)

// guardHash is a bcrypt hash of no known password.
var guardHash = "$2y$04$" + strings.Repeat("a", 53)

// statusWithToken returns the status of a request with a bearer token.
func (r *running) statusWithToken(token, method, path string) int {
	r.t.Helper()
	resp, _ := r.do(method, path, "", "Authorization", "Bearer "+token)
	return resp.StatusCode
}

// Every route of both ports is behind the guard, under every prefix. The node's own scrapes need no credentials.
func TestAccessGuardsAllRoutes(t *testing.T) {
	pushPort := loopback.Address()
	cfg := testConfig(t, fmt.Sprintf(`
scrape_configs: [{job_name: pushed, scrape_interval: 1s, static_configs: [{targets: ['%s']}]}]
barograph:
  regions: [{name: other, urls: ['http://%s']}]
  access:
    users: [{name: ops, token_file: ops, password: '%s', roles: [admin]}]`, pushPort, loopback.Address(), guardHash))
	put(t, cfg, "ops", "ops-token\n")
	cfg.Cluster, cfg.Push.ListenAddresses, cfg.Web.RoutePrefix = clusterOfOne("guarded"), []string{pushPort}, "/own"
	r := start(t, withAlertmanager(t, cfg, quietAlertmanager))
	ports := map[access.Port]*running{access.MainPort: r, access.PushPort: {t: t, url: "http://" + pushPort, client: r.client}}
	for _, route := range access.Routes() {
		method, path, _ := strings.Cut(route.Pattern, " ")
		path = strings.NewReplacer("{$}", "", "...", "", "{", "", "}", "").Replace(path)
		prefixes := []string{"", "/prometheus", "/own"}
		if route.Port == access.MainPort && route.Effect == access.Reads {
			prefixes = append(prefixes, "/region/all", "/own/partial/region/other")
		}
		for _, prefix := range prefixes {
			refused := ports[route.Port].status(method, prefix+path) == http.StatusUnauthorized
			require.Equal(t, route.Roles != access.Public || path == "/login", refused, "%s %s", method, prefix+path)
		}
	}
	require.Equal(t, http.StatusUnauthorized, r.status(http.MethodHead, "/metrics"))
	require.Equal(t, http.StatusForbidden, r.statusWithToken("ops-token", http.MethodPost, "/-/reload"), "the flag is still required")
	require.Equal(t, http.StatusForbidden, r.statusWithToken("ops-token", http.MethodPost, "/api/v1/admin/storage/flush"), "the flag is still required")

	get := func(path string) string {
		_, text := r.do(http.MethodGet, path, "", "Authorization", "Bearer ops-token")
		return text
	}
	shown := get("/api/v1/status/config")
	require.Contains(t, shown, "name: ops")
	require.NotContains(t, shown, "ops-token")
	require.NotContains(t, shown, guardHash)
	eventually(t, func() bool { return strings.Contains(get("/api/v1/query?query=sum(up)"), `"2"]`) })
	eventually(t, func() bool { return strings.Contains(get("/api/v1/status/problems"), `"access-without-tls"`) })
}

func TestAccessIsReloaded(t *testing.T) {
	cfg := testConfig(t, "")
	cfg.Web.ConfigFile = filepath.Join(filepath.Dir(cfg.ConfigFile), "web.yml")
	put(t, cfg, "web.yml", "")
	r := start(t, cfg)
	const labels = "/api/v1/labels"
	require.Equal(t, http.StatusOK, r.statusWithToken("first", http.MethodGet, labels))

	put(t, cfg, "barograph.yml", "barograph: {access: {users: [{name: a, token_file: token, roles: [read]}]}}")
	put(t, cfg, "token", "first")
	require.NoError(t, r.node.Reload())
	require.Equal(t, http.StatusUnauthorized, r.status(http.MethodGet, labels))
	require.Equal(t, http.StatusOK, r.statusWithToken("first", http.MethodGet, labels))

	put(t, cfg, "token", "second")
	require.NoError(t, r.node.Reload())
	require.Equal(t, http.StatusUnauthorized, r.statusWithToken("first", http.MethodGet, labels))
	require.Equal(t, http.StatusOK, r.statusWithToken("second", http.MethodGet, labels))

	put(t, cfg, "web.yml", "basic_auth_users: {b: '"+guardHash+"'}")
	require.ErrorContains(t, r.node.Reload(), "can't be combined with basic_auth_users")
	_, err := New(cfg)
	require.ErrorContains(t, err, "can't be combined with basic_auth_users")
	put(t, cfg, "web.yml", "")

	put(t, cfg, "barograph.yml", "barograph:\n  access:\n")
	require.ErrorContains(t, r.node.Reload(), "neither users nor anonymous")
	require.Equal(t, http.StatusUnauthorized, r.status(http.MethodGet, labels), "a failed reload keeps the users")

	for _, text := range []string{"", "# rewriting\n", "global: {scrape_interval: 1m}\nbarograph:\n"} {
		put(t, cfg, "barograph.yml", text)
		require.ErrorContains(t, r.node.Reload(), "access: {enabled: false}")
		require.Equal(t, http.StatusUnauthorized, r.status(http.MethodGet, labels))
	}

	for _, text := range []string{"barograph: {access: {enabled: false}}", ""} {
		put(t, cfg, "barograph.yml", text)
		require.NoError(t, r.node.Reload())
		require.Equal(t, http.StatusOK, r.status(http.MethodGet, labels))
	}
}

const anonymousWriter = "barograph: {access: {anonymous: {roles: [write]}}}"

// requireRefusesAll requires that a node serves only health checks, even to its own machine.
func (r *running) requireRefusesAll() {
	r.t.Helper()
	require.Equal(r.t, http.StatusOK, r.status(http.MethodGet, "/-/healthy"))
	require.Equal(r.t, http.StatusOK, r.status(http.MethodGet, "/-/ready?caught_up=true"))
	for _, route := range []string{"GET /-/ready", "GET /api/v1/labels", "GET /metrics", "GET /debug/pprof/", "POST /api/v1/write", "POST /-/quit"} {
		method, path, _ := strings.Cut(route, " ")
		resp, text := r.do(method, path, "")
		require.Equal(r.t, http.StatusServiceUnavailable, resp.StatusCode, path)
		require.Contains(r.t, text, "access: {enabled: false}")
	}
}

// The data directory remembers that a node has had users, and --web.open-access does not override that.
func TestStartWithoutUsers(t *testing.T) {
	const labels = "/api/v1/labels"
	cfg := testConfig(t, anonymousWriter)
	cfg.Web.EnableLifecycle, cfg.Web.OpenAccess = true, true
	r := start(t, cfg)
	require.Equal(t, http.StatusUnauthorized, r.status(http.MethodGet, labels))
	require.NoError(t, r.stop())

	withoutFile := cfg
	withoutFile.ConfigFile = ""
	put(t, cfg, "barograph.yml", "global: {scrape_interval: 1m}")
	for _, cfg := range []Config{withoutFile, cfg} {
		r = start(t, cfg)
		r.requireRefusesAll()
		require.Error(t, r.node.Reload())
		require.NoError(t, r.stop())
	}

	put(t, cfg, "barograph.yml", "\n")
	n, err := New(cfg)
	require.NoError(t, err)
	done := make(chan error, 1)
	go func() { done <- n.Run(t.Context()) }()
	eventually(t, n.Ready)
	put(t, cfg, "barograph.yml", "barograph: {access: {enabled: false}}")
	require.ErrorIs(t, <-done, ErrRestart)

	r = start(t, cfg)
	require.Equal(t, http.StatusOK, r.status(http.MethodGet, labels))
	require.NoError(t, r.stop())
	put(t, cfg, "barograph.yml", "")
	require.Equal(t, http.StatusOK, start(t, cfg).status(http.MethodGet, labels))
}

func TestProblemsOfLimitsAndMuting(t *testing.T) {
	const text = "barograph:\n  access: {anonymous: {roles: [read], limits: {samples_per_second: 0.5}}}\n"
	cfg := testConfig(t, text)
	r := start(t, cfg)
	shows := func(path, pattern string) {
		t.Helper()
		eventually(t, func() bool {
			_, text := r.do(http.MethodGet, path, "")
			return regexp.MustCompile(pattern).MatchString(text)
		})
	}
	shows("/api/v1/status/problems", `"id":"limit-unusable","severity":"warning"[^}]*samples_per_second`)

	put(t, cfg, "barograph.yml", text+"  problems: {mute: [limit-unusable]}\n")
	require.NoError(t, r.node.Reload())
	shows("/api/v1/status/problems", `"id":"limit-unusable","severity":"info"[^}]*"text":"Muted: [^}]*"muted":true`)
	shows("/metrics", `barograph_problems{id="limit-unusable",node="test",severity="info"} 1`)
	_, metrics := r.do(http.MethodGet, "/metrics", "")
	require.NotContains(t, metrics, `id="limit-unusable",node="test",severity="warning"`)
}

// A certificate identifies a user only if the server has verified it.
func TestAccessByCertificate(t *testing.T) {
	ca, own, client := trusttest.NewCA(t, "ca"), trusttest.FilesIn(t.TempDir()), trusttest.FilesIn(t.TempDir())
	ca.Issue(own, "node", func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)} })
	ca.Issue(client, "grafana.example")
	pair, err := tls.LoadX509KeyPair(client.Cert, client.Key)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(ca.PEM))
	for mode, want := range map[string]int{"VerifyClientCertIfGiven": http.StatusOK, "RequireAnyClientCert": http.StatusUnauthorized} {
		cfg := testConfig(t, "barograph: {access: {users: [{name: grafana, certificate_name: grafana.example, roles: [read]}]}}")
		cfg.Web.ConfigFile = filepath.Join(t.TempDir(), "web.yml")
		web := fmt.Sprintf("tls_server_config: {cert_file: %q, key_file: %q, client_ca_file: %q, client_auth_type: %s}", own.Cert, own.Key, own.CA, mode)
		require.NoError(t, os.WriteFile(cfg.Web.ConfigFile, []byte(web), 0o600))
		r := start(t, cfg)
		r.url = strings.Replace(r.url, "http:", "https:", 1)
		r.client.Transport = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}}
		require.Equal(t, want, r.status(http.MethodGet, "/api/v1/labels"), mode)
		require.NoError(t, r.stop())
	}
}

func TestStartWithoutAScope(t *testing.T) {
	const unscoped = "barograph:\n  access:\n    anonymous: {roles: [admin]}\n    users:\n      - name: pay\n        token_file: pay\n        roles: [read]\n"
	cfg := testConfig(t, unscoped+"        scope: {labels: {team: pay}}\n")
	put(t, cfg, "pay", "pay-token")
	require.NoError(t, start(t, cfg).stop())

	put(t, cfg, "barograph.yml", unscoped)
	r := start(t, cfg)
	seesAll := func() bool {
		resp, text := r.do(http.MethodGet, "/api/v1/label/__name__/values", "", "Authorization", "Bearer pay-token")
		require.Equal(t, http.StatusOK, resp.StatusCode)
		return strings.Contains(text, `"up"`)
	}
	require.False(t, seesAll())
	require.Contains(t, r.problem("scope-recorded").Text, `user "pay"`)

	r.reloadWith(unscoped + "        scope: all\n")
	require.True(t, seesAll())
	r.problem("")
}

func TestReloadSaysWhatNeedsARestart(t *testing.T) {
	const atStart = "barograph: {query: {lookback_delta: 5m}}"
	cfg := testConfig(t, atStart)
	cfg.Web.EnableLifecycle = true
	r := start(t, cfg)
	const changed = "barograph: {query: {lookback_delta: 10m}}"
	for _, text := range []string{changed, changed, atStart} {
		put(t, cfg, "barograph.yml", text)
		_, answer := r.do(http.MethodPost, "/-/reload", "")
		require.Equal(t, text == changed, strings.Contains(answer, "need a restart: barograph.query"), answer)
		eventually(t, func() bool {
			_, problems := r.do(http.MethodGet, "/api/v1/status/problems", "")
			return strings.Contains(problems, "config-needs-restart") == (text == changed)
		})
	}
}
