package scrapereference

import (
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v2"
)

// sameSettings compares the settings of a job that are in force. A node hides more values than Prometheus, such as
// params, which may have tokens.
func sameSettings(t *testing.T, p *peer, o *ours, job string) {
	t.Helper()
	c, err := p.scraping.ScrapePoolConfig(job)
	require.NoError(t, err)
	text, err := yaml.Marshal(c)
	require.NoError(t, err)
	var data struct{ YAML string }
	o.get(t, "/api/v1/scrape_pools/config", url.Values{"scrapePool": {job}}, &data)
	var want, got any
	require.NoError(t, yaml.Unmarshal(text, &want))
	require.NoError(t, yaml.Unmarshal([]byte(data.YAML), &got))
	require.Equal(t, hidden(want, got), got)
}

// hidden returns a tree of YAML in which the same values are hidden as in the other one.
func hidden(tree, as any) any {
	switch as := as.(type) {
	case map[any]any:
		if m, ok := tree.(map[any]any); ok {
			for key := range m {
				m[key] = hidden(m[key], as[key])
			}
		}
	case []any:
		if list, ok := tree.([]any); ok && len(list) == len(as) {
			for i := range list {
				list[i] = hidden(list[i], as[i])
			}
		}
	case string:
		if as == "<secret>" {
			return as
		}
	}
	return tree
}

// Jobs inherit the settings of global, unless they have their own.
func TestGlobalSettings(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "more.yml"), "scrape_configs:\n- job_name: from_a_file\n  static_configs: [{targets: []}]\n  sample_limit: 3\n")
	text := `
global:
  scrape_interval: 7s
  scrape_timeout: 6s
  scrape_protocols: [PrometheusText0.0.4, OpenMetricsText1.0.0]
  scrape_failure_log_file: failures.log
  body_size_limit: 1MB
  sample_limit: 11
  target_limit: 12
  label_limit: 13
  label_name_length_limit: 14
  label_value_length_limit: 15
  keep_dropped_targets: 16
  metric_name_validation_scheme: legacy
  metric_name_escaping_scheme: dots
  scrape_native_histograms: true
  convert_classic_histograms_to_nhcb: true
  always_scrape_classic_histograms: true
  extra_scrape_metrics: true
scrape_config_files: [more.yml]
scrape_configs:
- job_name: inherits
- job_name: shorter
  scrape_interval: 2s
- job_name: own
  scrape_interval: 30s
  scrape_timeout: 20s
  scrape_protocols: [PrometheusProto]
  scrape_failure_log_file: other.log
  body_size_limit: 2MiB
  sample_limit: 21
  target_limit: 22
  label_limit: 23
  label_name_length_limit: 24
  label_value_length_limit: 25
  keep_dropped_targets: 26
  metric_name_validation_scheme: utf8
  metric_name_escaping_scheme: allow-utf-8
  scrape_native_histograms: false
  convert_classic_histograms_to_nhcb: false
  always_scrape_classic_histograms: false
  extra_scrape_metrics: false
  basic_auth: {username: u, password: hidden}
`
	// Prometheus only creates a pool after it has got targets, even an empty list.
	text = strings.ReplaceAll(text, "\n- job_name", "\n- static_configs: [{targets: []}]\n  job_name")
	write(t, filepath.Join(dir, "prometheus.yml"), text)
	write(t, filepath.Join(dir, "barograph.yml"), text+own)
	p, o := startPeer(t, filepath.Join(dir, "prometheus.yml")), startNode(t, dir, filepath.Join(dir, "barograph.yml"))
	eventually(t, hang, "Prometheus has all jobs", func() bool { return len(p.scraping.ScrapePools()) == 4 })
	for _, job := range []string{"inherits", "shorter", "own", "from_a_file"} {
		t.Run(job, func(t *testing.T) { sameSettings(t, p, o, job) })
	}
}
