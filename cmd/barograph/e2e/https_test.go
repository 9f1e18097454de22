//go:build !race

package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/cluster/trust/trusttest"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

const (
	operatorToken = "0123456789abcdef0123456789abcdef"
	senderToken   = "fedcba9876543210fedcba9876543210"
)

// securedCluster has three nodes with users, and a Prometheus that writes to the first.
type securedCluster struct {
	*region
	members []*securedNode
	// operator trusts all CAs of the test, and has a token but no certificate.
	operator *http.Client

	prometheus string // its address
	sender     trusttest.Files
}

type securedNode struct {
	*regionNode
	scheme, webConfig, push, grpc string
	// The certificates for the cluster and for HTTPS. Each has its own file of CAs.
	cluster, https trusttest.Files
}

// The steps are those of docs/operations/security.md, with a slip in each.
func TestTLSOnEveryPortUnderLoadFromPrometheus(t *testing.T) {
	testenv.Long(t)
	beside(t)
	program := testenv.Program(t, "prometheus")
	old, fresh := trusttest.NewCA(t, "old"), trusttest.NewCA(t, "fresh")
	c := newSecuredCluster(t, old, fresh)
	first, last := c.members[0], c.members[2]
	c.startPrometheus(program, "http")
	begin := c.awaitSamples()

	t.Log("Turn TLS on too early, and off again")
	c.allowClients(first, "prometheus")
	c.awaitProblem(first, "web-config-needs-restart", "turn TLS on")
	c.restart(first, "https")
	c.awaitProblem(first, "plain-http-refused", "Prometheus/")
	c.write(first.webConfig, "")
	c.restart(first, "http")
	c.awaitSamples()

	t.Log("Turn TLS on")
	c.reloadPrometheus("http", "https")
	c.awaitSamples()
	require.Zero(t, c.inPrometheus("prometheus_remote_storage_samples_failed_total"))
	c.reloadPrometheus("https")
	for _, n := range c.members {
		c.allowClients(n, "prometheus")
		c.restart(n, "https")
	}
	c.awaitSamples()
	c.checkPorts(first)

	t.Log("Renew all certificates")
	c.renewKeyLate(first, old)
	c.issue(old, first.https, "web", func(cert *x509.Certificate) {
		cert.NotBefore, cert.NotAfter = time.Now().AddDate(-1, 0, 0), time.Now().Add(time.Hour)
	})
	require.Equal(t, problems.Critical, c.awaitProblem(first, "certificate-ends", "for HTTPS").Severity)
	c.renew(old, c.members...)
	c.issue(old, c.sender, "prometheus")
	c.awaitNoProblem(first, "certificate-ends", "web-config-refused", "web-config-needs-restart")
	c.awaitSamples()

	t.Log("Replace the CA")
	c.trust(old, fresh)
	c.issue(fresh, c.sender, "prometheus")
	c.renew(fresh, c.members[:2]...) // The last node is forgotten.
	c.trustOn(first, fresh)
	c.awaitProblem(first, "certificate-untrusted", last.name)
	c.awaitSamples()
	c.renew(fresh, last)
	c.trust(fresh)
	c.awaitNoProblem(first, "certificate-untrusted")
	c.restart(last, "https")
	c.awaitSamples()

	t.Log("Withdraw the client, and admit it again")
	retried := c.inPrometheus("prometheus_remote_storage_samples_retried_total")
	c.allowClients(first, "another")
	eventually(t, 30*time.Second, "Prometheus is refused", func() bool {
		_, metrics := c.get(first, first.web, "/metrics")
		return !strings.Contains(metrics, "\nbarograph_http_connections_withdrawn_total 0\n") &&
			c.inPrometheus("prometheus_remote_storage_samples_retried_total") > retried
	})
	newest := c.newestSample()
	eventually(t, time.Minute, "Prometheus has a backlog", func() bool {
		return c.inPrometheus("prometheus_remote_storage_highest_timestamp_in_seconds") > float64(newest.Unix()+3)
	})
	require.Equal(t, newest, c.newestSample(), "a withdrawn client writes nothing")
	c.allowClients(first, "prometheus")
	end := c.awaitSamples()

	require.Zero(t, c.inPrometheus("prometheus_remote_storage_samples_failed_total"))
	expr := fmt.Sprintf(`{job="prometheus",__name__=~"up|go_.*"}[%dms]`, end.Sub(begin).Milliseconds())
	want, _, _, err := newAPI(t, c.prometheus).Query(t.Context(), expr, end)
	require.NoError(t, err)
	require.Greater(t, len(points(want)), 1000)
	scrapes := want.(model.Matrix)[0].Values
	for i := range scrapes[1:] {
		require.Less(t, scrapes[i+1].Timestamp.Sub(scrapes[i].Timestamp), 30*time.Second, "a reload has kept Prometheus from scraping")
	}
	for _, n := range c.members {
		require.Equal(t, points(want), points(c.query(n, expr, end)), n.name)
	}
}

func newSecuredCluster(t *testing.T, ca, future *trusttest.CA) *securedCluster {
	t.Helper()
	c := &securedCluster{region: planRegion(t, 3, "--web.enable-lifecycle"), prometheus: loopback.Address()}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(slices.Concat(ca.PEM, future.PEM))
	c.operator = &http.Client{Timeout: time.Minute, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "web"}, DisableKeepAlives: true, ForceAttemptHTTP2: true,
	}}

	c.write("operator.token", operatorToken)
	c.write("sender.token", senderToken)
	c.args = append(c.args, "--config.file="+c.write("barograph.yml", `
barograph:
  access:
    users:
    - {name: operator, token_file: operator.token, roles: [admin]}
    - {name: by-token, token_file: sender.token, roles: [write]}
    - {name: by-certificate, certificate_name: prometheus, roles: [write]}
`))
	c.sender = c.newFiles(ca, "sender", "prometheus")
	for _, node := range c.nodes {
		n := &securedNode{regionNode: node, scheme: "http", push: loopback.Address(), grpc: loopback.Address()}
		var args []string
		n.cluster, args = c.trustIn(node, ca)
		n.https, n.webConfig = c.newFiles(ca, node.name+"-https", "web"), c.write(node.name+"-web.yml", "")
		node.args = slices.Concat(node.args, args, []string{
			"--web.config.file=" + n.webConfig, "--push.listen-address=" + n.push, "--otlp.grpc.listen-address=" + n.grpc,
		})
		c.members = append(c.members, n)
	}
	c.start()
	return c
}

// write replaces a file of the test, and returns its path.
func (c *securedCluster) write(name, text string) string {
	c.t.Helper()
	if !filepath.IsAbs(name) {
		name = filepath.Join(c.dir, name)
	}
	require.NoError(c.t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func (c *securedCluster) newFiles(ca *trusttest.CA, dir, name string) trusttest.Files {
	c.t.Helper()
	dir = filepath.Join(c.dir, dir)
	require.NoError(c.t, os.Mkdir(dir, 0o700))
	files := trusttest.FilesIn(dir)
	c.issue(ca, files, name)
	c.write(files.CA, string(ca.PEM))
	return files
}

// issue replaces a certificate and its key, and leaves the file of CAs alone.
func (c *securedCluster) issue(ca *trusttest.CA, files trusttest.Files, name string, edit ...func(*x509.Certificate)) {
	files.CA = filepath.Join(c.dir, "unused.pem")
	ca.Issue(files, name, append(edit, func(cert *x509.Certificate) { cert.DNSNames = []string{name} })...)
}

func (c *securedCluster) renew(ca *trusttest.CA, nodes ...*securedNode) {
	c.t.Helper()
	for _, n := range nodes {
		c.issue(ca, n.https, "web")
		c.issue(ca, n.cluster, n.name)
		c.reload(n)
	}
}

// renewKeyLate replaces the certificate for HTTPS, and its key only after the node has reported the mismatch.
func (c *securedCluster) renewKeyLate(n *securedNode, ca *trusttest.CA) {
	c.t.Helper()
	early := n.https
	early.Key = filepath.Join(c.dir, "late.key")
	c.issue(ca, early, "web")
	c.awaitProblem(n, "web-config-refused", "private key does not match")
	require.NoError(c.t, os.Rename(early.Key, n.https.Key))
}

// trust makes all nodes and Prometheus trust exactly these CAs.
func (c *securedCluster) trust(cas ...*trusttest.CA) {
	c.t.Helper()
	c.write(c.sender.CA, bundleOf(cas))
	for _, n := range c.members {
		c.trustOn(n, cas...)
	}
}

func (c *securedCluster) trustOn(n *securedNode, cas ...*trusttest.CA) {
	c.t.Helper()
	c.write(n.cluster.CA, bundleOf(cas))
	c.write(n.https.CA, bundleOf(cas))
	c.reload(n)
}

func bundleOf(cas []*trusttest.CA) (text string) {
	for _, ca := range cas {
		text += string(ca.PEM)
	}
	return text
}

// allowClients rewrites a node's web configuration in place, with TLS and the one name that a client certificate may have.
func (c *securedCluster) allowClients(n *securedNode, name string) {
	c.t.Helper()
	c.write(n.webConfig, fmt.Sprintf(`
tls_server_config:
  cert_file: %s
  key_file: %s
  client_ca_file: %s
  client_auth_type: VerifyClientCertIfGiven
  client_allowed_sans: [%s]
`, n.https.Cert, n.https.Key, n.https.CA, name))
}

func (c *securedCluster) restart(n *securedNode, scheme string) {
	c.t.Helper()
	require.Zero(c.t, n.terminate())
	n.scheme = scheme
	c.launch(n.regionNode)
	eventually(c.t, time.Minute, n.name+" is ready", func() bool {
		status, _ := c.get(n, n.web, "/-/ready")
		return status == http.StatusOK
	})
}

// call sends a request with a token, which may be empty. The status is 0 after an error.
func (c *securedCluster) call(method, url, token string) (status int, body string) {
	c.t.Helper()
	r, err := http.NewRequestWithContext(c.t.Context(), method, url, nil)
	require.NoError(c.t, err)
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := c.operator.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(c.t, err)
	return resp.StatusCode, string(text)
}

func (c *securedCluster) get(n *securedNode, address, path string) (status int, body string) {
	c.t.Helper()
	return c.call(http.MethodGet, n.scheme+"://"+address+path, operatorToken)
}

func (c *securedCluster) reload(n *securedNode) {
	c.t.Helper()
	status, body := c.call(http.MethodPost, n.scheme+"://"+n.web+"/-/reload", operatorToken)
	require.Equal(c.t, http.StatusOK, status, body)
}

// checkPorts checks that each of a node's HTTP ports needs TLS and a user.
func (c *securedCluster) checkPorts(n *securedNode) {
	c.t.Helper()
	for _, address := range []string{n.web, n.push, n.grpc} {
		status, body := c.call(http.MethodPost, "http://"+address+"/", operatorToken)
		require.Equal(c.t, http.StatusServiceUnavailable, status, body)
		require.Contains(c.t, body, "err-barograph-https-required")
	}
	for _, address := range []string{n.web, n.push} {
		for token, want := range map[string]int{"": http.StatusUnauthorized, senderToken: http.StatusForbidden, operatorToken: http.StatusOK} {
			status, body := c.call(http.MethodGet, "https://"+address+"/metrics", token)
			require.Equal(c.t, want, status, body)
		}
		status, body := c.call(http.MethodGet, "https://"+address+"/-/ready", "")
		require.Equal(c.t, http.StatusOK, status, body)
	}

	// The gRPC codes for unavailable, unauthenticated and OK.
	for token, want := range map[string]string{"": "14", "wrong": "16", senderToken: "0"} {
		require.Equal(c.t, want, c.exportByGRPC(n, token), "token %q", token)
	}
}

// exportByGRPC sends an empty OTLP request, and returns the gRPC status.
func (c *securedCluster) exportByGRPC(n *securedNode, token string) string {
	c.t.Helper()
	const method, emptyMessage = "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export", "\x00\x00\x00\x00\x00"
	r, err := http.NewRequestWithContext(c.t.Context(), http.MethodPost, "https://"+n.grpc+method, strings.NewReader(emptyMessage))
	require.NoError(c.t, err)
	r.Header.Set("Content-Type", "application/grpc")
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := c.operator.Do(r)
	require.NoError(c.t, err)
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	require.NoError(c.t, err)
	return resp.Header.Get("Grpc-Status") + resp.Trailer.Get("Grpc-Status")
}

func (c *securedCluster) problemsOf(n *securedNode) []problems.Problem {
	c.t.Helper()
	status, body := c.get(n, n.web, "/api/v1/status/problems")
	require.Equal(c.t, http.StatusOK, status, body)
	var answer struct {
		Data struct{ Problems []problems.Problem }
	}
	require.NoError(c.t, json.Unmarshal([]byte(body), &answer))
	return answer.Data.Problems
}

func (c *securedCluster) awaitProblem(n *securedNode, id, text string) (found problems.Problem) {
	c.t.Helper()
	eventually(c.t, time.Minute, fmt.Sprintf("%s reports %s with %q", n.name, id, text), func() bool {
		for _, found = range c.problemsOf(n) {
			if found.ID == id && found.Node == n.name && strings.Contains(found.Text, text) {
				return true
			}
		}
		return false
	})
	return found
}

func (c *securedCluster) awaitNoProblem(n *securedNode, ids ...string) {
	c.t.Helper()
	eventually(c.t, time.Minute, fmt.Sprintf("%s reports none of %v", n.name, ids), func() bool {
		return !slices.ContainsFunc(c.problemsOf(n), func(p problems.Problem) bool { return slices.Contains(ids, p.ID) })
	})
}

func (c *securedCluster) query(n *securedNode, expr string, at time.Time) model.Matrix {
	c.t.Helper()
	params := url.Values{"query": {expr}, "time": {at.Format(time.RFC3339Nano)}}
	var answer struct {
		Data struct{ Result model.Matrix }
	}
	eventually(c.t, time.Minute, n.name+" answers a query", func() bool {
		status, body := c.get(n, n.web, "/api/v1/query?"+params.Encode())
		return status == http.StatusOK && json.Unmarshal([]byte(body), &answer) == nil
	})
	return answer.Data.Result
}

// newestSample returns the time of the last scrape that has arrived from Prometheus, or zero.
func (c *securedCluster) newestSample() time.Time {
	c.t.Helper()
	for _, s := range c.query(c.members[0], `up{job="prometheus"}[10m]`, time.Now()) {
		return s.Values[len(s.Values)-1].Timestamp.Time()
	}
	return time.Time{}
}

// awaitSamples waits until all that Prometheus has scraped so far has arrived, and returns the time of the call.
func (c *securedCluster) awaitSamples() time.Time {
	c.t.Helper()
	now := time.Now().Truncate(time.Millisecond)
	if c.newestSample().IsZero() { // Prometheus does not send the samples of its first moments.
		eventually(c.t, time.Minute, "Prometheus begins to send", func() bool { return !c.newestSample().IsZero() })
		return c.awaitSamples()
	}
	eventually(c.t, time.Minute, "new samples arrive", func() bool { return c.newestSample().After(now.Add(time.Second)) })
	return now
}

// configurePrometheus writes a configuration with one remote_write entry for each scheme.
func (c *securedCluster) configurePrometheus(schemes []string) string {
	c.t.Helper()
	credentials := map[string]string{
		"http":  "authorization: {credentials_file: sender.token}",
		"https": fmt.Sprintf("tls_config: {server_name: web, ca_file: %s, cert_file: %s, key_file: %s}", c.sender.CA, c.sender.Cert, c.sender.Key),
	}
	text := fmt.Sprintf("global: {scrape_interval: 250ms}\nscrape_configs: [{job_name: prometheus, static_configs: [{targets: [%q]}]}]\nremote_write:\n", c.prometheus)
	for _, scheme := range schemes {
		text += fmt.Sprintf("- {url: '%s://%s/api/v1/write', queue_config: {batch_send_deadline: 250ms, max_backoff: 1s, max_shards: 1}, %s}\n",
			scheme, c.members[0].web, credentials[scheme])
	}
	return c.write("prometheus.yml", text)
}

func (c *securedCluster) startPrometheus(program string, schemes ...string) {
	c.t.Helper()
	launch(c.t, "http://"+c.prometheus+"/-/ready", filepath.Join(c.dir, "prometheus.log"), program,
		"--config.file="+c.configurePrometheus(schemes), "--storage.tsdb.path="+filepath.Join(c.dir, "prometheus"),
		"--web.listen-address="+c.prometheus, "--web.enable-lifecycle")
}

func (c *securedCluster) reloadPrometheus(schemes ...string) {
	c.t.Helper()
	c.configurePrometheus(schemes)
	status, body := c.call(http.MethodPost, "http://"+c.prometheus+"/-/reload", "")
	require.Equal(c.t, http.StatusOK, status, body)
}

// inPrometheus returns the sum of one of Prometheus' own metrics.
func (c *securedCluster) inPrometheus(metric string) float64 {
	c.t.Helper()
	_, text := c.call(http.MethodGet, "http://"+c.prometheus+"/metrics", "")
	sum, found := 0.0, false
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, metric+"{") || strings.HasPrefix(line, metric+" ") {
			var value float64
			_, err := fmt.Sscan(line[strings.LastIndex(line, " "):], &value)
			require.NoError(c.t, err, line)
			sum, found = sum+value, true
		}
	}
	require.True(c.t, found, metric)
	return sum
}
