package node

import (
	"net/http"
	"testing"

	"github.com/prometheus/common/version"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/api"
)

// Once Grafana finds the feature ruler_config_api, it hides rule groups from files. So a node has the feature only
// while no file has groups.
func TestBuildInfo(t *testing.T) {
	info := func(r *running) string {
		_, text := r.do(http.MethodGet, "/api/v1/status/buildinfo", "")
		require.Contains(t, text, `"version":"`+api.PrometheusVersion+`","barographVersion":"`+version.Version+`"`)
		return text
	}
	const feature = `"features":{"ruler_config_api":"true"}`
	cfg := testConfig(t, "rule_files: [r.yml]")
	put(t, cfg, "r.yml", "groups: []")
	r := start(t, cfg)
	require.Contains(t, info(r), feature)
	resp, text := r.do(http.MethodPost, "/config/v1/rules/team", "name: g\nrules: [{record: a, expr: '1'}]\n")
	require.Equal(t, http.StatusAccepted, resp.StatusCode, text)
	require.Contains(t, info(r), feature)

	put(t, cfg, "r.yml", "groups: [{name: f, rules: [{record: b, expr: '1'}]}]")
	require.NoError(t, r.node.Reload())
	eventually(t, func() bool { return len(r.ruleGroups()) == 2 })
	require.NotContains(t, info(r), "features")
}
