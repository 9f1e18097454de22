package main

import (
	"os"
	"path/filepath"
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

		"Service/barograph.spec.trafficDistribution":                    "PreferClose",
		"PodDisruptionBudget/barograph.spec.unhealthyPodEvictionPolicy": "AlwaysAllow",
	} {
		got, err := yaml.Marshal(field(all, path))
		require.NoError(t, err)
		require.YAMLEq(t, want, string(got), path)
	}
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
	} {
		out, err := helmTemplate(t, "chart", "--kube-version=1.34.3", "--set="+value).CombinedOutput()
		require.Error(t, err, value)
		require.Contains(t, string(out), want)
	}

	render(t, "chart", "--kube-version=1.35.0-eks", "--set=zones.enabled=true")
	render(t, "chart", "--kube-version=1.34.3", "--set=zones.enabled=true,zones.skipVersionCheck=true")
}

// An upgrade with --reuse-values renders the new templates with the defaults of the installed chart.
func TestChartWithReusedValues(t *testing.T) {
	chart := t.TempDir()
	require.NoError(t, os.CopyFS(chart, os.DirFS("chart")))
	write(t, filepath.Join(chart, "values.yaml"), readFile(t, "testdata/values-0.4.0.yaml"))
	require.Equal(t, render(t, "chart"), render(t, chart))
}

func TestChartAsDependency(t *testing.T) {
	parent := t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(parent, "charts/barograph"), os.DirFS("chart")))
	write(t, filepath.Join(parent, "Chart.yaml"),
		`{apiVersion: v2, name: parent, version: 1.0.0, dependencies: [{name: barograph, version: "*", condition: barograph.enabled}]}`)
	write(t, filepath.Join(parent, "values.yaml"), "{global: {team: a}, barograph: {image: {repository: example.org/barograph}}}")

	require.Equal(t, render(t, "chart"), render(t, parent, "--set=barograph.enabled=true"))
	require.Empty(t, render(t, parent, "--set=barograph.enabled=false"))
}
