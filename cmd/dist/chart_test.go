package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const exampleManifests = "../../docs/examples/kubernetes/"

// The example manifests are what the chart renders. `make dist-manifests` writes them.
func TestChartGivesTheExamples(t *testing.T) {
	dir := t.TempDir()
	command(t, "env", "HELM="+testenv.Program(t, "helm"), "./render-manifests", dir)
	command(t, "diff", "-r", exampleManifests, dir)
	text, err := os.ReadFile(exampleManifests + "statefulset.yaml")
	require.NoError(t, err)
	require.Contains(t, string(text), "--cluster.name=$(NAMESPACE)\n", "existing clusters have this name")
}

func TestChartValues(t *testing.T) {
	const (
		template = "StatefulSet/barograph.spec.template."
		node     = template + "spec.containers.barograph."
	)
	all := convert[object](t, render(t, "chart", "--values=testdata/full-values.yaml"))
	for path, want := range map[string]string{
		template + "metadata.annotations":                "{of: pod}",
		template + "spec.priorityClassName":              "system-cluster-critical",
		template + "spec.securityContext":                "{runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}",
		template + "spec.volumes.scratch.emptyDir":       "{}",
		template + "spec.volumes.alertmanager.projected": "sources: [{secret: {name: receivers}}, {secret: {name: barograph-alertmanager-files}}]",

		node + "securityContext":                "{allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}",
		node + "imagePullPolicy":                "Never",
		node + "env.TMPDIR.value":               "/scratch",
		node + "envFrom":                        "[{secretRef: {name: s3}}, {configMapRef: {name: proxy}}]",
		node + "volumeMounts.scratch.mountPath": "/scratch",
		node + "ports.grpc-otlp.containerPort":  "4317",
		node + "ports.http-push.containerPort":  "9091",
		node + "startupProbe.httpGet.scheme":    "HTTPS",
		node + "readinessProbe.httpGet.scheme":  "HTTPS",
		node + "livenessProbe.httpGet.scheme":   "HTTPS",

		"Service/barograph.metadata.annotations": "{of: service}",
		"Service/barograph.spec.ports":           "[{name: http, port: 11013}, {name: grpc-otlp, port: 4317}, {name: http-push, port: 9091}]",

		"Service/barograph.spec.trafficDistribution": "PreferClose",
		"Service/barograph.spec.type":                "LoadBalancer",
		"StatefulSet/barograph.spec.selector":        "{matchLabels: {app.kubernetes.io/name: barograph}}",
		"NetworkPolicy/barograph.spec.ingress": `[{from: [{podSelector: {matchLabels: {app.kubernetes.io/name: barograph}}}]},
			{ports: [{port: 11013}, {port: 4317}, {port: 9091}], from: [{namespaceSelector: {matchLabels: {team: shop}}}]}]`,
		"PodDisruptionBudget/barograph.spec.unhealthyPodEvictionPolicy": "AlwaysAllow",
	} {
		got, err := yaml.Marshal(field(all, path))
		require.NoError(t, err)
		require.YAMLEq(t, want, string(got), path)
	}
	require.NotNil(t, field(all, template+"spec.affinity.nodeAffinity"))
	require.Subset(t, field(all, node+"args"), []string{"--otlp.grpc.listen-address=:4317", "--push.listen-address=:9091"})
	require.NotContains(t, field(all, node+"env"), object{"name": "TMPDIR", "value": "/data"}, "server-side apply refuses duplicates")
}

func TestChartTakesAnExistingAlertmanagerFile(t *testing.T) {
	const text = "# A comment.\nroute: {receiver: nobody}\nreceivers: [{name: nobody}]\n"
	path := filepath.Join(t.TempDir(), "alertmanager.yml")
	write(t, path, text)
	secret := render(t, "chart", "--set-file=alertmanager.config="+path)["Secret/barograph-alertmanager-files"]
	require.Equal(t, map[string][]byte{"alertmanager.yml": []byte(text)}, convert[map[string][]byte](t, secret["data"]))

	spec := field(render(t, "chart", "--set=alertmanager.secretName=own")["StatefulSet/barograph"], "spec.template.spec")
	require.Equal(t, parseYAML(t, "sources: [{secret: {name: own}}]"), field(spec, "volumes.alertmanager.projected"))
	require.Contains(t, field(spec, "containers.barograph.args"), "--alertmanager.config.file=/etc/barograph-alertmanager/alertmanager.yml")
}

func TestChartRefusesMistakes(t *testing.T) {
	for value, want := range map[string]string{
		"zones.enabled=true":          "needs Kubernetes 1.35",
		"alertmanager.templates.a=b":  "needs alertmanager.config",
		"alertmanager.secret=a":       "secret",
		"dashboards.files.shop=a":     "shop",
		"extraVolumeMounts[0].name=a": "mountPath",
		"service.type=Ingress":        "service",

		"kubernetesJobs.enabled=true,rbac.enabled=false": "needs rbac.enabled",
	} {
		out, err := helmTemplate(t, "chart", "--kube-version=1.34.3", "--set="+value).CombinedOutput()
		require.Error(t, err, value)
		require.Contains(t, string(out), want)
	}

	render(t, "chart", "--kube-version=1.34.3", "--set=zones.enabled=true", "--is-upgrade")
	render(t, "chart", "--kube-version=1.35.0-eks", "--set=zones.enabled=true")
	render(t, "chart", "--kube-version=1.34.3", "--set=zones.enabled=true,zones.skipVersionCheck=true")
}

// An upgrade with --reuse-values renders the new templates with the defaults of the installed chart.
func TestChartWithReusedValues(t *testing.T) {
	const (
		policy = "--set=networkPolicy.enabled=true" // It was off by default.
		jobs   = "--set=kubernetesJobs.enabled=true"
	)
	for _, release := range []string{"0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"} {
		chart := t.TempDir()
		require.NoError(t, os.CopyFS(chart, os.DirFS("chart")))
		write(t, filepath.Join(chart, "values.yaml"), readFile(t, "testdata/values-"+release+".yaml"))
		require.Equal(t, render(t, "chart"), render(t, chart, policy), release)
		require.Equal(t, render(t, "chart", jobs), render(t, chart, policy, jobs), release)
	}
}

func TestChartLabels(t *testing.T) {
	all := render(t, "chart", "--values=testdata/full-values.yaml", "--set=image.tag=0.9.0+build@sha256:abc")
	standard := object{
		"app.kubernetes.io/name": "barograph", "app.kubernetes.io/instance": "barograph", "app.kubernetes.io/version": "0.9.0_build",
		"app.kubernetes.io/managed-by": "Helm", "team": "platform",
	}
	for name, o := range all {
		require.Subset(t, field(o, "metadata.labels"), standard, name)
		require.NotContains(t, field(o, "metadata.labels"), "tier", name)
	}

	set := all["StatefulSet/barograph"]
	standard["tier"] = "storage"
	require.Equal(t, standard, field(set, "spec.template.metadata.labels"))
	require.Equal(t, object{"name": "data"}, field(set, "spec.volumeClaimTemplates").([]any)[0].(object)["metadata"], "it is immutable")
}

func TestChartJobs(t *testing.T) {
	jobs := func(flags ...string) map[string]object {
		all := map[string]object{}
		list, _ := render(t, "chart", flags...).nodeConfig(t)["scrape_configs"].([]any)
		for _, job := range list {
			name := field(job, "job_name").(string)
			require.NotContains(t, all, name)
			all[name] = job.(object)
		}
		return all
	}
	require.Empty(t, jobs())

	all := jobs("--set=kubernetesJobs.enabled=true")
	require.ElementsMatch(t, []string{"apiserver", "kubelet", "cadvisor", "pods"}, slices.Collect(maps.Keys(all)))
	require.Nil(t, field(all["kubelet"], "tls_config.insecure_skip_verify"))

	all = jobs("--set=kubernetesJobs.enabled=true,kubernetesJobs.insecureKubelets=true,config.scrape_configs[0].job_name=pods")
	require.Len(t, all, 4)
	require.Equal(t, object{"job_name": "pods"}, all["pods"])
	for job, want := range map[string]any{"apiserver": nil, "kubelet": true, "cadvisor": true} {
		require.Equal(t, want, field(all[job], "tls_config.insecure_skip_verify"), job)
	}
}

func TestChartChecksItsOwnCopies(t *testing.T) {
	all := render(t, "chart", "--values=testdata/full-values.yaml",
		"--set-json="+`extraArgs=["--log.format=json", "--enable-feature", "a", "--enable-feature=b", "--query.timeout", "$(A)", "--enable-feature=$(B)"]`,
		"--set-json="+`extraVolumes=[{"name": "scratch", "persistentVolumeClaim": {"claimName": "c"}}, {"name": "ca", "configMap": {"name": "ca"}}]`)
	require.Equal(t, all["ConfigMap/barograph"]["data"], all["ConfigMap/barograph-check"]["data"])
	require.Equal(t, all["Secret/barograph-alertmanager-files"]["data"], all["Secret/barograph-check"]["data"])
	for _, kind := range []string{"ConfigMap", "Secret", "ServiceAccount", "Job"} {
		require.Subset(t, field(all[kind+"/barograph-check"], "metadata.annotations"), object{"helm.sh/hook": "pre-install,pre-upgrade"}, kind)
	}

	check := field(all["Job/barograph-check"], "spec.template")
	require.Subset(t, field(check, "metadata.labels"), object{"app.kubernetes.io/name": "barograph-check"}, "the services must not select it")
	require.Equal(t, []string{"check", "config", "--storage.retention=30d,5m:1y", "--enable-feature=a", "--enable-feature=b", "/etc/barograph/barograph.yml"},
		convert[[]string](t, field(check, "spec.containers.config.args")))
	require.NotNil(t, field(check, "spec.containers.alertmanager"))
	require.Subset(t, field(check, "spec.containers.flags.args"), []string{"serve", "--config.auto-reload", "--log.format=json", "--help"})
	require.NotContains(t, field(check, "spec.containers.flags.args"), "--query.timeout", "its value is a variable")
	require.Equal(t, "barograph-check", field(check, "spec.volumes.config.configMap.name"))
	require.Equal(t, true, field(check, "spec.volumes.ca.configMap.optional"))
	require.Nil(t, field(check, "spec.volumes.scratch"), "a node may hold the claim")
	require.Nil(t, field(check, "spec.containers.config.volumeMounts.scratch"))
	require.Nil(t, field(all["StatefulSet/barograph"], "spec.template.spec.volumes.ca.configMap.optional"))

	require.NotContains(t, render(t, "chart", "--set=checks.config=false"), "Job/barograph-check")
}

func TestChartNotes(t *testing.T) {
	notes := func(flags ...string) string {
		install := []string{"install", "--dry-run=client", "metrics", "chart", "--namespace=shop", "--set=image.repository=a", namedSecrets}
		_, text, found := strings.Cut(command(t, testenv.Program(t, "helm"), append(install, flags...)...), "\nNOTES:\n")
		require.True(t, found)
		return text
	}

	usual := notes()
	require.Contains(t, usual, "kubectl port-forward --namespace shop service/metrics-barograph 11013")
	require.Contains(t, usual, "http://metrics-barograph.shop.svc:11013/api/v1/write")
	require.NotContains(t, usual, "WARNING")
	require.Contains(t, notes("--set=access.mode=open"), "WARNING: there are no users")
	require.Contains(t, notes("--set=ingress.host=metrics.example.org"), "The web UI is at http://metrics.example.org.")
	require.Contains(t, notes("--set-string=alertmanager.config="), "WARNING: alertmanager.config is empty")
}

func TestChartAsDependency(t *testing.T) {
	parent := t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(parent, "charts/barograph"), os.DirFS("chart")))
	write(t, filepath.Join(parent, "Chart.yaml"),
		`{apiVersion: v2, name: parent, version: 1.0.0, dependencies: [{name: barograph, version: "*", condition: barograph.enabled}]}`)
	write(t, filepath.Join(parent, "values.yaml"), `{global: {team: a}, barograph: {image: {repository: example.org/barograph},
		access: {secretName: barograph-tokens}, trust: {secretName: barograph-key}}}`)

	require.Equal(t, render(t, "chart"), render(t, parent, "--set=barograph.enabled=true"))
	require.Empty(t, render(t, parent, "--set=barograph.enabled=false"))
}
