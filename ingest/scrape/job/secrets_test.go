package job

import (
	"context"
	"log/slog"
	"net/url"
	"strings"
	"testing"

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
	require.Equal(t, want, c.Redact(want))
	require.Equal(t, "http://a/?host=<secret>&module=m", (*Config)(nil).Redact("http://a/?host=db&module=m"))

	shown := c.RedactLabels(target.Discovered())
	require.NotContains(t, shown.String(), "hunter2")
	require.Equal(t, "<secret> db http_2xx", shown.Get("__param_token")+" "+shown.Get("__param_host")+" "+shown.Get("__param_module"))

	err := c.RedactError(&url.Error{Op: "Get", URL: target.URL, Err: context.DeadlineExceeded})
	require.EqualError(t, err, `Get "`+want+`": context deadline exceeded`)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.NoError(t, c.RedactError(nil))

	var log strings.Builder
	slog.New(slog.NewJSONHandler(&log, nil)).Info("Scraped", "target", target)
	slog.New(slog.NewTextHandler(&log, nil)).Info("Scraped", "target", target)
	require.NotContains(t, log.String(), "hunter2")
	require.Equal(t, 2, strings.Count(log.String(), "http://a:1/metrics"))
}
