//go:build dist

package main

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// helmRelease is the release barograph on an API server. No pod runs there, so it does without the check of the configuration.
type helmRelease struct {
	*kubernetes
	namespace string
}

func (r helmRelease) try(verb, chart string, flags ...string) (string, error) {
	args := []string{verb, "barograph", chart, "--namespace=" + r.namespace, "--set=image.repository=example.org/barograph,checks.config=false"}
	out, err := r.program("helm", append(args, flags...)...).CombinedOutput()
	return string(out), err
}

func (r helmRelease) succeeds(verb, chart string, flags ...string) string {
	r.t.Helper()
	out, err := r.try(verb, chart, flags...)
	require.NoError(r.t, err, out)
	return out
}

// refusesUpgrade returns the error.
func (r helmRelease) refusesUpgrade(flags ...string) string {
	r.t.Helper()
	out, err := r.try("upgrade", "chart", flags...)
	require.Error(r.t, err, out)
	return out
}

func (r helmRelease) helm(args ...string) {
	r.t.Helper()
	out, err := r.program("helm", append(args, "--namespace="+r.namespace)...).CombinedOutput()
	require.NoError(r.t, err, "%s", out)
}

// secrets returns the entries of the Secrets that the pods mount.
func (r helmRelease) secrets() map[string]string {
	r.t.Helper()
	var set struct{ Spec struct{ Template pod } }
	require.NoError(r.t, r.call(http.MethodGet, "/apis/apps/v1/namespaces/"+r.namespace+"/statefulsets/barograph", nil, &set))

	entries := map[string]string{}
	for _, v := range set.Spec.Template.Spec.Volumes {
		if v.Secret == nil {
			continue
		}
		var secret struct{ Data map[string][]byte }
		require.NoError(r.t, r.call(http.MethodGet, "/api/v1/namespaces/"+r.namespace+"/secrets/"+v.Secret.SecretName, nil, &secret))
		for name, text := range secret.Data {
			entries[name] = string(text)
		}
	}
	return entries
}

func TestChartKeepsWhatItGenerates(t *testing.T) {
	k := startKubernetes(t)
	r := helmRelease{k, "first"}
	notes := r.succeeds("install", "chart", "--create-namespace")
	generated := r.secrets()
	require.Len(t, generated, 4)
	key, err := base64.StdEncoding.DecodeString(strings.TrimSpace(generated["key"]))
	require.NoError(t, err)
	require.Len(t, key, 32)
	require.Regexp(t, `^bgt_\w{43}$`, generated["admin"])
	require.NotContains(t, []string{generated["reader"], generated["writer"]}, generated["admin"])

	_, line, _ := strings.Cut(notes, "kubectl get secret")
	line, _, _ = strings.Cut(line, "\n")
	require.Equal(t, generated["admin"], k.shell("kubectl get secret"+line))

	other := helmRelease{k, "second"}
	other.succeeds("install", "chart", "--create-namespace")
	for name, text := range other.secrets() {
		require.NotEqual(t, generated[name], text, name)
	}

	// The operator begins to rotate the key.
	generated["key"] += base64.StdEncoding.EncodeToString(make([]byte, 32)) + "\n"
	require.NoError(t, k.call(http.MethodPatch, "/api/v1/namespaces/first/secrets/barograph-key", object{"stringData": object{"key": generated["key"]}}, nil))
	require.NotContains(t, r.succeeds("upgrade", "chart"), "kubectl delete pods")
	require.Equal(t, generated, r.secrets(), "after an upgrade")
	r.succeeds("upgrade", "chart", "--reuse-values", "--set=users[0].name=ops")
	require.Equal(t, generated, r.secrets(), "with a further user")
	r.helm("rollback", "barograph", "1")
	require.Equal(t, generated, r.secrets(), "after a rollback")
	k.kubectl("delete", "statefulset", "barograph", "--namespace=first")
	r.succeeds("upgrade", "chart", "--reuse-values")
	require.Equal(t, generated, r.secrets(), "with a new StatefulSet, as after volumes were expanded")
	r.helm("uninstall", "barograph")
	r.succeeds("install", "chart")
	require.Equal(t, generated, r.secrets(), "after a new installation")

	k.kubectl("delete", "secret", "barograph-key", "--namespace=first")
	require.Contains(t, r.refusesUpgrade(), "the Secret barograph-key is missing")
}

func TestChartUpgradeNeedsChoices(t *testing.T) {
	const access, trust = "access.mode=open keeps", "trust.mode=network keeps"
	k, old := startKubernetes(t), checkout(t, openCommit)+"/cmd/dist/chart"
	r := helmRelease{k, "default"}
	r.succeeds("install", old)
	asksForBoth := func() {
		for _, values := range []string{"--reset-values", "--reuse-values", "--reset-then-reuse-values"} {
			out := r.refusesUpgrade(values)
			require.Contains(t, out, access, values)
			require.Contains(t, out, trust, values)
		}
	}
	asksForBoth()
	require.NotContains(t, r.refusesUpgrade("--reuse-values", "--set=access.mode=open"), access)
	require.NotContains(t, r.refusesUpgrade("--reuse-values", "--set=trust.mode=network"), trust)

	notes := r.succeeds("upgrade", "chart", "--reuse-values", "--set=access.mode=open,trust.mode=network")
	require.Contains(t, notes, "WARNING: any pod can join the cluster")
	require.NotContains(t, notes, "kubectl delete pods")
	r.succeeds("upgrade", "chart", "--reuse-values")
	require.Empty(t, r.secrets())

	// Clients have got their tokens beforehand.
	k.kubectl("create", "secret", "generic", "barograph-tokens", "--from-literal=reader=r", "--from-literal=writer=w", "--from-literal=admin=a")
	require.Contains(t, r.succeeds("upgrade", "chart", "--reuse-values", "--set=access.mode=tokens,trust.mode=key"), "kubectl delete pods")
	require.Len(t, r.secrets(), 4)
	require.Equal(t, "w", r.secrets()["writer"])

	// The Secrets outlive a rollback, but are no choice.
	r.helm("rollback", "barograph", "1")
	asksForBoth()

	withUsers := helmRelease{k, "teams"}
	withUsers.succeeds("install", old, "--create-namespace", "--set=kubernetesJobs.enabled=true,users[0].name=shop,users[0].scope.labels.namespace=shop")
	require.Contains(t, withUsers.refusesUpgrade("--reuse-values", "--set=trust.mode=network"), "trustedExporters")
	withUsers.succeeds("upgrade", "chart", "--reuse-values", "--set=trust.mode=network", "--set-json=kubernetesJobs.trustedExporters=[]")
	withUsers.succeeds("upgrade", "chart", "--reuse-values")
	require.Empty(t, withUsers.secrets())
}

// Three pods report on the namespace shop. Only the one that is listed, by its name and its namespace, may do so.
func TestDiscoveryKeepsPodsInTheirNamespace(t *testing.T) {
	barograph, k := barographProgram(t), startKubernetes(t)
	t.Setenv("PATH", k.bin+":"+os.Getenv("PATH")) // for Helm
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "orders{namespace=\"shop\"} 1\n")
	}))
	defer target.Close()
	_, port, _ := strings.Cut(target.Listener.Addr().String(), ":")

	k.kubectl("create", "serviceaccount", "default")
	for _, name := range []string{"listed", "listed-elsewhere", "listed-not"} {
		k.kubectl("run", name, "--image=example.org/exporter", "--labels=app.kubernetes.io/name="+name,
			"--annotations=prometheus.io/scrape=true", "--annotations=prometheus.io/port="+port)
		require.NoError(t, k.setRunning(name, "127.0.0.1", true))
	}

	// The node runs outside the cluster, and has only the jobs for pods.
	all := render(t, "chart", "--set=kubernetesJobs.enabled=true,kubernetesJobs.trustedExporters={default/listed,monitoring/listed-elsewhere}")
	var jobs []any
	for _, job := range all.nodeConfig(t)["scrape_configs"].([]any) {
		if discovery := field(job, "kubernetes_sd_configs").([]any)[0].(object); discovery["role"] == "pod" {
			discovery["kubeconfig_file"] = k.config
			jobs = append(jobs, job)
		}
	}
	config, err := yaml.Marshal(object{"global": object{"scrape_interval": "1s"}, "scrape_configs": jobs})
	require.NoError(t, err)
	write(t, k.path("barograph.yml"), string(config))
	addr := loopback.Address()
	start(t, exec.Command(barograph, "serve", "--config.file="+k.path("barograph.yml"), "--storage.path="+t.TempDir(), "--web.listen-address="+addr))

	count := func(selector string, want int) bool {
		return strings.Contains(get("http://"+addr+query("count(orders"+selector+")")), fmt.Sprintf(`,"%d"]`, want))
	}
	eventually(t, time.Minute, "all pods are scraped", func() bool { return count(`{job="pods"}`, 3) })
	require.True(t, count(`{namespace="shop",pod="listed"}`, 1))
	require.True(t, count(`{namespace="default",exported_namespace="shop"}`, 2))
}
