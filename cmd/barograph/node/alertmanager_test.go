package node

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// withAlertmanager adds an alertmanager.yml to a configuration.
func withAlertmanager(t *testing.T, cfg Config, text string) Config {
	put(t, cfg, "alertmanager.yml", text)
	cfg.AlertmanagerFile = filepath.Join(filepath.Dir(cfg.ConfigFile), "alertmanager.yml")
	return cfg
}

// quietAlertmanager sends nothing anywhere.
const quietAlertmanager = "{route: {receiver: none, group_by: ['...']}, receivers: [{name: none}]}"

func TestErrorInAlertmanagerFile(t *testing.T) {
	addr, received := fakeAlertmanager(t)
	cfg := withAlertmanager(t, testConfig(t, fmt.Sprintf("{rule_files: [r.yml], alerting: {alertmanagers: [{static_configs: [{targets: ['%s']}]}]}}", addr)), "route: {receivr: a}")
	put(t, cfg, "r.yml", "groups: [{name: g, interval: 1s, query_offset: 8s, rules: [{alert: A, expr: vector(1)}]}]")
	r := start(t, cfg)
	require.Contains(t, <-received, `"alertname":"A"`, "rules and outside Alertmanagers work")
	p := r.problem("alertmanager-config")
	require.Contains(t, p.Text, `cannot send notifications`)
	require.Contains(t, p.Text, `alertmanager.yml:1: unknown key "receivr"`)

	put(t, cfg, "alertmanager.yml", quietAlertmanager)
	put(t, cfg, filepath.Base(cfg.ConfigFile), "broken")
	require.ErrorContains(t, r.node.Reload(), "reload configuration")
	require.NoError(t, r.node.alertmanager.Status().ConfigErr, "each file is reloaded on its own")

	put(t, cfg, "alertmanager.yml", "broken")
	put(t, cfg, filepath.Base(cfg.ConfigFile), "barograph: {notifications: {enabled: false}}")
	require.ErrorContains(t, r.node.Reload(), "configuration of Alertmanager")
	r.problem("notifications-off")
	require.Contains(t, r.problem("alertmanager-config").Text, "uses its last valid configuration")
	_, text := r.do(http.MethodGet, "/api/v2/receivers", "")
	require.Contains(t, text, `"name":"none"`)
}

func TestKeyStopsOutsideAlertmanagers(t *testing.T) {
	testenv.Slow(t)
	addr, received := fakeAlertmanager(t)
	cfg := testConfig(t, fmt.Sprintf("{rule_files: [r.yml], alerting: {alertmanagers: [{static_configs: [{targets: ['%s']}]}]}, barograph: {notifications: {enabled: false}}}", addr))
	put(t, cfg, "r.yml", "groups: [{name: g, interval: 1s, query_offset: 8s, rules: [{alert: Drill, expr: vector(1)}]}]")
	r := start(t, cfg)
	eventually(t, func() bool { // By the second evaluation, the first has sent its alerts.
		_, text := r.do(http.MethodGet, "/api/v1/query?query=count_over_time(ALERTS[1m])>1", "")
		return len(text) > 100
	})
	require.Equal(t, http.StatusNotFound, r.status(http.MethodGet, "/api/v2/alerts"), "without the flag there is no API v2")

	put(t, cfg, "r.yml", "groups: [{name: h, interval: 1s, query_offset: 8s, rules: [{alert: Real, expr: vector(1)}]}]")
	put(t, cfg, filepath.Base(cfg.ConfigFile), fmt.Sprintf("{rule_files: [r.yml], alerting: {alertmanagers: [{static_configs: [{targets: ['%s']}]}]}}", addr))
	require.NoError(t, r.node.Reload())
	require.Contains(t, <-received, `"alertname":"Real"`)
}

func TestRolesAndAuditOfAlertmanager(t *testing.T) {
	cfg, logFile := auditedNode(t, strings.Replace(auditUsers(t), "rules]", "alerts]", 1))
	r := start(t, withAlertmanager(t, cfg, quietAlertmanager))
	r.doWithTokenOf("shop", "POST", "/api/v2/alerts", `[{"labels":{"alertname":"A"}}]`)
	r.doWithTokenOf("shop", "POST", "/api/v2/silences", silenceOf("A"))
	r.doWithTokenOf("ops", "POST", "/api/v2/silences", silenceOf("A"))
	r.doWithTokenOf("ops", "DELETE", "/api/v2/silence/none", "")
	r.doWithTokenOf("ops", "POST", "/api/v2/receivers/test", `{"receiver":"none"}`)
	requireAudited(t, r, logFile,
		`post_alerts user=shop address=\S+ outcome=started`,
		`set_silence user=shop ADDRESS outcome=denied status=403 err=".*silences.*"`,
		`set_silence user=ops ADDRESS matchers=".*alertname.*" ends_at=\S+ silence=\S+ outcome=success status=200`,
		`end_silence user=ops ADDRESS id=none outcome=rejected status=404 err="silence not found"`,
		`test_receiver user=ops ADDRESS receiver=none outcome=success status=200`,
		`post_alerts user=shop address=\S+ outcome=ended requests=1 .*`)
}
