package node

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// Failing service discovery is reported and logged for Alertmanagers, and for each of the jobs that share it.
func TestFailingDiscovery(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var repaired atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !repaired.Load() {
			panic(http.ErrAbortHandler) // The client's error then quotes the URL.
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, "[]")
	}))
	t.Cleanup(server.Close)
	cfg := testConfig(t, fmt.Sprintf(`
scrape_configs: [{job_name: first, %[1]s}, {job_name: second, %[1]s}]
alerting: {alertmanagers: [{%[1]s}]}
barograph: {access: {anonymous: {roles: [read]}, users: [{name: a, token_file: token, scope: {labels: {team: a}}, roles: [read]}]}}
# The end.
`, "http_sd_configs: [{refresh_interval: 1s, url: '"+server.URL+"/?key=hunter2'}]"))
	put(t, cfg, "token", "scoped")

	logFile, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, logFile.Close()) })
	cfg.Logger = slog.New(slog.NewTextHandler(logFile, nil))
	r := start(t, cfg)

	subjects := []string{`the job \"first\"`, `the job \"second\"`, "Alertmanagers"}
	problemsAfter := func(message string) string {
		list := func() string {
			_, body := r.do(http.MethodGet, "/api/v1/status/problems", "")
			return body
		}
		eventually(t, func() bool {
			shown := list() // Reading the list also refreshes it.
			log, err := os.ReadFile(logFile.Name())
			require.NoError(t, err)
			require.NotContains(t, shown+string(log), "hunter2")
			return strings.Count(string(log), message+`" problem=discovery-fails`) >= len(subjects)
		})
		return list()
	}

	list := problemsAfter("Problem started")
	for _, subject := range subjects {
		require.Contains(t, list, subject+` fails on test: Get \"`+server.URL)
	}
	for _, path := range []string{"/api/v1/status/problems", "/api/v1/notifications"} {
		require.Equal(t, http.StatusForbidden, r.statusWithToken("scoped", http.MethodGet, path), path)
	}

	repaired.Store(true)
	require.NotContains(t, problemsAfter("Problem ended"), "discovery-fails")
}
