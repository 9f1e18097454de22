package node

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

func TestLongNamesInUploads(t *testing.T) {
	t.Parallel()
	r := start(t, testConfig(t, ""))
	longest := strings.Repeat("n", rules.MaxNameBytes)
	for _, format := range []string{
		"{name: %s, rules: [{record: r, expr: up}]}",
		"{name: g, rules: [{record: %s, expr: up}]}",
		"{name: g, rules: [{alert: %s, expr: up}]}",
	} {
		resp, text := r.do(http.MethodPost, "/config/v1/rules/x", fmt.Sprintf(format, longest))
		require.Equal(t, http.StatusAccepted, resp.StatusCode, text)

		resp, text = r.do(http.MethodPost, "/config/v1/rules/x", fmt.Sprintf(format, longest+"n"))
		require.Equal(t, http.StatusBadRequest, resp.StatusCode)
		require.Contains(t, text, "has 1025 bytes; the limit is 1024")
	}
}

// Groups with long names still load from a file, a backup and a primary, and run. Their names swell nothing, and stay distinct.
func TestExistingLongNames(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const nameBytes = 100_000
	long := strings.Repeat("n", nameBytes)
	failing := func(suffix string) ledger.Source { // No metric may have such a name.
		text := fmt.Sprintf("{name: %s%s, interval: 1s, rules: [{record: %[1]s, expr: vector(1)}]}", long, suffix)
		return ledger.Source{Namespace: "x", Name: long + suffix, YAML: text}
	}

	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	t.Cleanup(func() { log.Close() })
	cfg := testConfig(t, "rule_files: ['*.rules']")
	cfg.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	put(t, cfg, "long.rules", "groups: ["+failing("file").YAML+"]")
	r := start(t, cfg)

	ruler := r.node.ruling.Load()
	require.NoError(t, ruler.MirrorGroups(t.Context(), []ledger.Source{failing("mirrored")}, false))
	_, err = ruler.RestoreGroup(t.Context(), failing("restored"), 0)
	require.NoError(t, err)

	var problems string
	eventually(t, func() bool {
		_, problems = r.do(http.MethodGet, "/api/v1/status/problems", "")
		return strings.Contains(problems, "3 rules are failing")
	})
	_, metrics := r.do(http.MethodGet, "/metrics", "")
	logged, err := os.ReadFile(log.Name())
	require.NoError(t, err)

	require.Equal(t, 3, strings.Count(metrics, "\nbarograph_rule_evaluation_failures_total{"))
	for what, text := range map[string]string{"problems": problems, "metrics": metrics, "log": string(logged)} {
		require.True(t, strings.Contains(text, long[:rules.MaxNameBytes]+"…"), "no name in the %s", what)
		require.False(t, strings.Contains(text, long[:rules.MaxNameBytes+1]), "a long name in the %s", what)
	}
}
