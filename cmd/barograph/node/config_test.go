package node

import (
	"bytes"
	"context"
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
	cfg := testConfig(t, `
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
	require.Len(t, f.Jobs(), 1)
	require.Equal(t, "static", f.Jobs()[0].JobName)
	require.Len(t, f.Alertmanagers().Alertmanagers[0].Discovery, 1)
	require.Len(t, f.MissingDiscovery(), 3)
	require.Contains(t, log, "job=pods key=kubernetes_sd_configs build_tag=enable_kubernetes_sd")

	_, err := f.CheckNamed()
	for _, at := range []string{"2", "5", more + ":1"} {
		require.ErrorContains(t, err, at+": kubernetes_sd_configs is not in this build of Barograph; build it with -tags enable_kubernetes_sd")
	}

	require.NoError(t, os.WriteFile(cfg.ConfigFile, nil, 0o600))
	require.NoError(t, n.Reload())
	require.Empty(t, n.file.Load().MissingDiscovery())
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
		cfg := testConfig(t, c.file)
		parsed.ConfigFile, parsed.Storage.Path, parsed.Web = cfg.ConfigFile, cfg.Storage.Path, cfg.Web
		cfg.Flags = parsed.Flags
		_, log := prepared(t, cfg)
		require.Contains(t, log, c.want)
		require.Equal(t, c.want != "", strings.Contains(log, "probably a mistake"), log)
	}
}

// A rule file that is missing keeps no node from starting: a deployment may bring it later. The log says so.
func TestMissingRuleFileIsLogged(t *testing.T) {
	cfg := testConfig(t, "rule_files: [none.yml, 'later/*.yml', '']")
	var log bytes.Buffer
	cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	n, err := New(cfg)
	require.NoError(t, err)
	missing := filepath.Join(filepath.Dir(cfg.ConfigFile), "none.yml")
	const said = "A rule file does not exist"
	require.Equal(t, 1, strings.Count(log.String(), said), log.String())
	require.Contains(t, log.String(), "file="+missing)
	require.NoError(t, n.Reload())
	require.Equal(t, 2, strings.Count(log.String(), said))
	require.NoError(t, os.WriteFile(missing, []byte("groups: []"), 0o600))
	require.NoError(t, n.Reload())
	require.Equal(t, 2, strings.Count(log.String(), said))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.NoError(t, n.Run(ctx))
}

// A variable that is not set leaves a flag without a value. As for Prometheus, that is no error for the web configuration.
func TestFlagsWithoutAFileAreLogged(t *testing.T) {
	var (
		cfg Config
		log bytes.Buffer
	)
	app := kingpin.New("barograph", "")
	cfg.Register(app.Command("serve", ""))
	_, err := app.Parse([]string{"serve", "--config.file=", "--web.config.file=", "--storage.path=" + t.TempDir(), "--web.listen-address=127.0.0.1:0"})
	require.NoError(t, err)
	cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	n, err := New(cfg)
	require.NoError(t, err)
	require.Contains(t, log.String(), "--config.file is empty")
	require.Contains(t, log.String(), "--web.config.file is empty")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	require.NoError(t, n.Run(ctx))
}
