package node

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// A target gets its secrets, also from a file with a byte-order mark. No response and no log has those in params.
func TestScrapeSecrets(t *testing.T) {
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "s3cret" || r.FormValue("sig") != "hunter2" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		w.Header().Set("Content-Type", "text/plain")
	}))
	defer target.Close()
	cfg := testConfig(t, fmt.Sprintf(`
global: {scrape_failure_log_file: failures.log}
scrape_configs:
- job_name: a
  scrape_interval: 500ms
  params: {sig: [hunter2], module: [public]}
  basic_auth: {username: u, password_file: password}
  static_configs: [{targets: [%q, %q, 'a:1,b:2', dropped]}]
  relabel_configs: [{source_labels: [__address__], regex: dropped, action: drop}]
`, target.Listener.Addr(), loopback.Address()))
	dir := filepath.Dir(cfg.ConfigFile)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "password"), []byte("\ufeffs3cret\r\n"), 0o600))
	log, err := os.Create(filepath.Join(dir, "node.log"))
	require.NoError(t, err)
	defer log.Close()
	cfg.Logger = slog.New(slog.NewJSONHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	r := start(t, cfg)
	require.Eventually(t, func() bool {
		_, text := r.do(http.MethodGet, "/api/v1/targets", "")
		return strings.Count(text, `"health":"up"`) == 1 && strings.Count(text, `"health":"down"`) == 2
	}, patience, 10*time.Millisecond)
	for _, path := range []string{"targets", "scrape_pools/config?scrapePool=a"} {
		_, text := r.do(http.MethodGet, "/api/v1/"+path, "")
		require.NotContains(t, text, "hunter2")
		require.Contains(t, text, "public")
	}
	require.NoError(t, r.stop())
	for name, want := range map[string]string{"node.log": "looks like several targets", "failures.log": "module=public"} {
		text, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.NotContains(t, string(text), "hunter2")
		require.Contains(t, string(text), want)
	}
}
