package node

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/prometheus/discovery"
	"github.com/stretchr/testify/require"
)

// prepared returns a node that has loaded its configuration and is not running, and what it has logged.
func prepared(t *testing.T, cfg Config) (*Node, string) {
	t.Helper()
	var log strings.Builder
	cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	n, err := New(cfg)
	require.NoError(t, err)
	for _, l := range n.listeners {
		require.NoError(t, l.Close())
	}
	return n, log.String()
}

// A node leaves out the jobs whose kind of service discovery the build lacks. The check of the file fails.
func TestMissingKindOfDiscovery(t *testing.T) {
	if slices.Contains(discovery.RegisteredConfigNames(), "kubernetes") {
		t.Skip("this build has service discovery for Kubernetes")
	}
	cfg := config(t, `
alerting: {alertmanagers: [{kubernetes_sd_configs: [{role: pod}], static_configs: [{targets: ['am:9093']}]}]}
scrape_config_files: [more.yml]
scrape_configs:
- {job_name: pods, kubernetes_sd_configs: [{role: pod}], static_configs: [{targets: ['a:1']}]}
- {job_name: static, static_configs: [{targets: ['a:1']}]}
`)
	more := filepath.Join(filepath.Dir(cfg.ConfigFile), "more.yml")
	require.NoError(t, os.WriteFile(more, []byte("scrape_configs: [{job_name: nodes, kubernetes_sd_configs: [{role: node}]}]"), 0o600))
	n, log := prepared(t, cfg)
	f := n.file.Load()
	require.Len(t, f.jobs, 1)
	require.Equal(t, "static", f.jobs[0].JobName)
	require.Len(t, f.alerting.Alertmanagers[0].Discovery, 1)
	require.Len(t, f.missing, 3)
	require.Contains(t, log, "job=pods key=kubernetes_sd_configs build_tag=enable_kubernetes_sd")

	_, err := f.CheckNamed()
	for _, at := range []string{"2", "5", more + ":1"} {
		require.ErrorContains(t, err, at+": kubernetes_sd_configs is not in this build of Barograph; build it with -tags enable_kubernetes_sd")
	}

	require.NoError(t, os.WriteFile(cfg.ConfigFile, nil, 0o600))
	require.NoError(t, n.Reload())
	require.Empty(t, n.file.Load().missing)
}

func TestSuspectSettingsAreLogged(t *testing.T) {
	for _, c := range []struct{ flag, file, want string }{
		{"", "", ""},
		{"5m:1y", "", ""},
		{"7d", "barograph: {retention: {time: 0}}", ""},
		{"0", "", "--storage.retention is 0, which does not mean forever: samples are kept for 30d"},
		{"0d, 5m:1y", "barograph: {retention: {time: 1w}}", "--storage.retention is 0, which does not mean forever: samples are kept for 1w"},
		{"", "barograph: {retention: {time: 0s}}", "barograph.retention.time is 0, which does not mean forever: samples are kept for 30d"},
		{"", "scrape_configs: [{job_name: a, scheme: htps}]", `job \"a\": the scheme \"htps\" is neither http nor https`},
	} {
		var parsed Config
		app, args := kingpin.New("barograph", ""), []string{"serve"}
		parsed.Register(app.Command("serve", ""))
		if c.flag != "" {
			args = append(args, "--storage.retention="+c.flag)
		}
		_, err := app.Parse(args)
		require.NoError(t, err)
		cfg := config(t, c.file)
		cfg.Storage.Retention, cfg.given = parsed.Storage.Retention, parsed.given
		_, log := prepared(t, cfg)
		require.Contains(t, log, c.want)
		require.Equal(t, c.want != "", strings.Contains(log, "probably a mistake"), log)
	}
}
