//go:build !race

package e2e

import (
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket/buckettest"
	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/cluster/trust/trusttest"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// nodeFiles are all that a node of the production set-up gets.
var nodeFiles = []string{"prometheus.yml", "alertmanager.yml", "web.yml", "server.crt", "server.key", "cluster.key"}

// setUp is docs/operations/setup.md, with the addresses of a lan in place of its names.
type setUp struct {
	*page
	names   *strings.Replacer
	ca      *trusttest.CA
	haproxy string
}

// The commands of the production set-up work as typed, on separate machines, and the result survives the loss of one.
func TestProductionSetUp(t *testing.T) {
	testenv.Long(t)
	haproxy, prometheus := testenv.Program(t, "haproxy"), testenv.Program(t, "prometheus")
	l := ownLAN(t)
	if l == nil {
		return
	}
	eu, us := []machine{l.add(), l.add(), l.add()}, []machine{l.add(), l.add(), l.add()}
	euBalancer, usBalancer := l.add(), l.add()
	pager, paged := startPager(t)
	s := &setUp{page: openPage(t, "operations/setup.md"), ca: trusttest.NewCA(t, "company"), haproxy: haproxy}
	s.names = strings.NewReplacer("eu.example.org", euBalancer.host, "us.example.org", usBalancer.host,
		"https://s3.example.org", s.startBucket(), "https://pager.example.org", pager)
	for i := range s.left {
		s.left[i] = s.names.Replace(s.left[i])
	}

	s.issue(euBalancer)
	secrets := s.left
	s.run("barograph key new")
	s.left = secrets
	require.Error(t, s.next("barograph key new").Run(), "the second run replaces nothing")
	require.Contains(t, s.run("umask"), "prometheus.yml: the configuration is valid")

	serve := s.next("barograph serve").Args[2]
	require.LessOrEqual(t, strings.Count(serve, " --"), 11)
	nodes := s.startRegion(serve, eu, euBalancer)
	s.issue(usBalancer)
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "cluster.key"), []byte(trust.NewClusterKey()), 0o600))
	s.startRegion(strings.NewReplacer("-eu", "-us", "=eu", "=us", euBalancer.host, usBalancer.host).Replace(serve), us, usBalancer)

	alerts, err := os.ReadFile("../../../docs/examples/barograph.alerts.yml")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "barograph.alerts.yml"), alerts, 0o600))
	s.repeat("export BAROGRAPH_URL", `(?s)is complete.*(\n(eu|us) [^\n]* 3){2}\n.*All shards are complete\.\n$`)
	require.Empty(t, s.left)
	eventually(t, 3*time.Minute, "the watchdog reaches the receiver", paged.Load)

	query := func(user, expr string) string {
		cmd := exec.Command(binary, "query", "instant", "--url=https://"+euBalancer.host, "--token-file=tokens/"+user, expr)
		cmd.Dir = s.dir
		out, _ := cmd.CombinedOutput() // The callers look at the text.
		return string(out)
	}
	require.Contains(t, query("prometheus", "up"), "does not have the role read")

	config := "global: {scrape_interval: 1s}\nscrape_configs: [{job_name: sender, static_configs: [{targets: ['localhost:9090']}]}]\n" + s.example("yaml")
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "sender.yml"), []byte(config), 0o600))
	s.other("http://localhost:9090/-/ready", prometheus, "--config.file=sender.yml", "--storage.tsdb.path=tsdb")
	for _, stop := range []func(){func() {}, nodes[0].kill} {
		stop()
		fresh := fmt.Sprintf(`timestamp(up{job="sender"}) > %d`, time.Now().Unix())
		eventually(t, time.Minute, "Grafana sees new samples", func() bool { return strings.Contains(query("grafana", fresh), "localhost:9090") })
	}
}

// startPager returns the URL of a receiver, and whether the watchdog has reached it.
func startPager(t *testing.T) (string, *atomic.Bool) {
	paged := new(atomic.Bool)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "BarographWatchdog") {
			paged.Store(true)
		}
	}))
	require.NoError(t, server.Listener.Close())
	listener, err := net.Listen("tcp", testHost+":0")
	require.NoError(t, err)
	server.Listener = listener
	server.Start()
	t.Cleanup(server.Close)
	return server.URL, paged
}

// startBucket starts an S3 server that all machines reach, and returns its URL.
func (s *setUp) startBucket() string {
	bucket := buckettest.SeaweedFS(s.t).Config("")
	s.t.Setenv("AWS_ACCESS_KEY_ID", bucket.AccessKeyID)
	s.t.Setenv("AWS_SECRET_ACCESS_KEY", bucket.SecretAccessKey)
	s.startHAProxy(machine{}, fmt.Sprintf("listen s3\n bind :9000\n server s3 %s\n", strings.TrimPrefix(bucket.Endpoint, "http://")))
	return "http://" + testHost + ":9000"
}

func (s *setUp) startHAProxy(m machine, config string) {
	dir := writeFiles(s.t, map[string]string{"haproxy.cfg": config})
	cmd := m.command(s.haproxy, "-db", "-n", "100", "-f", filepath.Join(dir, "haproxy.cfg"))
	logTo(s.t, cmd, filepath.Join(dir, "log"))
	require.NoError(s.t, cmd.Start())
	adopt(s.t, cmd)
}

// issue writes the certificate of a region, from a CA that all machines trust.
func (s *setUp) issue(balancer machine) {
	files := trusttest.Files{Cert: filepath.Join(s.dir, "server.crt"), Key: filepath.Join(s.dir, "server.key"), CA: filepath.Join(s.dir, "company.crt")}
	s.ca.Issue(files, "region", func(c *x509.Certificate) {
		c.IPAddresses, c.NotAfter = []net.IP{net.ParseIP(balancer.host)}, time.Now().AddDate(0, 3, 0)
	})
	s.t.Setenv("SSL_CERT_FILE", files.CA)
}

func (s *setUp) example(language string) string {
	text, err := os.ReadFile("../../../docs/operations/setup.md")
	require.NoError(s.t, err)
	return s.names.Replace(regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(string(text))[1])
}

// startRegion copies the files to each machine, and starts the nodes and their load balancer.
func (s *setUp) startRegion(serve string, machines []machine, balancer machine) (nodes []*process) {
	hosts := strings.NewReplacer("n1.example.org", machines[0].host, "n2.example.org", machines[1].host, "n3.example.org", machines[2].host)
	for _, m := range machines {
		dir := s.t.TempDir()
		copying := exec.Command("cp", append(slices.Clone(nodeFiles), dir)...)
		copying.Dir = s.dir
		require.NoError(s.t, copying.Run())

		command := strings.NewReplacer("barograph serve", "exec "+binary+" serve", "/var/lib/barograph", "data").Replace(hosts.Replace(serve))
		cmd := m.command("unshare", "--uts", "bash", "-c", "hostname node-"+strings.ReplaceAll(m.host, ".", "-")+" && "+command)
		cmd.Dir = dir
		logTo(s.t, cmd, filepath.Join(dir, "log"))
		require.NoError(s.t, cmd.Start())
		nodes = append(nodes, adopt(s.t, cmd))
	}
	s.startHAProxy(balancer, hosts.Replace(s.example("haproxy")))
	return nodes
}
