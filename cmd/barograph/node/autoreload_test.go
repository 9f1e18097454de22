package node

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/trust/trusttest"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// A node follows its rule files, secrets and keys by itself, but widens a scope only when it is told to.
func TestAutoReload(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const user = "barograph: {access: {anonymous: {roles: [admin]}, users: [{name: a, token_file: token, roles: [read]"
	cfg, files := ofCluster(t, trusttest.NewCA(t, "ours"))
	cfg.AutoReload, cfg.BarographFile = true, filepath.Join(filepath.Dir(cfg.ConfigFile), "own.yml")
	put(t, cfg, "barograph.yml", "rule_files: ['*.rules']")
	put(t, cfg, "own.yml", user+", scope: {labels: {team: a}}}]}}")
	put(t, cfg, "token", "first")
	r := start(t, cfg)
	shows := func(path, text string) {
		eventually(t, func() bool {
			_, body := r.do(http.MethodGet, path, "")
			return strings.Contains(body, text)
		})
	}

	put(t, cfg, "a.rules", "groups: [{name: g, rules: [{record: added, expr: '1'}]}]")
	put(t, cfg, "token", "second")
	shows("/api/v1/rules", "added")
	eventually(t, func() bool { return r.statusWithToken("second", http.MethodGet, "/api/v1/labels") == http.StatusOK })

	put(t, cfg, "own.yml", user+"}]}}\n# The end.")
	require.Contains(t, r.problem("config-refused").Text, "does not remove the scope")
	require.NoError(t, r.node.Reload())

	trusttest.Keys(t, files.GossipKeys, "ab")
	shows("/metrics", "\nbarograph_trust_gossip_keys 2\n")
}

func TestRulesThatSelectNothingAreMarked(t *testing.T) {
	t.Parallel()
	cfg := testConfig(t, "rule_files: [a.rules]")
	put(t, cfg, "a.rules", `groups: [{name: g, rules: [
  {alert: Server, expr: prometheus_ready == 0},
  {alert: Scraped, expr: prometheus_build_info},
  {alert: Bound, expr: 'up and took_bucket{le="1"}'},
  {alert: Gone, expr: 'rate(gone_total[5m])'},
  {alert: Rare, expr: 'up{job="other"} or ALERTS or recorded or barograph_problems'},
  {record: recorded, expr: 'up{job="other"}'}]}]`)
	r := start(t, cfg)
	r.storeSample("prometheus_build_info")
	r.storeSample(`took_bucket{le="1.0"}`)
	eventually(t, func() bool { return len(r.ruleGroups()) == 1 })
	type list struct {
		Groups []struct {
			Rules []struct{ Name, Warning string }
		}
	}
	got, warnings := dataAs[list](t, r.node.root(), "", "/api/v1/rules?check_selectors=true")
	require.Empty(t, warnings)
	want := map[string]string{"Server": "a metric of Prometheus itself", "Bound": `le="1.0"`, "Gone": "gone_total has had no samples"}
	for _, rule := range got.Groups[0].Rules {
		require.Contains(t, rule.Warning, want[rule.Name], rule.Name)
		require.Equal(t, want[rule.Name] == "", rule.Warning == "", "%s: %s", rule.Name, rule.Warning)
	}
	require.Empty(t, r.rule("Server").Warning, "the check runs only on request")
}
