package node

import (
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

func TestTargetsShowNoSecrets(t *testing.T) {
	failures := filepath.Join(t.TempDir(), "failures.log")
	cfg := testConfig(t, fmt.Sprintf(`
global: {scrape_interval: 1s, scrape_failure_log_file: %s}
scrape_configs:
- job_name: redis
  static_configs: [{targets: ["redis://u:hunter2@db"]}]
  relabel_configs:
  - {source_labels: [__address__], target_label: __param_target}
  - {source_labels: [__address__], regex: '.*@(.*)', target_label: instance}
  - {target_label: __address__, replacement: "%s"}
  - {target_label: __param_token, replacement: hunter2}
`, failures, loopback.Address()))
	r := start(t, cfg)

	var log []byte
	require.Eventually(t, func() bool {
		log, _ = os.ReadFile(failures)
		return len(log) > 0
	}, patience, 10*time.Millisecond)
	require.Contains(t, string(log), "target=redis%3A%2F%2Fxxxxx%40db")
	require.NotContains(t, string(log), "hunter2")

	steps := url.Values{"scrapePool": {"redis"}, "labels": {`{"__address__":"redis://xxxxx@db"}`}}
	for _, path := range []string{"targets", "targets/relabel_steps?" + steps.Encode(), "scrape_pools/config?scrapePool=redis", "status/config"} {
		_, text := r.do(http.MethodGet, "/api/v1/"+path, "")
		require.Contains(t, text, "redis://xxxxx@db", path)
		require.NotContains(t, text, "hunter2", path)
	}
}

func TestStartMakesOldFilesPrivate(t *testing.T) {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	cfg := testConfig(t, fmt.Sprintf(`
global: {query_log_file: %s, scrape_failure_log_file: %s}
scrape_configs: [{job_name: a}]
`, in("queries.log"), in("failures.log")))
	cfg.Storage.Path = dir

	require.NoError(t, os.Mkdir(in("snapshots"), 0o700))
	for _, name := range []string{"active-queries", "queries.log", "failures.log", "foreign"} {
		require.NoError(t, os.WriteFile(in(name), nil, 0o600))
	}
	const public, private = 0o755, 0o750
	want := map[string]fs.FileMode{
		".": public, "foreign": public,
		"snapshots": private, "active-queries": private, "queries.log": private, "failures.log": private,
	}
	for name := range want {
		require.NoError(t, os.Chmod(in(name), public))
	}

	start(t, cfg)

	// The logs are opened in the background.
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		for name, mode := range want {
			info, err := os.Stat(in(name))
			require.NoError(t, err)
			require.Equal(t, mode, info.Mode().Perm(), name)
		}
	}, patience, 10*time.Millisecond)
}
