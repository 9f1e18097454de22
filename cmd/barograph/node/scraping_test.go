package node

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// exporter runs a node_exporter until the test ends, and returns its address.
func exporter(t *testing.T) string {
	t.Helper()
	path := testenv.Program(t, "prometheus-node-exporter")
	address := loopback.Address()
	ctx, stop := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, path, "--web.listen-address="+address, "--log.level=error")
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		stop()
		_ = cmd.Wait() // The process was killed, so there is an error.
	})
	return address
}

// targetsAnswer is an answer of /api/v1/targets.
type targetsAnswer struct {
	Data struct {
		ActiveTargets []struct {
			ScrapePool, ScrapeURL, LastError, Health, Node string
			Labels, DiscoveredLabels                       map[string]string
			LastScrapeSamples                              int
		}
		DroppedTargets      []struct{ ScrapePool, DroppedBy string }
		DroppedTargetCounts map[string]int
		InvalidTargets      []struct {
			ScrapePool, Error string
			DiscoveredLabels  map[string]string
		}
	}
}

func (r *running) targets() (a targetsAnswer) {
	r.t.Helper()
	_, text := r.do(http.MethodGet, "/api/v1/targets", "")
	require.NoError(r.t, json.Unmarshal([]byte(text), &a), text)
	return a
}

// A node with a prometheus.yml scrapes its targets, follows reloads, and lists its targets.
func TestScraping(t *testing.T) {
	address := exporter(t)
	const text = `
global: {scrape_interval: 1s}
scrape_configs:
- job_name: node
  static_configs: [{targets: ["%[1]s"]}]
  metric_relabel_configs: [{source_labels: [__name__], regex: %[2]s, action: drop}]
- job_name: dropped
  static_configs: [{targets: ["%[1]s"]}]
  relabel_configs: [{action: drop, source_labels: [job], regex: dropped}]
`
	cfg := testConfig(t, fmt.Sprintf(text, address, "node_memory_.*"))
	r := start(t, cfg)
	query := func(expr string) string {
		_, text := r.do(http.MethodGet, "/api/v1/query?query="+expr, "")
		return text
	}
	finds := func(expr, part string) {
		t.Helper()
		require.Eventually(t, func() bool { return strings.Contains(query(expr), part) }, patience, 10*time.Millisecond, "%s: %s", expr, part)
	}
	finds("node_load1", fmt.Sprintf(`"instance":%q,"job":"node"`, address))
	finds(`up{job="node"}`, `,"1"]`)
	require.Contains(t, query("node_memory_MemFree_bytes"), `"result":[]`)

	a := r.targets()
	require.Len(t, a.Data.ActiveTargets, 1)
	require.Equal(t, "up", a.Data.ActiveTargets[0].Health)
	require.Equal(t, map[string]string{"instance": address, "job": "node"}, a.Data.ActiveTargets[0].Labels)
	require.Positive(t, a.Data.ActiveTargets[0].LastScrapeSamples)
	require.Equal(t, address, a.Data.ActiveTargets[0].DiscoveredLabels["__address__"])
	require.Len(t, a.Data.DroppedTargets, 1)
	require.Equal(t, `relabel_configs, rule 1 drops job =~ "dropped"; here it is "dropped"`, a.Data.DroppedTargets[0].DroppedBy)
	require.Equal(t, map[string]int{"node": 0, "dropped": 1}, a.Data.DroppedTargetCounts)
	_, text2 := r.do(http.MethodGet, "/api/v1/targets?exclude_discovered_labels=true", "")
	require.Contains(t, text2, `"discoveredLabels":{},"labels":{"instance"`)
	_, text2 = r.do(http.MethodGet, "/api/v1/scrape_pools", "")
	require.JSONEq(t, `{"status":"success","data":{"scrapePools":["dropped","node"]}}`, text2)
	_, text2 = r.do(http.MethodGet, "/api/v1/scrape_pools/config?scrapePool=node", "")
	require.Contains(t, text2, `job_name: node\n`)
	_, text2 = r.do(http.MethodGet, `/api/v1/targets/relabel_steps?scrapePool=dropped&labels={"job":"dropped"}`, "")
	require.Contains(t, text2, `"keep":false`)
	_, text2 = r.do(http.MethodGet, "/api/v1/targets/metadata?metric=node_load1", "")
	require.Contains(t, text2, `"type":"gauge","help":"1m load average."`)
	_, text2 = r.do(http.MethodGet, "/api/v1/metadata?metric=node_load1", "")
	require.Contains(t, text2, `"type":"gauge","help":"1m load average."`)

	require.NoError(t, os.WriteFile(cfg.ConfigFile, []byte(fmt.Sprintf(text, address, "node_load.*")), 0o600))
	require.NoError(t, r.node.Reload())
	finds("node_memory_MemFree_bytes", address)
	finds("node_load1", `"result":[]`)
}

// An invalid target is listed without its secrets, and is a problem until it is corrected.
func TestInvalidTargets(t *testing.T) {
	testenv.Slow(t)
	cfg := testConfig(t, "scrape_configs: [{job_name: web, file_sd_configs: [{files: [targets.json]}]}]\n")
	put(t, cfg, "targets.json", `[{"targets": ["http://user:hunter2@host:9100/metrics"]}]`)
	r := start(t, cfg)
	problems := func() string {
		_, text := r.do(http.MethodGet, "/api/v1/status/problems", "")
		return text
	}
	eventually(t, func() bool { return strings.Contains(problems(), "targets-invalid") })

	listed := r.targets().Data
	require.Empty(t, listed.ActiveTargets)
	require.Empty(t, listed.DroppedTargets)
	require.Len(t, listed.InvalidTargets, 1)
	invalid := listed.InvalidTargets[0]
	require.Equal(t, "web", invalid.ScrapePool)
	require.Contains(t, invalid.DiscoveredLabels["__address__"], "host:9100/metrics")
	require.Contains(t, invalid.Error, "is not HOST:PORT")
	require.NotContains(t, fmt.Sprint(invalid, problems()), "hunter2")

	put(t, cfg, "targets.json", "[]")
	eventually(t, func() bool { return !strings.Contains(problems(), "targets-invalid") })
	require.Empty(t, r.targets().Data.InvalidTargets)
}
