package browser

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/cluster/trust/trusttest"
	"github.com/barograph-db/barograph/cmd/barograph/e2e/flinktest"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// showcase is an installation that has something to show in every view: a cluster in three zones, its standby, and a second region.
type showcase struct {
	*node   // of the cluster
	standby *node
}

// showcasePrefix is the cluster's route prefix. Nodes serve all routes at the root too.
const showcasePrefix = "/metrics-store"

func showcaseToken(user string) string { return user + "-0123456789abcdef0123456789abcdef" }

const showcaseRules = `groups:
- name: services
  interval: 3s
  rules:
  - alert: ErrorRateHigh
    expr: sum by (service, team) (rate(http_requests_total{code="500"}[5m])) > 0.25
    labels: {severity: critical}
    annotations:
      summary: '{{ $labels.service }} fails {{ $value | printf "%.1f" }} requests per second'
      runbook_url: https://runbooks.example/errors
  - alert: QueueBacklog
    expr: queue_size_bytes > 2e8
    labels: {severity: warning}
    annotations: {summary: 'The queue of {{ $labels.service }} holds {{ $value | humanize1024 }}B'}
  - {record: 'service:http_requests:rate5m', expr: 'sum by (service, team) (rate(http_requests_total[5m]))'}
- name: machines
  interval: 3s
  rules:
  - {alert: TargetDown, expr: up == 0, for: 1h, labels: {severity: warning}, annotations: {summary: '{{ $labels.instance }} cannot be scraped'}}
  - {alert: MemoryLow, expr: node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes < 0.01, for: 10m, labels: {severity: critical}}
`

// paymentsRules is a group that the scoped user owns.
const paymentsRules = `name: objectives
interval: 3s
rules:
- alert: ErrorBudgetBurning
  expr: sum by (service) (rate(http_requests_total{code="500"}[5m])) / sum by (service) (rate(http_requests_total[5m])) > 0.001
  labels: {severity: info}
  annotations: {summary: '{{ $value | humanizePercentage }} of the requests to {{ $labels.service }} fail'}
`

const showcaseConfig = `
global: {scrape_interval: 5s}
rule_files: [DIR/rules.yml]
alerting: {alertmanagers: [{static_configs: [{targets: [%[1]q]}]}]}
scrape_configs:
- {job_name: node, static_configs: [%[2]s {targets: [%[3]q], labels: {instance: "db-1:9100", cluster: staging}}]}
- {job_name: api, static_configs: [%[4]s {targets: [%[5]q], labels: {instance: "billing:8080", service: billing, team: payments}}]}
# Every node scrapes this one, since it is on localhost. A node with only the failing target would report a problem.
- {job_name: agent, metrics_path: /agent/metrics, static_configs: [{targets: [%[5]q]}]}
remote_write:
- {name: central, url: "%[6]s/api/v1/write", write_relabel_configs: [{source_labels: [__name__], regex: up, action: keep}]}
barograph:
  backup: {url: "file://DIR/backup"}
  regions: [{name: us-east, urls: [%[6]q]}]
  ui: {alertmanager_url: "http://%[1]s"}
`

// Anonymous callers are admins, so that the test and the other sites need no credentials. Browsers sign in.
const showcaseAccess = `  access:
    users:
    - {name: ops, token_file: DIR/ops, roles: [admin]}
    - {name: payments, token_file: DIR/payments, roles: [read, rules], scope: {labels: {team: payments}}}
    anonymous: {roles: [admin]}
`

// newShowcase returns when alerts fire, and a target has failed.
func newShowcase(t *testing.T) showcase {
	dir, host := t.TempDir(), loopback.Host()
	for name, text := range map[string]string{
		"rules.yml": showcaseRules, "ops": showcaseToken("ops"), "payments": showcaseToken("payments"),
		"alertmanager.yml": "route: {receiver: none}\nreceivers: [{name: none}]\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	region := prepare(t, "iad-1", "", "--cluster.region=us-east")
	exporter, alertmanager := loopback.Address(), loopback.Address()
	background(t, exec.Command(testenv.Program(t, "prometheus-node-exporter", "node_exporter"), "--web.listen-address="+exporter,
		"--web.disable-exporter-metrics", "--collector.disable-defaults", "--collector.uname", "--collector.stat", "--collector.cpu",
		"--collector.loadavg", "--collector.meminfo", "--collector.filesystem", "--collector.diskstats", "--collector.netdev"))
	background(t, exec.Command(testenv.Program(t, "prometheus-alertmanager", "alertmanager"), "--web.listen-address="+alertmanager,
		"--config.file="+filepath.Join(dir, "alertmanager.yml"), "--storage.path="+filepath.Join(dir, "alerts"), "--cluster.listen-address="))
	access := strings.ReplaceAll(showcaseAccess, "DIR", dir)
	fleetAddr, targets := serveFleet(t)
	config := fmt.Sprintf(strings.ReplaceAll(showcaseConfig, "DIR", dir), alertmanager, targets["node"], exporter, targets["api"], fleetAddr, region.url)

	trust := trusttest.FilesIn(dir)
	trusttest.NewCA(t, "showcase").Issue(trust, "node")
	trusttest.Keys(t, trust.GossipKeys, "a")
	gossip := []string{loopback.At(host), loopback.At(host), loopback.At(host)}
	var nodes []*node
	for i, addr := range gossip {
		nodes = append(nodes, prepare(t, fmt.Sprint("fra-", i+1), config+access,
			"--cluster.name=production", "--cluster.region=eu-central", fmt.Sprintf("--cluster.zone=eu-central-%c", 'a'+i),
			"--cluster.advertise-host="+host, "--cluster.gossip-address="+addr, "--cluster.rpc-address="+loopback.At(host),
			"--cluster.join="+strings.Join(gossip, ","), "--cluster.bootstrap-expect=3", "--cluster.gossip-key-file="+trust.GossipKeys,
			"--cluster.tls-cert-file="+trust.Cert, "--cluster.tls-key-file="+trust.Key, "--cluster.tls-ca-file="+trust.CA,
			"--web.route-prefix="+showcasePrefix))
	}
	s := showcase{node: nodes[0]}
	s.standby = prepare(t, "ams-1", fmt.Sprintf("barograph:\n  follow: {urls: [%q], every: 5s}\n%s", s.url, access), "--cluster.region=eu-central")
	began := time.Now()
	startCluster(append([]*node{region}, nodes...))

	var history strings.Builder
	for _, m := range fleet {
		m.writeHistory(&history, began)
	}
	s.send("/api/v1/import/prometheus", "ops", history.String())
	s.send("/config/v1/rules/payments", "payments", paymentsRules)
	s.send("/metrics/job/nightly_export/team/payments", "ops", "export_duration_seconds 412\nexport_rows 91234\n")
	s.send("/metrics/job/reindex/instance/batch-2/team/shop", "ops", "reindex_duration_seconds 87\n")
	startCluster([]*node{s.standby})
	s.waitFor(`count(up{job=~"node|api"} == 1) == 8`, `count(count by (alertname) (ALERTS)) == 4`)
	return s
}

// send posts a body as a user. Like any client, it tries again while the new cluster is not available yet.
func (s showcase) send(path, user, body string) {
	s.t.Helper()
	eventually(s.t, patience, path+" is accepted", func() bool {
		r, err := http.NewRequestWithContext(s.t.Context(), http.MethodPost, s.url+path, strings.NewReader(body))
		require.NoError(s.t, err)
		r.SetBasicAuth(user, showcaseToken(user))
		resp, err := client.Do(r)
		require.NoError(s.t, err)
		defer resp.Body.Close()
		var text bytes.Buffer
		require.NoError(s.t, resp.Write(&text))
		require.True(s.t, resp.StatusCode < 300 || resp.StatusCode == http.StatusServiceUnavailable, text.String())
		return resp.StatusCode < 300
	})
}

type sample struct {
	Metric map[string]string
	Value  [2]any
}

func (s showcase) query(expr string) []sample {
	s.t.Helper()
	var data struct{ Result []sample }
	s.get("/api/v1/query", url.Values{"query": {expr}}, &data)
	return data.Result
}

// waitFor waits until each expression has a result.
func (s showcase) waitFor(exprs ...string) {
	s.t.Helper()
	for _, expr := range exprs {
		eventually(s.t, 3*time.Minute, expr, func() bool { return len(s.query(expr)) > 0 })
	}
}

// inventOwnHistory extends the metrics of the nodes into the past, around their present values and rates, so that pictures of their
// graphs are not nearly empty. It covers the metrics that the shipped dashboards use.
func (s showcase) inventOwnHistory() {
	files, err := filepath.Glob("../../../../../docs/grafana/barograph-*.json")
	require.NoError(s.t, err)
	names := map[string]bool{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(s.t, err)
		for _, name := range regexp.MustCompile(`\b(barograph|process|go)_\w+`).FindAllString(string(text), -1) {
			names[name] = true
		}
	}
	s.waitFor("count(count_over_time(barograph_node_ready[1m]) >= 5) == 3")
	started, err := strconv.ParseFloat(s.query("min(process_start_time_seconds)")[0].Value[1].(string), 64)
	require.NoError(s.t, err)
	var history strings.Builder
	for name := range names {
		expr, counts := name, regexp.MustCompile(`_(total|bucket|count|sum)$`).MatchString(name)
		if counts {
			expr = "rate(" + name + "[12s])"
		}
		for _, series := range s.query(expr) {
			now, err := strconv.ParseFloat(series.Value[1].(string), 64)
			require.NoError(s.t, err)
			m := &madeUp{job: series.Metric["job"], instance: series.Metric["instance"], labels: series.Metric}
			for _, label := range []string{"__name__", "job", "instance"} {
				delete(m.labels, label)
			}
			switch {
			case counts:
				m.add(name, "", counter(m.instance+name, now, 0.15))
			case strings.HasSuffix(name, "_bytes") && !strings.Contains(name, "limit") && !strings.Contains(name, "size"):
				m.add(name, "", gauge(m.instance+name, now, 0.03))
			default:
				m.add(name, "", constant(now))
			}
			m.writeHistory(&history, time.Unix(int64(started), 0))
		}
	}
	for lines := strings.SplitAfter(history.String(), "\n"); len(lines) > 0; {
		n := min(len(lines), 50_000)
		s.send("/api/v1/import/prometheus", "ops", strings.Join(lines[:n], ""))
		lines = lines[n:]
	}
}

// startFlink starts a job with checkpoints, which reads ten lines a second and pushes its metrics to the cluster.
func (s showcase) startFlink() {
	t := s.t
	home, err := flinktest.Home()
	require.NoError(t, err)
	lines, err := net.Listen("tcp", loopback.Host()+":0")
	require.NoError(t, err)
	t.Cleanup(func() { lines.Close() })
	go func() {
		for {
			c, err := lines.Accept()
			if err != nil {
				return
			}
			for tick := time.Tick(100 * time.Millisecond); err == nil; <-tick { // It ends with the job.
				_, err = fmt.Fprintln(c, "line")
			}
			c.Close()
		}
	}()
	jobManager, taskManager, err := flinktest.Commands(flinktest.Options{
		Java: testenv.Program(t, "java"), Home: home, Dir: t.TempDir(), RPC: loopback.Address(), Lines: lines.Addr().String(), PushURL: s.url,
		Settings: []string{"execution.checkpointing.interval: 5s", flinktest.Reporter + "interval: 3 SECONDS", flinktest.Reporter + "jobName: flink"},
	})
	require.NoError(t, err)
	background(t, jobManager)
	background(t, taskManager)
}

// background runs a program until the end of the test.
func background(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = &out, &out, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() && cmd.ProcessState.Exited() {
			t.Logf("%s printed:\n%s", cmd.Path, out.Bytes()[max(0, out.Len()-4000):])
		}
	})
}
