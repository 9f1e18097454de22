//go:build !race

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// manySeries is enough series to reach every replica set of nine nodes.
const manySeries = 60

const nineConfig = `
rule_files: [rules.yml]
scrape_configs: [{job_name: exporter, scrape_interval: 1s, static_configs: [{targets: [%q]}]}]
barograph: {self_scrape: {enabled: false}, ha: {enabled: true, cluster_label: pair}}
`

// The second rule is 0 only if it reads what the first has just written.
const dependentRules = `
groups:
- name: dependent
  interval: 1s
  rules:
  - {record: first, expr: imported * 0 + time()}
  - {record: second, expr: first - time()}
`

// seriesLines returns manySeries lines in the text format. format takes the number of the series.
func seriesLines(format string) string {
	var b strings.Builder
	for i := range manySeries {
		fmt.Fprintf(&b, format+"\n", i)
	}
	return b.String()
}

// configure writes the configuration file of all nodes.
func (r *region) configure(config string) {
	path := filepath.Join(r.dir, "barograph.yml")
	require.NoError(r.t, os.WriteFile(path, []byte(config), 0o600))
	r.args = append(r.args, "--config.file="+path)
}

// send makes a request to a node until it is not answered with 503, as a sender would, and returns the response.
func (r *region) send(n *regionNode, method, path, contentType, body string) (status int, text string) {
	r.t.Helper()
	eventually(r.t, time.Minute, n.name+" takes "+path, func() bool {
		req, err := http.NewRequest(method, "http://"+n.web+path, strings.NewReader(body))
		require.NoError(r.t, err)
		req.Header.Set("Content-Type", contentType)
		resp, err := client.Do(req)
		require.NoError(r.t, err)
		defer resp.Body.Close()
		answer, err := io.ReadAll(resp.Body)
		require.NoError(r.t, err)
		status, text = resp.StatusCode, string(answer)
		return status != http.StatusServiceUnavailable
	})
	return status, text
}

func (r *region) importText(n *regionNode, text string) {
	r.t.Helper()
	status, answer := r.send(n, http.MethodPost, "/api/v1/import/prometheus", "text/plain", text)
	require.Equal(r.t, http.StatusOK, status, answer)
}

// returns reports whether a node answers a query with a value.
func (r *region) returns(n *regionNode, query string, want int) bool {
	return strings.Contains(r.text(n, "/api/v1/query?query="+url.QueryEscape(query)), fmt.Sprintf(`,"%d"]`, want))
}

// allReturn waits until every node answers each query with its value.
func (r *region) allReturn(want map[string]int) {
	r.t.Helper()
	for _, n := range r.nodes {
		for query, value := range want {
			eventually(r.t, time.Minute, fmt.Sprintf("%s: %s is %d", n.name, query, value), func() bool { return r.returns(n, query, value) })
		}
	}
}

// otlpRequest has a data point of each series, of which every third is a year ahead.
func otlpRequest() string {
	points := make([]string, manySeries)
	for i := range points {
		at := time.Now()
		if i%3 == 0 {
			at = at.AddDate(1, 0, 0)
		}
		points[i] = fmt.Sprintf(`{"asDouble":1,"timeUnixNano":"%d","attributes":[{"key":"i","value":{"intValue":"%d"}}]}`, at.UnixNano(), i)
	}
	return `{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"name":"otlp","gauge":{"dataPoints":[` + strings.Join(points, ",") + `]}}]}]}]}`
}

// pairRequest has a sample of each series from one replica of an HA pair.
func pairRequest(replica string, value float64) []byte {
	var req prompb.WriteRequest
	for i := range manySeries {
		req.Timeseries = append(req.Timeseries, prompb.TimeSeries{
			Labels: []prompb.Label{
				{Name: "__name__", Value: "paired"}, {Name: "__replica__", Value: replica}, {Name: "i", Value: fmt.Sprint(i)}, {Name: "pair", Value: "p"},
			},
			Samples: []prompb.Sample{{Timestamp: time.Now().UnixMilli(), Value: value}},
		})
	}
	return encodeWrite(&req)
}

// On nine nodes two thirds of all samples are forwarded. Every source of samples works, and a standby region of nine nodes
// receives them all.
func TestNineNodes(t *testing.T) {
	testenv.Long(t)
	exporter := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; version=0.0.4")
		_, _ = io.WriteString(w, seriesLines(`scraped{i="%d"} 1`))
	}))
	t.Cleanup(exporter.Close)
	beside(t)
	const lookback = "--query.lookback-delta=1h" // Most series are written once, and a busy machine may need more than five minutes.
	r := planZones(t, 9, lookback)
	require.NoError(t, os.WriteFile(filepath.Join(r.dir, "rules.yml"), []byte(dependentRules), 0o600))
	r.configure(fmt.Sprintf(nineConfig, exporter.Listener.Addr()))
	r.start()

	r.importText(r.nodes[0], seriesLines(`imported{i="%d"} 1`))
	r.importText(r.nodes[1], seriesLines("# HELP described%[1]d Number %[1]d.\n# TYPE described%[1]d gauge\ndescribed%[1]d 1"))
	load := &regionLoad{t: t}
	for i, n := range r.nodes {
		body := (&sender{id: i}).request(time.Now().UnixMilli())
		eventually(t, time.Minute, n.name+" takes remote write", func() bool { return load.write(n, body) })
		require.True(t, r.forwards(n))
	}
	status, answer := r.send(r.nodes[2], http.MethodPost, "/otlp/v1/metrics", "application/json", otlpRequest())
	require.Equal(t, http.StatusOK, status, answer)
	require.Regexp(t, fmt.Sprintf(`"rejectedDataPoints": ?"?%d\b`, manySeries/3), answer)
	status, answer = r.send(r.nodes[3], http.MethodPut, "/metrics/job/batch", "text/plain", seriesLines(`pushed{i="%d"} 1`))
	require.Equal(t, http.StatusOK, status, answer)
	load.mustWrite(r.nodes[4], pairRequest("elected", 1))
	load.mustWrite(r.nodes[5], pairRequest("other", 100))
	want := map[string]int{
		"sum(imported)": manySeries, "count(kill_test)": len(r.nodes) * seriesPerSender, "sum(otlp)": manySeries * 2 / 3,
		"count(max by (i) (scraped))": manySeries, "sum(pushed)": manySeries, "sum(sum_over_time(paired[1h]))": manySeries, "count(second)": manySeries,
	}
	r.allReturn(want)
	for _, n := range r.nodes {
		require.Equal(t, manySeries, strings.Count(ask(t, n.web, "/api/v1/metadata"), `"Number `), n.name)
	}

	r.rulesWithSlowReplica()

	standby := planZones(t, 9, lookback)
	standby.args[0] = "--cluster.name=standby"
	standby.configure(fmt.Sprintf("barograph: {follow: {urls: ['http://%s'], every: 1s}}", r.nodes[0].web))
	standby.start()
	standby.allReturn(want)
	forwarded := false
	for _, n := range standby.nodes {
		forwarded = forwarded || standby.forwards(n)
	}
	require.True(t, forwarded)
}

// rulesWithSlowReplica lets a node run only in short bursts for ten evaluations. Each must read its own writes.
func (r *region) rulesWithSlowReplica() {
	slow := r.nodes[8]
	if strings.Contains(r.metrics(slow), "\nbarograph_rule_group_iterations_total{") {
		slow = r.nodes[7]
	}
	done := make(chan struct{})
	var throttling sync.WaitGroup
	defer throttling.Wait()
	defer close(done)
	throttling.Go(func() {
		for {
			_ = slow.cmd.Process.Signal(syscall.SIGSTOP)
			time.Sleep(1100 * time.Millisecond) // Longer than a coordinator waits.
			_ = slow.cmd.Process.Signal(syscall.SIGCONT)
			select {
			case <-done:
				return
			case <-time.After(300 * time.Millisecond):
			}
		}
	})
	until := time.Now().Add(10*time.Second - arrives).Unix()
	eventually(r.t, 2*time.Minute, "the rules go on", func() bool {
		return r.returns(r.nodes[0], fmt.Sprintf("count(timestamp(second) >= %d)", until), manySeries)
	})
	for query, want := range map[string]int{
		"sum(max_over_time(second[1h]) - min_over_time(second[1h]))":                                  0,
		fmt.Sprintf("sum(count_over_time(second[10s] @ %d)) + max(max_over_time(second[1h]))", until): 10 * manySeries,
	} {
		eventually(r.t, time.Minute, query, func() bool { return r.returns(r.nodes[0], query, want) })
	}
}
