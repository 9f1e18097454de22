package node

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// askPort sends a request to a port of this machine.
func askPort(t *testing.T, method, url, body string) (int, string) {
	t.Helper()
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	require.NoError(t, err)
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(text)
}

func TestPushes(t *testing.T) {
	cfg := testConfig(t, "barograph: {push: {interval: 1s, ttl: [{job: 'gone.*', ttl: 1s}]}}")
	cfg.Push.ListenAddresses = []string{loopback.Address()}
	port := "http://" + cfg.Push.ListenAddresses[0]
	r := start(t, cfg)
	value := func(query string) string {
		_, text := r.do(http.MethodGet, "/api/v1/query?query="+query, "")
		_, text, _ = strings.Cut(text, `"value":[`)
		_, text, _ = strings.Cut(text, ",")
		text, _, _ = strings.Cut(text, "]")
		return text
	}
	for _, url := range []string{r.url, r.url + "/prometheus", port} {
		status, text := askPort(t, http.MethodPut, url+"/metrics/job/backup/instance/db1", "# TYPE bytes gauge\nbytes 5\n")
		require.Equal(t, 200, status, text)
		require.Equal(t, `"5"`, value("bytes"))
		status, text = askPort(t, http.MethodDelete, url+"/metrics/job/backup/instance/db1", "")
		require.Equal(t, 202, status, text)
		require.Empty(t, value("bytes"))
	}
	status, text := askPort(t, http.MethodPut, port+"/metrics/job/backup", "bytes 5")
	require.Equal(t, 400, status)
	require.Contains(t, text, "err-barograph-bad-push")

	status, _ = askPort(t, http.MethodPut, port+"/metrics/job/backup", "bytes 7\n")
	require.Equal(t, 200, status)
	_, text = askPort(t, http.MethodGet, port+"/metrics", "")
	require.Contains(t, text, "bytes{instance=\"\",job=\"backup\"} 7\n")
	_, text = askPort(t, http.MethodGet, port+"/api/v1/metrics", "")
	require.Contains(t, text, `"last_push_successful":true`)
	_, text = askPort(t, http.MethodGet, port+"/api/v1/status", "")
	require.Contains(t, text, `"start_time":`)
	status, text = askPort(t, http.MethodGet, port+"/-/ready", "")
	require.Equal(t, "200 OK", fmt.Sprint(status, " ", text))
	status, text = askPort(t, http.MethodGet, port+"/", "")
	require.Equal(t, 200, status)
	require.Contains(t, text, `href="metrics"`)
	status, _ = askPort(t, http.MethodGet, port+"/api/v1/query", "")
	require.Equal(t, 404, status, "the push port must not answer queries")

	// After a restart the node still stores the pushed groups, without a new push.
	require.NoError(t, r.stop())
	began := time.Now()
	r = start(t, cfg)
	eventually(t, func() bool {
		_, text := r.do(http.MethodGet, fmt.Sprintf("/api/v1/query?query=timestamp(bytes)>%d", began.Unix()+1), "")
		return strings.Contains(text, `"job":"backup"`)
	})
	require.Equal(t, `"7"`, value("bytes"))
}

// A node opens port 9091 for pushes if a job of its file scrapes that port on this machine. It uses the hosts of the
// HTTP server.
func TestPushPortByDefault(t *testing.T) {
	const theirs = "scrape_configs: [{job_name: node, static_configs: [{targets: ['localhost:9100', 'other:9091']}]}, " +
		"{job_name: pushgateway, honor_labels: true, static_configs: [{targets: ['%s']}]}]"
	for _, c := range []struct {
		target, web, want string
	}{
		{"localhost:9091", ":11013", ":9091"},
		{"127.0.0.1:9091", "127.0.0.1:80 [::1]:80 127.0.0.1:81", "127.0.0.1:9091 [::1]:9091"},
		{"localhost:9091", "10.0.0.1:80", "10.0.0.1:9091 localhost:9091"},
		{"test:9091", "10.0.0.1:80", "10.0.0.1:9091"},
		{"localhost:9092", ":11013", ""},
		{"10.99.99.99:9091", ":11013", ""},
	} {
		n, err := New(testConfig(t, fmt.Sprintf(theirs, c.target)))
		require.NoError(t, err)
		p := push.NewPort(push.PortOptions{NodeName: n.cfg.Name})
		require.Equal(t, c.want, strings.Join(p.DefaultAddresses(n.file.Load().Jobs(), strings.Fields(c.web)), " "), c.target)
		require.NoError(t, n.listeners[0].Close())
	}
}

// A node does not start if another process has the port of --push.listen-address.
func TestPushPortInUse(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	cfg := testConfig(t, "")
	cfg.Push.ListenAddresses = []string{taken.Addr().String()}
	n, err := New(cfg)
	require.NoError(t, err)
	require.ErrorContains(t, n.Run(t.Context()), "--push.listen-address="+taken.Addr().String()+" is in use by another process")
}

// Pushed series have the labels that they had when a Prometheus scraped the Pushgateway, and are stored once.
func TestPushesAsScraped(t *testing.T) {
	port := loopback.Address()
	const text = "scrape_configs: [{job_name: pushed, scrape_interval: 1s, honor_labels: %t, static_configs: [{targets: ['%s'], labels: {env: prod}}], " +
		"metric_relabel_configs: [{action: drop, source_labels: [__name__], regex: unwanted}]}]\nbarograph: {push: {interval: 1s}}"
	for honor, want := range map[bool]string{
		true:  `{__name__="bytes", env="prod", job="backup"}`,
		false: fmt.Sprintf(`{__name__="bytes", env="prod", exported_job="backup", instance="%s", job="pushed"}`, port),
	} {
		cfg := testConfig(t, fmt.Sprintf(text, honor, port))
		cfg.Push.ListenAddresses = []string{port}
		r := start(t, cfg)
		status, answer := askPort(t, http.MethodPut, r.url+"/metrics/job/backup", "bytes 5\nunwanted 1\n")
		require.Equal(t, 200, status, answer)
		eventually(t, func() bool { return len(r.values("up{job='pushed'}[1m]")) > 1 })
		_, answer = r.do(http.MethodGet, "/api/v1/series?match[]=bytes&match[]=unwanted", "")
		require.Equal(t, 1, strings.Count(answer, "__name__"), answer)
		for pair := range strings.SplitSeq(strings.Trim(want, "{}"), ", ") {
			name, v, _ := strings.Cut(pair, "=")
			require.Contains(t, answer, fmt.Sprintf(`"%s":%s`, name, v))
		}
		stored := answer[strings.Index(answer, `{"__name__"`):strings.LastIndex(answer, "]")]
		_, answer = r.do(http.MethodGet, "/api/v1/pushed_groups/series?path=job/backup", "")
		require.Contains(t, answer, `"storedLabels":`+stored, "the web UI links to these")
		_, answer = r.do(http.MethodGet, "/api/v1/query?query=up{job=%27pushed%27}", "")
		require.Contains(t, answer, `"1"]`)
		_, answer = askPort(t, http.MethodGet, "http://"+port+"/metrics", "")
		require.Contains(t, answer, "bytes{instance=\"\",job=\"backup\"} 5\n", "the push port must return the metrics as they were pushed")
		require.NoError(t, r.stop())
	}
}

// A single node that becomes part of a cluster keeps its pushed groups.
func TestPushesOfANodeThatJoins(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	cfg := testConfig(t, "barograph: {push: {interval: 1s}}")
	r := start(t, cfg)
	status, answer := askPort(t, http.MethodPut, r.url+"/metrics/job/backup", "bytes 5\n")
	require.Equal(t, 200, status, answer)
	require.NoError(t, r.stop())
	cfg.Cluster = clusterOfOne("pushed")
	began := time.Now().UnixMilli()
	r = start(t, cfg)
	eventually(t, func() bool {
		for at, v := range r.values("bytes{job='backup'}[5m]") {
			if at > began && v == 5 {
				return true
			}
		}
		return false
	})
}
