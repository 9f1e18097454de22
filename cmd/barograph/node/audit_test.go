package node

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/audit"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestEveryChangeIsAudited(t *testing.T) {
	for _, r := range access.Routes() {
		if r.Effect != access.Reads && r.Roles != access.Write {
			require.True(t, audit.Audits(r.Pattern), r.Pattern)
		}
	}
}

// auditedNode returns the configuration of a node that logs only errors, to a file.
func auditedNode(t *testing.T, text string) (cfg Config, logFile string) {
	cfg, logFile = testConfig(t, text), filepath.Join(t.TempDir(), "log")
	f, err := os.Create(logFile)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, f.Close()) })
	cfg.Logger = slog.New(slog.NewTextHandler(f, &slog.HandlerOptions{Level: slog.LevelError}))
	cfg.Web.EnableAdminAPI, cfg.Web.EnableLifecycle = true, true
	return cfg, logFile
}

// requireAudited stops a node, and compares its audit records with regular expressions.
func requireAudited(t *testing.T, r *running, logFile string, want ...string) {
	t.Helper()
	require.NoError(t, r.stop())
	text, err := os.ReadFile(logFile)
	require.NoError(t, err)
	require.NotContains(t, string(text), "secret")
	var records []string
	for line := range strings.Lines(string(text)) {
		if _, record, ok := strings.Cut(line, " msg=Audit action="); ok {
			records = append(records, strings.TrimSpace(record))
		}
	}
	require.Len(t, records, len(want), "%s", text)
	for i := range want {
		require.Regexp(t, "^"+strings.ReplaceAll(want[i], "ADDRESS", `address=127\.0\.0\.1:\d+`)+"$", records[i])
	}
}

// auditUsers returns a section with two users, whose tokens are "secret-token-of-" and their names.
func auditUsers(t *testing.T) string {
	dir := t.TempDir()
	for _, name := range []string{"ops", "shop"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("secret-token-of-"+name), 0o600))
	}
	return fmt.Sprintf(`
barograph:
  access:
    users:
      - {name: ops, token_file: %[1]s/ops, roles: [admin]}
      - {name: shop, token_file: %[1]s/shop, roles: [read, rules], scope: {labels: {team: shop}}}
`, dir)
}

func (r *running) doWithTokenOf(user, method, path, body string) {
	r.do(method, path, body, "Authorization", "Bearer secret-token-of-"+user, "Content-Type", "application/x-www-form-urlencoded")
}

func TestAuditLog(t *testing.T) {
	cfg, logFile := auditedNode(t, auditUsers(t))
	r := start(t, cfg)
	r.doWithTokenOf("shop", "POST", "/prometheus/config/v1/rules/ns", "name: g\nrules: [{record: a, expr: vector(1)}]\n")
	r.doWithTokenOf("shop", "GET", "/api/v1/query?query=1", "")
	r.doWithTokenOf("shop", "POST", "/api/v1/admin/tsdb/delete_series?match[]=a", "")
	r.doWithTokenOf("nobody", "POST", "/-/quit", "")
	r.doWithTokenOf("ops", "POST", "/api/v1/admin/tsdb/delete_series", "match[]=a&end=5")
	r.doWithTokenOf("ops", "POST", "/api/v1/admin/queries/end", "id=x%0Ay")
	r.doWithTokenOf("ops", "POST", "/api/v1/admin/tsdb/snapshot", "")
	r.doWithTokenOf("ops", "POST", "/-/reload", "")
	require.NoError(t, r.node.Reload())
	requireAudited(t, r, logFile,
		`set_rule_group user=shop ADDRESS namespace=ns group=g outcome=success status=202`,
		`delete_series user=shop ADDRESS match=\[a\] outcome=denied status=403 err=".*admin.*"`,
		`quit user=anonymous ADDRESS outcome=denied status=401`,
		`delete_series user=ops ADDRESS match=\[a\] end=5 outcome=success status=204`,
		`end_query user=ops ADDRESS id="x\\ny" outcome=rejected status=404 err="no running query.*"`,
		`snapshot user=ops ADDRESS outcome=success status=200 snapshot=\d\S+`,
		`reload user=ops ADDRESS outcome=success status=200`,
		`reload signal=SIGHUP outcome=success`)
}

func TestAuditLogNamesChangedRights(t *testing.T) {
	text := auditUsers(t)
	cfg, logFile := auditedNode(t, text)
	r := start(t, cfg)
	put(t, cfg, "barograph.yml", strings.Replace(text, ", scope: {labels: {team: shop}}", "", 1))
	r.doWithTokenOf("ops", "POST", "/-/reload", "")
	put(t, cfg, "barograph.yml", text+"    enabled: false\n")
	require.NoError(t, r.node.Reload())
	requireAudited(t, r, logFile,
		`reload user=ops ADDRESS outcome=success status=200 rights_changed=\[shop\]`,
		`reload signal=SIGHUP outcome=success rights_changed="\[anonymous ops shop\]"`)
}

func TestAuditLogWithoutAccessControl(t *testing.T) {
	cfg, logFile := auditedNode(t, "")
	cfg.Web.ConfigFile = filepath.Join(t.TempDir(), "web.yml")
	require.NoError(t, os.WriteFile(cfg.Web.ConfigFile, []byte("{}"), 0o600))
	r := start(t, cfg)
	const password = "Basic bWU6c2VjcmV0" // me:secret
	r.do("POST", "/-/reload", "", "Authorization", password)
	r.do("POST", "/-/reload", "", "Sec-Fetch-Site", "cross-site")
	const users = "basic_auth_users: {me: '$2b$04$ZLFHkfMEmnB/oTC6M6nqIOwb/8hi1OQRlvDeUDLeBvk1v1P2tYV4O'}"
	require.NoError(t, os.WriteFile(cfg.Web.ConfigFile, []byte(users), 0o600))
	r.do("POST", "/-/quit", "", "Authorization", password)
	requireAudited(t, r, logFile,
		`reload user=anonymous ADDRESS outcome=success status=200`,
		`reload user=anonymous ADDRESS outcome=denied status=403 err=.*`,
		`quit user=me ADDRESS outcome=success status=200`)
}

func TestQueryLog(t *testing.T) {
	testenv.Slow(t)
	cfg := testConfig(t, "global: {query_log_file: queries.log}\n"+auditUsers(t))
	path := filepath.Join(filepath.Dir(cfg.ConfigFile), "queries.log")
	r := start(t, cfg)
	type line struct {
		Params                 struct{ Query string }
		HTTPRequest, RuleGroup map[string]string
		User, Error            string
	}
	logged := func(query string) (found line) {
		eventually(t, func() bool {
			text, _ := os.ReadFile(path) // It may not exist yet.
			for s := range strings.Lines(string(text)) {
				if found = (line{}); json.Unmarshal([]byte(s), &found) == nil && found.Params.Query == query {
					return true
				}
			}
			return false
		})
		return found
	}
	r.doWithTokenOf("shop", "GET", "/api/v1/query_range?query=up&start=0&end=60&step=15", "")
	l := logged("up")
	require.Equal(t, "shop", l.User)
	require.Equal(t, map[string]string{"clientIP": "127.0.0.1", "method": "GET", "path": "/api/v1/query_range"}, l.HTTPRequest)

	require.NoError(t, os.Rename(path, path+".1"))
	require.NoError(t, r.node.Reload())
	r.doWithTokenOf("ops", "POST", "/api/v1/query", "query=sum(")
	require.Contains(t, logged("sum(").Error, "parse error")

	r.doWithTokenOf("shop", "POST", "/config/v1/rules/ns", "name: g\ninterval: 1s\nrules: [{record: a, expr: vector(1)}]\n")
	l = logged("vector(1)")
	require.Equal(t, "shop", l.User)
	require.Equal(t, map[string]string{"file": "ns", "name": "g"}, l.RuleGroup)
}

func TestUnwritableQueryLogIsAProblem(t *testing.T) {
	r := start(t, testConfig(t, "global: {query_log_file: missing/queries.log}"))
	require.Contains(t, r.problem("query-log-fails").Text, "missing/queries.log")
	require.NoError(t, r.node.Reload())
	require.Equal(t, http.StatusOK, r.status("GET", "/api/v1/query?query=1"))
}
