package job

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"github.com/stretchr/testify/require"
)

func TestSecretParams(t *testing.T) {
	c := one(t, `
- job_name: a
  params: {token: ['hunter2 "&=?', hunter2], k y: [hunter2], module: [http_2xx], 'match[]': ['{job="a"}']}
  static_configs: [{targets: ['a:1'], labels: {__param_api_key: hunter2, __param_host: db}}]
`, Defaults{})
	active, _, _ := c.Targets(static(c))
	target := active[0]
	require.Equal(t, 4, strings.Count(target.URL, "hunter2"), "the target gets the secrets")
	const want = "http://a:1/metrics?api_key=<secret>&host=db&k+y=<secret>&match%5B%5D=%7Bjob%3D%22a%22%7D&module=http_2xx&token=<secret>&token=<secret>"
	require.Equal(t, want, target.String())
	require.Equal(t, want, c.Redactor().Text(want))
	require.Equal(t, "http://a/?host=<secret>&module=m", (*Config)(nil).Redactor().Text("http://a/?host=db&module=m"))

	shown := c.RedactLabels(target.Discovered())
	require.NotContains(t, shown.String(), "hunter2")
	require.Equal(t, "<secret> db http_2xx", shown.Get("__param_token")+" "+shown.Get("__param_host")+" "+shown.Get("__param_module"))

	var log strings.Builder
	slog.New(slog.NewJSONHandler(&log, nil)).Info("Scraped", "target", target)
	slog.New(slog.NewTextHandler(&log, nil)).Info("Scraped", "target", target)
	require.NotContains(t, log.String(), "hunter2")
	require.Equal(t, 2, strings.Count(log.String(), "http://a:1/metrics"))
}

const exporterJob = `
- job_name: a
  http_sd_configs: [{url: 'http://u:hunter2@sd/?sig=hunter2'}]
  params: {module: [http_2xx], auth: [hunter2]}
  static_configs:
  - targets: ['redis://u:hunter2@db:6379', 'https://example.org/health']
    labels: {__meta_url: 'http://u:hunter2@sd/?sig=hunter2', __meta_io_param_token: hunter2, __meta_pass: hunter2, __param_auth: hunter2}
  relabel_configs:
  - {source_labels: [__address__], target_label: __param_target}
  - {source_labels: [__address__], regex: 'redis://u:hunter2@(.*)', target_label: instance}
  - {target_label: __address__, replacement: 'exporter:9115'}
  - {target_label: __param_token, replacement: hunter2}
  - {source_labels: [__meta_pass], target_label: __param_password}
  - {target_label: __tmp, replacement: hunter2}
  - {source_labels: [__tmp], target_label: __param_auth}
`

func TestSecretsInTargetsAndRules(t *testing.T) {
	c := one(t, exporterJob, Defaults{})
	active, _, errs := c.Targets(static(c))
	require.Empty(t, errs)
	redis, site := active[0], active[1]

	const params = "http://exporter:9115/metrics?auth=<secret>&module=http_2xx&password=<secret>&target="
	require.Equal(t, params+"redis%3A%2F%2Fxxxxx%40db%3A6379&token=<secret>", redis.String())
	require.Equal(t, params+"https%3A%2F%2Fexample.org%2Fhealth&token=<secret>", site.String())
	require.NotContains(t, c.String(), "hunter2")

	// The steps of relabelling are shown by applying the redacted rules to the redacted labels.
	steps := labels.NewBuilder(c.RedactLabels(redis.Discovered()))
	require.True(t, relabel.ProcessBuilder(steps, c.RedactedRules()...))
	require.NotContains(t, steps.Labels().String(), "hunter2")
	require.Equal(t, "db:6379", steps.Get("instance"))

	active, _, _ = c.Targets(static(c))
	require.Equal(t, 4, strings.Count(active[0].URL, "hunter2"), "the target still gets the secrets")
}

func TestPatternForCredentialsIsShown(t *testing.T) {
	c := one(t, "- {job_name: a, relabel_configs: [{source_labels: [a], regex: 'redis://(.*)@(.*)', target_label: b}]}", Defaults{})
	require.Equal(t, "redis://(.*)@(.*)", c.RedactedRules()[0].Regex.String())
}

func TestInvalidTargetHasNoPassword(t *testing.T) {
	c := one(t, "- {job_name: a}", Defaults{})
	_, _, errs := c.Targets([]*targetgroup.Group{{Targets: []model.LabelSet{{model.AddressLabel: "redis://u:hunter2@db"}}}})
	require.ErrorContains(t, errs[0], `"redis://xxxxx@db" is not HOST:PORT`)
}

func TestDigestCoversQueriesButNoCredentials(t *testing.T) {
	digest := func(url string) uint64 {
		return one(t, "- {job_name: a, http_sd_configs: [{url: '"+url+"'}]}", Defaults{}).Digest()
	}
	require.Equal(t, digest("http://u:old@sd/?env=a"), digest("http://u:new@sd/?env=a"))
	require.NotEqual(t, digest("http://sd/?env=a"), digest("http://sd/?env=b"))
}
