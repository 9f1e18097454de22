//go:build !race

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// newToken writes a token to the file dir/name, and returns it.
func newToken(t *testing.T, dir, name string) string {
	t.Helper()
	file := filepath.Join(dir, name)
	out, err := exec.Command(binary, "token", "new", "--file="+file).CombinedOutput()
	require.NoError(t, err, string(out))
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return strings.TrimSpace(string(text))
}

// Prometheus writes with a token to a region, from where promtool, the command line, another region and a standby read.
func TestClientsWithTokens(t *testing.T) {
	testenv.Long(t)
	beside(t)
	prometheus, promtool := testenv.Program(t, "prometheus"), testenv.Program(t, "promtool")
	dir, tokens := t.TempDir(), map[string]string{}
	for _, name := range []string{"sender", "reader", "shop", "copier"} {
		tokens[name] = newToken(t, dir, name)
	}
	file := func(name, format string, args ...any) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o600))
		return path
	}
	const users = `
barograph:
  self_scrape: {enabled: false}
  access:
    users:
      - {name: sender, token_file: sender, roles: [write], scope: {labels: {team: shop}}}
      - {name: shop, token_file: shop, roles: [read, write, rules], scope: {labels: {team: shop}}}
      - {name: reader, token_file: reader, roles: [read, write]}
      - {name: copier, token_file: copier, roles: [copy]}
  %s
`
	node := func(name, region, more string) (string, *process) {
		addr := loopback.Address()
		return addr, barograph(t, filepath.Join(dir, name), addr, "--cluster.region="+region, "--config.file="+file(name+".yml", users, more))
	}
	east, _ := node("east", "east", "")
	link := fmt.Sprintf("urls: ['http://%s'], authorization: {credentials_file: copier}", east)
	west, westNode := node("west", "west", "regions: [{name: east, "+link+"}]")
	standby, _ := node("standby", "east", "follow: {every: 1s, "+link+"}")
	as := func(user, addr string) string { return user + ":" + tokens[user] + "@" + addr }
	write(t, as("reader", east), `known{team="bank"} 1`+"\n")

	sender := loopback.Address()
	sending := launch(t, "http://"+sender+"/-/ready", filepath.Join(dir, "prometheus.log"), prometheus,
		"--storage.tsdb.path="+filepath.Join(dir, "prometheus"), "--web.listen-address="+sender, "--config.file="+file("prometheus.yml", `
global: {scrape_interval: 1s}
remote_write:
- url: http://%s/api/v1/write
  authorization: {credentials_file: sender}
  queue_config: {batch_send_deadline: 1s}
scrape_configs: [{job_name: target, static_configs: [{targets: [%q]}]}]
`, east, serveOn(t, &exporter{})))
	const known = "last_over_time(known[1h])" // On a busy machine a scrape may time out, which ends the series.
	for _, addr := range []string{east, west + "/region/all", standby} {
		eventually(t, time.Minute, addr+" has the series of both teams", func() bool {
			return strings.Contains(ask(t, as("reader", addr), "/api/v1/query?query=count("+known+")"), fmt.Sprintf(`"%d"]`, knownSeries+1))
		})
		require.Len(t, now(t, newAPI(t, as("shop", addr)), known), knownSeries, addr)
	}
	sending.kill()

	// Debian's promtool can only set headers for range queries.
	out, err := exec.Command(promtool, "query", "range", "--header=Authorization=Bearer "+tokens["shop"], "http://"+east, "count by (team) ("+known+")").CombinedOutput()
	require.NoError(t, err, string(out))
	require.Contains(t, string(out), `{team="shop"}`)
	require.NotContains(t, string(out), "bank")
	out, err = exec.Command(promtool, "query", "labels", "http://"+as("shop", east), "team").CombinedOutput()
	require.NoError(t, err, string(out))
	require.Equal(t, "shop\n", string(out))
	for want, addr := range map[string]string{"401": east, "403": as("sender", east)} {
		out, err = exec.Command(promtool, "query", "instant", "http://"+addr, "known").CombinedOutput()
		require.Error(t, err)
		require.Contains(t, string(out), want)
	}
	resp, err := client.Post("http://"+as("reader", east)+"/api/v1/region/follow", "", http.NoBody)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, http.StatusForbidden, resp.StatusCode, "a standby needs the role copy")

	// No command needs a route that its user may not call.
	cli := func(user string, args ...string) string {
		cmd := exec.Command(binary, args...)
		cmd.Env = append(os.Environ(), "BAROGRAPH_URL=http://"+east, "BAROGRAPH_TOKEN="+tokens[user])
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s: %s", args, out)
		return string(out)
	}
	rules := file("rules.yml", "groups: [{name: g, rules: [{record: one, expr: vector(1)}]}]")
	cli("shop", "rules", "load", "--namespace=n", rules)
	require.Regexp(t, `n +g +1 +default +shop`, cli("reader", "rules", "list"))
	require.Contains(t, cli("reader", "rules", "get", "--owner=shop", "n", "g"), "vector(1)")
	cli("shop", "rules", "backfill", "--namespace=n", "--owner=shop", fmt.Sprint("--start=", time.Now().Unix()-600), rules)
	require.Contains(t, cli("shop", "query", "instant", "one offset 5m"), "shop")
	require.Contains(t, cli("shop", "query", "instant", `known{team="bank"}`), "The result is empty.")
	write(t, as("reader", west), `moved_bucket{le="1"} 1`+"\n")
	require.Zero(t, westNode.terminate())
	cli("sender", "import", filepath.Join(dir, "west"))
	require.Len(t, now(t, newAPI(t, as("shop", east)), "moved_bucket"), 1)
}

// The commands in docs/operations/security.md take an open node to three users, and make certificates with which a cluster forms.
func TestSecurityManual(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	testenv.Program(t, "curl")
	testenv.Program(t, "openssl")
	if !ownLocalhost(t) {
		return
	}
	p := openPage(t, "operations/security.md")
	config := filepath.Join(p.dir, "prometheus.yml")
	require.NoError(t, os.WriteFile(config, nil, 0o600))
	node := p.serve("barograph serve", "http://localhost:11013/-/ready")
	eventually(t, time.Minute, "the open node has its own metrics", func() bool { return len(now(t, newAPI(t, "localhost:11013"), "up")) > 0 })
	p.run("barograph token new")

	text, err := os.ReadFile("../../../docs/operations/security.md")
	require.NoError(t, err)
	examples := regexp.MustCompile("(?s)```yaml\n(barograph:.*?)```").FindAllSubmatch(text, -1)
	for _, example := range slices.Backward(examples) { // The first one remains.
		require.NoError(t, os.WriteFile(config, example[1], 0o600))
		check := exec.Command(binary, "check", "config", config)
		out, err := check.CombinedOutput()
		require.NoError(t, err, string(out))
	}
	require.Contains(t, p.run("barograph check config"), "valid")
	require.Contains(t, p.run("curl"), "authentication is required")

	own := p.run("export BAROGRAPH_TOKEN_FILE=secrets/payments")
	require.Regexp(t, `orders_total +payments `, own)
	require.NotContains(t, own, "barograph ", "the job of the node's own metrics")
	require.Regexp(t, `(?s)"team":"payments".*"job":"barograph"|"job":"barograph".*"team":"payments"`, p.run("curl"))
	require.Equal(t, "user \"grafana\" does not have the role admin\n", p.run("curl"))

	p.run("umask")
	require.Empty(t, p.left)
	r := planRegion(t, 2)
	for flag, file := range map[string]string{"tls-ca": "ca.crt", "tls-cert": "node.crt", "tls-key": "node.key", "gossip-key": "gossip.key"} {
		r.args = append(r.args, "--cluster."+flag+"-file="+filepath.Join(p.dir, file))
	}
	r.start()

	require.Zero(t, node.terminate())
	log, err := os.ReadFile(filepath.Join(p.dir, "log"))
	require.NoError(t, err)
	require.Regexp(t, `action=reload user=grafana .*outcome=denied`, string(log))
	require.Regexp(t, `action=reload user=ops .*outcome=success`, string(log))
}
