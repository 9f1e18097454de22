package main

import (
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const kubernetesManual = "../../docs/operations/kubernetes.md"

// manualSection returns the text between a heading of the page about Kubernetes and the next one.
func manualSection(t *testing.T, heading string) string {
	t.Helper()
	_, rest, found := strings.Cut(readFile(t, kubernetesManual), "## "+heading+"\n")
	require.True(t, found, heading)
	section, _, _ := strings.Cut(rest, "\n##")
	return section
}

// firstCommands returns the first block of shell commands in a part of the manual.
func firstCommands(t *testing.T, section string) string {
	t.Helper()
	_, block, found := strings.Cut(section, "```sh\n")
	require.True(t, found, section)
	block, _, _ = strings.Cut(block, "```")
	return block
}

// clusterKey is 32 bytes in base64.
const clusterKey = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="

// The manual's commands and its example of notifications work in the image, which has no zone files and no /tmp.
func TestManualInImage(t *testing.T) {
	testenv.Slow(t)
	move, install, scale := manualSection(t, "Install or move"), manualSection(t, "With the Helm chart"), manualSection(t, "Scale")
	require.Equal(t, strings.Count(readFile(t, kubernetesManual), "kubectl exec "), len(kubectlExec.FindAllString(move+install+scale, -1)),
		"the manual has a command that this test does not run")
	runtime := containerRuntime(t)
	archive := imageArchive(t)

	t.Run("chart", func(t *testing.T) {
		t.Parallel()
		s := newPodSet(t, runtime, archive)
		slack := newRequestLog(t)
		s.installChart(fmt.Sprintf("http://127.0.0.1:%d/slack", slack.port))
		require.Contains(t, s.follow(install), "barograph-2")

		first := s.pods["barograph-0"]
		as := func(user string) string { return strings.Replace(first.url, "//", "//"+user+":of-"+user+"@", 1) }
		require.Equal(t, http.StatusUnauthorized, statusFromAfar(t, http.MethodGet, first.url+query("up")))
		require.Equal(t, http.StatusOK, statusFromAfar(t, http.MethodGet, as("reader")+query("up")))
		require.Equal(t, http.StatusForbidden, statusFromAfar(t, http.MethodPost, as("reader")+"/metrics/job/a"))
		require.Equal(t, http.StatusOK, statusFromAfar(t, http.MethodPost, as("writer")+"/metrics/job/a"))
		require.Equal(t, http.StatusForbidden, statusFromAfar(t, http.MethodGet, as("writer")+query("up")))

		dashboards := get(as("reader") + "/api/v1/dashboards")
		require.Contains(t, dashboards, "From a ConfigMap")
		require.Contains(t, dashboards, "From the values")

		s.follow(scale)
		eventually(t, podTimeout, "the cluster has removed the last pod", func() bool {
			out, err := first.command("barograph", "cluster", "status").Output()
			return err == nil && !regexp.MustCompile(`barograph-3 .* (active|draining) `).Match(out)
		})

		problems := get(as("admin") + "/api/v1/status/problems")
		require.NotEmpty(t, problems)
		require.NotContains(t, problems, "alertmanager-config")
		require.NotContains(t, problems, "access-")
		eventually(t, podTimeout, "the notification has arrived", func() bool { return len(slack.to("/slack", time.Time{})) > 0 })
		require.Regexp(t, `"Since \d\d:\d\d \+08:00"`, slack.to("/slack", time.Time{})[0].body)
	})

	t.Run("operator", func(t *testing.T) {
		t.Parallel()
		s := newPodSet(t, runtime, archive)
		s.installStack()
		first := s.pods["prometheus-0"]
		samples := writeLargeWAL(t, filepath.Join(first.data, "wal"))

		out, err := first.command("--unsetenv", "TMPDIR", "barograph", "import", "/prometheus").CombinedOutput()
		require.Error(t, err, "the WAL must be large enough to need a temporary file")
		require.Contains(t, string(out), "set TMPDIR")

		s.follow(strings.ReplaceAll(move, "$SET", "prometheus"))
		require.Contains(t, get(first.url+query("sum(count_over_time(history[1d]))")), fmt.Sprintf(`"%d"`, samples))
	})
}

// Without the chart or our values, only the image can say where temporary files go.
func TestImageKeepsTemporaryFilesInItsVolume(t *testing.T) {
	config := new(release).containerConfig()
	require.Len(t, config.Volumes, 1)
	for dir := range config.Volumes {
		require.Contains(t, config.Env, "TMPDIR="+dir)
	}
}

// installChart runs four pods of the chart, with the manual's values and an alert that always fires.
func (s *podSet) installChart(slackURL string) {
	t := s.t
	_, example, _ := strings.Cut(manualSection(t, "Notifications, dashboards and secrets"), "```yaml")
	example, _, _ = strings.Cut(example, "```")
	values := filepath.Join(t.TempDir(), "values.yaml")
	write(t, values, example)

	all := render(t, "chart", "--values="+values, "--values=testdata/recipe-values.yaml")
	all["Secret/barograph-key"] = object{"data": object{"key": []byte(clusterKey)}}
	all["Secret/barograph-tokens"] = object{"data": object{"reader": []byte("of-reader"), "writer": []byte("of-writer"), "admin": []byte("of-admin")}}
	all["Secret/slack"] = object{"data": object{"url": []byte(slackURL)}}
	all["ConfigMap/team-dashboards"] = object{"data": object{"team.json": `{"title": "From a ConfigMap", "panels": []}`}}

	spec := convert[pod](t, field(all["StatefulSet/barograph"], "spec.template")).Spec
	mountPaths := map[string]string{}
	for _, m := range spec.Containers[0].VolumeMounts {
		mountPaths[m.Name] = m.MountPath
	}
	for _, v := range spec.Volumes {
		for _, source := range append(v.Projected.Sources, v.volumeSource) {
			s.mount(mountPaths[v.Name], all.files(t, source))
		}
	}
	s.run(spec.Containers[0], mountPaths["data"], "barograph-0", "barograph-1", "barograph-2", "barograph-3")
}

// installStack runs three pods with our values for kube-prometheus-stack. TestOperator has the real operator create them.
func (s *podSet) installStack() {
	t := s.t
	values := parseYAML(t, readFile(t, stackValues))
	configMap := values["extraManifests"].([]any)[0]
	s.mount("/etc/prometheus/configmaps/barograph", convert[map[string]string](t, field(configMap, "data")))
	s.mount("/etc/prometheus", map[string]string{"prometheus.yml": "global: {scrape_interval: 5s}"})

	spec := field(values, "prometheus.prometheusSpec")
	for _, name := range convert[[]string](t, field(spec, "secrets")) {
		s.mount("/etc/prometheus/secrets/"+name, map[string]string{"key": clusterKey})
	}

	c := convert[container](t, field(spec, "containers.prometheus"))
	c.Args = []string{"--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"}
	for _, arg := range convert[[]struct{ Name, Value string }](t, field(spec, "additionalArgs")) {
		c.Args = append(c.Args, strings.TrimSuffix("--"+arg.Name+"="+arg.Value, "="))
	}
	s.run(c, "/prometheus", "prometheus-0", "prometheus-1", "prometheus-2")
}
