package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// withoutSecrets undoes namedSecrets.
const withoutSecrets = "--set=access.secretName=,trust.secretName="

// nodeConfig returns the configuration file of the nodes.
func (m manifests) nodeConfig(t *testing.T) object {
	t.Helper()
	return parseYAML(t, convert[map[string]string](t, m["ConfigMap/barograph"]["data"])["barograph.yml"])
}

func TestChartIsClosed(t *testing.T) {
	all := render(t, "chart", "--set=access.secretName=own-tokens,trust.secretName=own-key",
		"--set-json="+`users=[{"name": "ops", "roles": ["admin"], "token_sha256": "a"}]`)
	spec := field(all["StatefulSet/barograph"], "spec.template.spec")
	require.Equal(t, "own-tokens", field(spec, "volumes.tokens.secret.secretName"))
	require.Equal(t, "own-key", field(spec, "volumes.cluster-key.secret.secretName"))
	require.Equal(t, "own-tokens", field(all["Job/barograph-check"], "spec.template.spec.volumes.tokens.secret.secretName"))
	require.Contains(t, field(spec, "containers.barograph.args"), "--cluster.key-file=/etc/barograph-key/key")
	require.Nil(t, field(spec, "containers.barograph.env.BAROGRAPH_OPEN_ACCESS"))
	require.Nil(t, field(spec, "containers.barograph.env.BAROGRAPH_TRUSTED_NETWORK"))
	require.Contains(t, all, "NetworkPolicy/barograph")

	for user, role := range map[string]string{"ops": "admin", "reader": "read", "writer": "write", "admin": "admin"} {
		require.Equal(t, []any{role}, field(all.nodeConfig(t), "barograph.access.users."+user+".roles"), user)
	}
	for name := range all {
		require.False(t, strings.HasPrefix(name, "Secret/"), "%s would differ each time that the chart is rendered", name)
	}
}

// A rolling upgrade from 0.8.0 and its rollback need the same arguments on both sides.
func TestChartStaysOpenOnRequest(t *testing.T) {
	all := render(t, "chart", withoutSecrets, "--set=access.mode=open,trust.mode=network,ingress.host=metrics.example.org")
	spec := field(all["StatefulSet/barograph"], "spec.template.spec")
	require.Len(t, field(spec, "volumes"), 1)
	require.NotContains(t, field(spec, "containers.barograph.args"), "--cluster.key-file=/etc/barograph-key/key")
	require.Equal(t, "true", field(spec, "containers.barograph.env.BAROGRAPH_OPEN_ACCESS.value"))
	require.Equal(t, "true", field(spec, "containers.barograph.env.BAROGRAPH_TRUSTED_NETWORK.value"))
	require.Equal(t, object{"enabled": false}, field(all.nodeConfig(t), "barograph.access"))

	all = render(t, "chart", "--set=access.mode=open,extraArgs={--config.barograph-file=/own.yml}")
	require.NotContains(t, all.nodeConfig(t), "barograph", "a node refuses the section in both files")
}

func TestChartAddsNothingToOwnUsersAndCertificates(t *testing.T) {
	all := render(t, "chart", "--values=testdata/full-values.yaml")
	require.Len(t, field(all.nodeConfig(t), "barograph.access.users"), 1)
	spec := field(all["StatefulSet/barograph"], "spec.template.spec")
	require.Nil(t, field(spec, "volumes.tokens"))
	require.Nil(t, field(spec, "volumes.cluster-key"))
}

func TestChartRefusesUnsafeValues(t *testing.T) {
	const ownTLS = "clusterTLS.secretName=a,clusterTLS.gossipSecretName=b"
	for values, want := range map[string]string{
		"access.secretName=":                    "name existing ones",
		"trust.secretName=":                     "name existing ones",
		"access.secretName=,access.mode=tokens": "name existing ones",
		"trust.secretName=,trust.mode=key":      "name existing ones",

		"access.mode=users,ingress.host=metrics.example.org": "access.mode=users needs users",
		"access.mode=users,service.type=LoadBalancer":        "access.mode=users needs users",
		"access.mode=open,users[0].name=ops":                 "access.mode=open contradicts users",
		"config.barograph.access.enabled=false":              "contradicts access.mode=tokens",

		ownTLS + ",clusterTLS.serverName=c": "cannot be combined with clusterTLS",
		ownTLS + ",trust.secretName=":       "set clusterTLS.serverName",

		"kubernetesJobs.enabled=true,users[0].name=shop,users[0].scope.labels.namespace=shop": "trustedExporters",
		"kubernetesJobs.enabled=true,users[0].name=shop,users[0].tenants={shop}":              "trustedExporters",
		"kubernetesJobs.enabled=true,config.barograph.access.anonymous.scope.match=a":         "trustedExporters",
		"kubernetesJobs.trustedExporters={kube-state-metrics}":                                "trustedExporters",
	} {
		out, err := helmTemplate(t, "chart", "--set="+values).CombinedOutput()
		require.Error(t, err, values)
		require.Contains(t, string(out), want, values)
	}

	render(t, "chart", "--set="+ownTLS+",trust.secretName=", "--is-upgrade")
	render(t, "chart", "--set=access.mode=users,extraArgs={--web.config.file=/web.yml}")
}

func TestChartBindsItsRoleOnlyForJobsThatNeedIt(t *testing.T) {
	const token = "/var/run/secrets/kubernetes.io/serviceaccount/token"
	for values, want := range map[string]bool{
		"config.scrape_configs[0].static_configs[0].targets={a:9100}":                             false,
		"config.scrape_configs[0].kubernetes_sd_configs[0].role=pod,rbac.enabled=false":           false,
		"config.scrape_configs[0].kubernetes_sd_configs[0].role=pod":                              true,
		"config.alerting.alertmanagers[0].kubernetes_sd_configs[0].role=pod":                      true,
		"config.scrape_configs[0].job_name=a,config.scrape_configs[0].bearer_token_file=" + token: true,
		"config.scrape_config_files={/jobs/*.yml}":                                                true,
		"kubernetesJobs.enabled=true":                                                             true,
	} {
		_, bound := render(t, "chart", "--set="+values)["ClusterRoleBinding/barograph"]
		require.Equal(t, want, bound, values)
	}
}

// TestDiscoveryKeepsPodsInTheirNamespace runs these jobs.
func TestChartHonoursTheLabelsOfListedExporters(t *testing.T) {
	honoured := func(values string) map[string]bool {
		path := filepath.Join(t.TempDir(), "values.yaml")
		write(t, path, values)
		jobs := map[string]bool{}
		for _, job := range render(t, "chart", "--values="+path, "--set=kubernetesJobs.enabled=true").nodeConfig(t)["scrape_configs"].([]any) {
			if name := field(job, "job_name").(string); name == "pods" || name == "trusted-exporters" {
				jobs[name] = field(job, "honor_labels") == true
			}
		}
		return jobs
	}

	const scoped = "users: [{name: shop, scope: {labels: {namespace: shop}}}]\n"
	require.Equal(t, map[string]bool{"pods": true}, honoured("users: [{name: ops, scope: all}]"))
	require.Equal(t, map[string]bool{"pods": false}, honoured(scoped+"kubernetesJobs: {trustedExporters: []}"))
	require.Equal(t, map[string]bool{"pods": false, "trusted-exporters": true}, honoured(scoped+"kubernetesJobs: {trustedExporters: [a/b]}"))
	require.Equal(t, map[string]bool{"pods": false}, honoured(scoped+"config: {scrape_configs: [{job_name: pods}]}"))
}
