package node

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// problem waits until a node reports the problem with an ID. With an empty ID it waits until the node reports none.
func (r *running) problem(id string) (found problems.Problem) {
	r.t.Helper()
	var text string
	defer func() {
		if r.t.Failed() {
			r.t.Logf("waited for the problem %q, last answer: %s", id, text)
		}
	}()
	eventually(r.t, func() bool {
		var answer struct {
			Data struct{ Problems []problems.Problem }
		}
		_, text = r.do(http.MethodGet, "/api/v1/status/problems", "")
		require.NoError(r.t, json.Unmarshal([]byte(text), &answer), text)
		for _, p := range answer.Data.Problems {
			if p.ID == id {
				found = p
			}
		}
		return found.ID != "" || id == "" && len(answer.Data.Problems) == 0
	})
	return found
}

// A single node reports its problems, each with a fix. Notifications have the same text.
func TestProblems(t *testing.T) {
	cfg := testConfig(t, "")
	r := start(t, cfg)
	r.problem("")
	require.NoError(t, os.WriteFile(cfg.ConfigFile, []byte("global: {scrape_interval: soon}"), 0o600))
	require.Error(t, r.node.Reload())
	p := r.problem("config-refused")
	require.Equal(t, "test", p.Node)
	require.WithinDuration(t, time.Now(), p.Since, time.Minute)
	require.Contains(t, p.Text, "soon")
	require.True(t, strings.HasPrefix(p.Command, "barograph check config "+cfg.ConfigFile+" && kill -HUP "), p.Command)
	_, text := r.do(http.MethodGet, "/api/v1/notifications", "")
	require.Contains(t, text, "keeps its old configuration")
	require.NoError(t, os.WriteFile(cfg.ConfigFile, nil, 0o600))
	require.NoError(t, r.node.Reload())
	r.problem("")
}

// A node that cannot become ready names the reason.
func TestProblemsAtTheStart(t *testing.T) {
	cfg := testConfig(t, "")
	cfg.Cluster = clusterOfOne("waits")
	cfg.Cluster.BootstrapExpect, cfg.Cluster.Join = 2, []string{"127.0.0.1:1"}
	n, err := New(cfg)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	r := &running{t: t, node: n, url: "http://" + n.Addresses()[0].String(), client: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}
	eventually(t, func() bool { return strings.Contains(r.problem("node-starting").Text, "waiting for another node") })
	resp, text := r.do(http.MethodGet, "/api/v1/notifications", "")
	require.Equal(t, http.StatusOK, resp.StatusCode)
	require.Contains(t, text, "test is not ready: waiting for another node")
	cancel()
	require.NoError(t, <-done)
}

// A node reports a region that does not respond, a target file that it cannot read, and series with two sources.
func TestProblemsOfRegionsTargetsAndPushes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	cfg := testConfig(t, `
scrape_configs:
  - {job_name: a, file_sd_configs: [{files: [t.json]}]}
  - {job_name: b, static_configs: [{targets: ['127.0.0.1:1', '127.0.0.1:2'], labels: {instance: same}}]}
receive_relabel_configs: [{action: labeldrop, regex: run}]
barograph: {regions: [{name: us, urls: ['http://127.0.0.1:1']}]}
`)
	put(t, cfg, "t.json", `[{"targets": [`)
	r := start(t, cfg)
	r.do(http.MethodPut, "/metrics/job/backup/run/1", "files{disk=\"a\"} 1\n")
	r.do(http.MethodPut, "/metrics/job/backup/run/2", "files{disk=\"a\"} 2\n")
	require.Contains(t, r.problem("push-overlap").Text, `run="2"`)
	require.Contains(t, r.problem("duplicate-targets").Text, `instance="same"`)
	require.Contains(t, r.problem("target-file-unreadable").Text, "t.json")
	require.Contains(t, r.problem("region-down").Text, "The region us does not respond to test.")
	put(t, cfg, "t.json", `[]`)
	eventually(t, func() bool {
		_, text := r.do(http.MethodGet, "/api/v1/status/problems", "")
		return !strings.Contains(text, "target-file-unreadable")
	})
}

// A node warns before its pushed groups reach a limit, and again when it rejects pushes because of it.
func TestProblemsOfPushLimits(t *testing.T) {
	t.Parallel()
	for key, c := range map[string]struct {
		limit  int
		metric string
	}{
		"max_groups": {10, "barograph_push_max_groups"},
		"max_bytes":  {1000, "barograph_push_max_list_bytes"},
	} {
		t.Run(key, func(t *testing.T) {
			t.Parallel()
			r := start(t, testConfig(t, fmt.Sprintf("barograph: {push: {%s: %d}}", key, c.limit)))
			_, metrics := r.do(http.MethodGet, "/metrics", "")
			require.Contains(t, metrics, fmt.Sprintf("\n%s %d\n", c.metric, c.limit))

			runs := 0
			pushNewGroup := func() (status int) {
				runs++
				resp, _ := r.do(http.MethodPut, fmt.Sprint("/metrics/job/spark/instance/", runs), "executor_cores 4\n")
				return resp.StatusCode
			}
			usedMetric := strings.Replace(c.metric, "max_", "", 1)
			for used := 0; 100*used < 80*c.limit; {
				require.Equal(t, http.StatusOK, pushNewGroup())
				_, metrics = r.do(http.MethodGet, "/metrics", "")
				_, value, _ := strings.Cut(metrics, "\n"+usedMetric+" ")
				_, err := fmt.Sscan(value, &used)
				require.NoError(t, err)
			}
			require.Contains(t, r.problem("push-limit-near").Text, "barograph.push."+key)
			_, list := r.do(http.MethodGet, "/api/v1/status/problems", "")
			require.NotContains(t, list, "push-limit-reached")

			eventually(t, func() bool { return pushNewGroup() == http.StatusBadRequest })
			require.Contains(t, r.problem("push-limit-reached").Text, "barograph.push."+key)
		})
	}
}

// The monitor takes a source that is nil for one that the node lacks, so a source that is not wired would hide problems.
func TestMonitorHasAllSources(t *testing.T) {
	cfg := testConfig(t, "")
	cfg.Cluster = clusterOfOne("prod")
	r := start(t, cfg)

	var missing []string
	for field, value := range reflect.ValueOf(r.node.sources).Fields() {
		if value.IsZero() {
			missing = append(missing, field.Name)
		}
	}
	require.Equal(t, []string{"Alertmanager"}, missing, "the node has no alertmanager.yml")
}

// A node that is ready is not reported as starting, however briefly it has been ready.
func TestReadyNodeIsNotStarting(t *testing.T) {
	r := start(t, testConfig(t, ""))
	_, text := r.do(http.MethodGet, "/api/v1/status/problems", "")
	require.NotContains(t, text, "node-starting")
}

// A node stores its problems as a metric, and marks those series stale when it shuts down.
func TestProblemsEndWithTheNode(t *testing.T) {
	cfg := testConfig(t, "barograph: {self_scrape: {interval: 1s}}")
	r := start(t, cfg)
	stored := func() bool {
		_, text := r.do(http.MethodGet, "/api/v1/query?query=barograph_problems", "")
		return strings.Contains(text, `"id":"config-refused"`)
	}
	require.NoError(t, os.WriteFile(cfg.ConfigFile, []byte("global: {scrape_interval: soon}"), 0o600))
	require.Error(t, r.node.Reload())
	r.problem("config-refused")
	eventually(t, stored)
	require.NoError(t, r.stop())
	require.NoError(t, os.WriteFile(cfg.ConfigFile, nil, 0o600))
	r = start(t, cfg)
	require.False(t, stored())
}

// A node reports failing scrapes, rules and alerts, and drops the problems once they are fixed.
func TestProblemsOfSendersAndRules(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	var refuses atomic.Bool
	refuses.Store(true)
	alertmanager := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if refuses.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer alertmanager.Close()
	address := strings.TrimPrefix(alertmanager.URL, "http://")
	cfg := testConfig(t, `
rule_files: [r.yml]
alerting: {alertmanagers: [{static_configs: [{targets: ['`+address+`']}]}]}
scrape_configs: [{job_name: gone, scrape_interval: 1s, static_configs: [{targets: ['127.0.0.1:1']}]}]
barograph: {limits: {active_series: 2000}}
`)
	put(t, cfg, "r.yml", `groups: [{name: g, interval: 1s, rules: [{alert: A, expr: vector(1)}, {record: b, expr: 'label_replace(vector(1), "a", "$1", "b", "(")'}]}]`)
	r := start(t, cfg)
	var many strings.Builder
	for i := range 2000 {
		fmt.Fprintf(&many, "a{i=\"%d\"} 1\n", i)
	}
	r.do(http.MethodPost, "/api/v1/import/prometheus", many.String())
	require.Contains(t, r.problem("limit-reached").Text, "barograph.limits.active_series")
	require.Contains(t, r.problem("scrapes-fail").Text, "http://127.0.0.1:1/metrics")
	require.Contains(t, r.problem("rules-fail").Text, "in the group g")
	p := r.problem("alertmanager-fails")
	require.True(t, strings.HasSuffix(p.Command, " http://"+address+"/api/v2/alerts"), p.Command)

	refuses.Store(false)
	put(t, cfg, "r.yml", `groups: [{name: g, interval: 1s, rules: [{alert: A, expr: vector(1)}]}]`)
	require.NoError(t, os.WriteFile(cfg.ConfigFile, []byte("rule_files: [r.yml]\nalerting: {alertmanagers: [{static_configs: [{targets: ['"+address+"']}]}]}\n"), 0o600))
	require.NoError(t, r.node.Reload())
	eventually(t, func() bool {
		_, text := r.do(http.MethodGet, "/api/v1/status/problems", "")
		return !strings.Contains(text, "alertmanager-fails") && !strings.Contains(text, "rules-fail") && !strings.Contains(text, "scrapes-fail")
	})
}
