package scrapereference

import (
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/discovery"
	"github.com/stretchr/testify/require"
	yamlv2 "go.yaml.in/yaml/v2"
	"go.yaml.in/yaml/v3"

	parsed "github.com/barograph-db/barograph/ingest/scrape/job"
)

// Jobs are read as by Prometheus, in the files of Prometheus' own tests: each key, its default, and the settings
// inherited from global.
func TestConfigsAreReadAsByPrometheus(t *testing.T) {
	root, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/prometheus/prometheus").Output()
	require.NoError(t, err)
	files, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(root)), "config", "testdata", "*.good.yml"))
	require.NoError(t, err)
	count := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		var doc yaml.Node
		require.NoError(t, yaml.Unmarshal(text, &doc))
		known(&doc)
		text, err = yaml.Marshal(&doc)
		require.NoError(t, err)
		path := filepath.Join(t.TempDir(), "prometheus.yml")
		require.NoError(t, os.WriteFile(path, text, 0o600))
		theirs, err := config.LoadFile(path, false, slog.New(slog.DiscardHandler))
		require.NoError(t, err, file)
		var ours struct {
			ScrapeConfigs yaml.Node `yaml:"scrape_configs"`
		}
		require.NoError(t, yaml.Unmarshal(text, &ours))
		got, err := parsed.Parse(&ours.ScrapeConfigs, nil, filepath.Dir(path), defaults(&theirs.GlobalConfig))
		require.NoError(t, err, file)
		require.Len(t, got, len(theirs.ScrapeConfigs), file)
		for i, want := range theirs.ScrapeConfigs {
			require.Equal(t, flat(t, want), flat(t, got[i]), "%s: job %s", file, want.JobName)
			count++
		}
	}
	require.Greater(t, count, 50)
}

// known removes the kinds of service discovery that this build lacks.
func known(n *yaml.Node) {
	for i := 0; n.Kind == yaml.MappingNode && i < len(n.Content); {
		kind, found := strings.CutSuffix(n.Content[i].Value, "_sd_configs")
		if found && !slices.Contains(discovery.RegisteredConfigNames(), kind) {
			n.Content = slices.Delete(n.Content, i, i+2)
			continue
		}
		i += 2
	}
	for _, item := range n.Content {
		known(item)
	}
}

// flat returns a configuration as plain maps.
func flat(t *testing.T, c any) (out map[string]any) {
	t.Helper()
	text, err := yamlv2.Marshal(c)
	require.NoError(t, err)
	require.NoError(t, yamlv2.Unmarshal(text, &out))
	return out
}

func defaults(g *config.GlobalConfig) parsed.Defaults {
	d := parsed.Defaults{
		ScrapeInterval: time.Duration(g.ScrapeInterval), ScrapeTimeout: time.Duration(g.ScrapeTimeout),
		ScrapeFailureLogFile: g.ScrapeFailureLogFile, BodySizeLimit: parsed.Size(g.BodySizeLimit),
		SampleLimit: g.SampleLimit, TargetLimit: g.TargetLimit, LabelLimit: g.LabelLimit,
		LabelNameLengthLimit: g.LabelNameLengthLimit, LabelValueLengthLimit: g.LabelValueLengthLimit, KeepDroppedTargets: g.KeepDroppedTargets,
		MetricNameValidationScheme: g.MetricNameValidationScheme, MetricNameEscapingScheme: g.MetricNameEscapingScheme,
		ScrapeNativeHistograms: *g.ScrapeNativeHistograms, ConvertClassicHistogramsToNHCB: g.ConvertClassicHistogramsToNHCB,
		AlwaysScrapeClassicHistograms: g.AlwaysScrapeClassicHistograms, ExtraScrapeMetrics: *g.ExtraScrapeMetrics,
	}
	for _, p := range g.ScrapeProtocols {
		d.ScrapeProtocols = append(d.ScrapeProtocols, parsed.Protocol(p))
	}
	return d
}
