//go:build !race

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// curl returns what a client on the machine prints, followed by the status.
func (m machine) curl(args ...string) string {
	out, _ := m.command(append([]string{"curl", "-gs", "-m", "30", "-w", " %{http_code}"}, args...)...).Output() // The status is then 000.
	return string(out)
}

// serve starts a standalone node with the default addresses of its command line, and returns its URL.
func (m machine) serve(t *testing.T, port string, args ...string) string {
	t.Helper()
	url, cmd := "http://"+m.host+":"+port, m.command(append([]string{binary}, args...)...)
	cmd.Dir = writeFiles(t, map[string]string{"prometheus.yml": ""})
	launchCommand(t, url+"/-/ready", filepath.Join(cmd.Dir, "log"), cmd)
	return url
}

func requireStatus(t *testing.T, want int, method, url, body string, header http.Header) string {
	t.Helper()
	status, text := statusAndBody(t, method, url, body, header)
	require.Equal(t, want, status, "%s %s: %s", method, url, text)
	return text
}

func TestNodeWithoutUsers(t *testing.T) {
	t.Parallel()
	testenv.Program(t, "curl")
	l := ownLAN(t)
	if l == nil {
		return
	}
	const query = "/api/v1/query?query=1"
	write := (&sender{id: 7}).request(time.Now().UnixMilli())

	t.Run("by default", func(t *testing.T) {
		m := l.add()
		url := m.serve(t, "11013", "serve", "--push.listen-address=:9091", "--otlp.grpc.listen-address=:4317")
		forged := http.Header{"X-Forwarded-For": {"127.0.0.1"}}
		require.Contains(t, requireStatus(t, 503, "GET", url+query, "", forged), "err-barograph-not-local")
		requireStatus(t, 503, "POST", url+"/api/v1/write", string(write), nil)
		requireStatus(t, 503, "PUT", "http://"+m.host+":9091/metrics/job/a", "a 1\n", nil)

		const export = ":4317/opentelemetry.proto.collector.metrics.v1.MetricsService/Export"
		emptyMessage := filepath.Join(writeFiles(t, map[string]string{"message": "\x00\x00\x00\x00\x00"}), "message")
		grpc := []string{"-i", "--http2-prior-knowledge", "-H", "Content-Type: application/grpc", "--data-binary", "@" + emptyMessage}
		require.Contains(t, machine{}.curl(append(grpc, "http://"+m.host+export)...), "grpc-status: 14")
		require.Contains(t, m.curl(append(grpc, "http://localhost"+export)...), "grpc-status: 0")

		require.Regexp(t, " 200$", m.curl("http://localhost:11013"+query))
		require.Regexp(t, `"clients-refused","severity":"info".*from `+testHost, m.curl("http://localhost:11013/api/v1/status/problems"))
		require.Regexp(t, " 503$", m.curl("-H", "Host: other.example", "http://localhost:11013"+query))
		require.Regexp(t, " 503$", m.curl("--interface", "127.0.0.6", "http://127.0.0.1:11013"+query))
	})

	t.Run("opened", func(t *testing.T) {
		requireStatus(t, 200, "GET", l.add().serve(t, "11013", "serve", "--web.open-access")+query, "", nil)
	})

	t.Run("in place of Prometheus", func(t *testing.T) {
		for flag, accepts := range map[string]bool{"--no-web.enable-remote-write-receiver": false, "--web.enable-remote-write-receiver": true} {
			m := l.add()
			url := m.serve(t, "9090", "--config.file=prometheus.yml", flag)
			require.Regexp(t, " 200$", machine{}.curl("-H", "Host: prometheus.example", url+query))
			requireStatus(t, 503, "POST", url+"/config/v1/rules/a", "name: g\nrules: [{record: a, expr: '1'}]", nil)
			accepted, _ := remoteWriteWithin(client.Timeout, m.host+":9090", write)
			require.Equal(t, accepts, accepted, flag)
		}
	})
}

// logged waits until a node's log has all texts in one line.
func (r *region) logged(n *regionNode, texts ...string) {
	r.t.Helper()
	eventually(r.t, time.Minute, n.name+" logs "+strings.Join(texts, ", "), func() bool {
		log, _ := os.ReadFile(filepath.Join(r.dir, n.name+".log"))
		for line := range strings.Lines(string(log)) {
			if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) }) {
				return true
			}
		}
		return false
	})
}

// The key is rotated while no write or query fails. Nodes without the current key get nothing, and both sides say so.
func TestClusterKey(t *testing.T) {
	testenv.Long(t)
	beside(t)
	testenv.Program(t, "curl")
	l := ownLAN(t)
	if l == nil {
		return
	}
	r := l.planCluster(3, "--web.open-access")
	keyFlag := func(n *regionNode, keys string) string {
		path := filepath.Join(r.dir, n.name+".key")
		require.NoError(t, os.WriteFile(path, []byte(keys), 0o600))
		return "--cluster.key-file=" + path
	}

	first := r.nodes[0]
	r.launch(first)
	<-first.done
	r.logged(first, "needs a cluster key", "barograph key new")
	require.NoDirExists(t, filepath.Join(r.dir, first.name))

	old, fresh := trust.NewClusterKey(), trust.NewClusterKey()
	for _, n := range r.nodes {
		n.args = append(n.args, keyFlag(n, old))
	}
	r.start()
	load := &regionLoad{t: t, first: time.Now().Add(-30 * time.Minute).UnixMilli(), patient: true}
	load.nodes.Store(&r.nodes)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var loading sync.WaitGroup
	loading.Go(func() { load.run(ctx) })
	loading.Go(func() { load.ask(ctx) })

	for _, keys := range []string{old + fresh, fresh + old, fresh} {
		from := load.acked.Load()
		eventually(t, time.Minute, "writes go on", func() bool { return load.acked.Load() >= from+100 })
		for _, n := range r.nodes {
			keyFlag(n, keys)
			r.reloadBySignal(n)
		}
	}

	for _, c := range []struct{ keys, strangerLogs, memberLogs string }{
		{"", "it gossips with a key, and this node has none", "it gossips without a key"},
		{trust.NewClusterKey(), "a key that this node does not have", "a key that this node does not have"},
		{old, "a key that this node does not have", "a key that this node does not have"},
	} {
		stranger := l.addNode("--cluster.trusted-network")
		if c.keys != "" {
			stranger.args = []string{keyFlag(stranger, c.keys)}
		}
		r.launch(stranger)
		r.logged(stranger, c.strangerLogs, first.machine.host)
		r.logged(first, c.memberLogs, stranger.machine.host)
		require.Regexp(t, " 503$", stranger.machine.curl("http://localhost:11013/api/v1/query?query=kill_test"))
		require.NotContains(t, r.text(first, "/api/v1/cluster/status"), stranger.machine.host+":")
		stranger.kill()
	}

	for _, n := range r.nodes {
		eventually(t, time.Minute, "the connections of the old key have ended", func() bool {
			return r.metric(n, `barograph_rpc_lost_connections_total{reason="broken"}`) > 0
		})
	}
	stop()
	loading.Wait()
	require.Zero(t, load.failed.Load(), "no write and no query has failed")
	eventually(t, time.Minute, "all nodes have all samples", r.whole)
	for _, n := range r.nodes {
		got, err := load.count(t.Context(), n)
		require.NoError(t, err)
		require.GreaterOrEqual(t, got, float64(load.acked.Load()), n.name)
	}
}

// reloadBySignal returns once a node without users has loaded its files again.
func (r *region) reloadBySignal(n *regionNode) {
	r.t.Helper()
	const loaded = "barograph_config_last_reload_success_timestamp_seconds"
	before := r.metric(n, loaded)
	require.NoError(r.t, n.cmd.Process.Signal(syscall.SIGHUP))
	eventually(r.t, time.Minute, n.name+" has loaded its files", func() bool { return r.metric(n, loaded) > before })
}

// A member that lacks the users of its cluster serves nobody, but does its share of the work, and leaves the users' rules to others.
func TestMemberWithoutUsers(t *testing.T) {
	testenv.Long(t)
	beside(t)
	const config = `barograph:
  access:
    users:
      - {name: team, token_file: token, roles: [admin], scope: {labels: {team: a}}}
    anonymous: {roles: [admin]}
`
	dir := writeFiles(t, map[string]string{"barograph.yml": config, "token": "0123456789abcdef0123"})
	r := planRegion(t, 3, "--web.open-access")
	guarded, lacking := r.nodes[:2], r.nodes[2]
	for _, n := range guarded {
		n.args = append(n.args, "--config.file="+filepath.Join(dir, "barograph.yml"))
	}
	for _, n := range r.nodes {
		r.launch(n)
	}
	eventually(t, time.Minute, "the others report it", func() bool {
		return strings.Contains(r.text(guarded[0], "/api/v1/status/problems"), `"id":"access-lost"`) && r.isReady(guarded[0]) && r.isReady(guarded[1])
	})
	require.Contains(t, requireStatus(t, 503, "GET", "http://"+lacking.web+"/api/v1/query?query=up", "", nil), "has had users")
	require.False(t, r.isReady(lacking))

	const groups = 12
	for i := range groups {
		group := fmt.Sprintf("name: g%d\ninterval: 1s\nrules: [{record: owned%[1]d, expr: vector(1)}]", i)
		requireStatus(t, 202, "POST", "http://"+guarded[0].web+"/config/v1/rules/a", group, http.Header{"Authorization": {"Bearer 0123456789abcdef0123"}})
	}
	eventually(t, time.Minute, "all groups are evaluated", func() bool { return len(now(t, newAPI(t, guarded[0].web), `{team="a"}`)) == groups })

	guarded[1].kill()
	write := (&sender{id: 7}).request(time.Now().UnixMilli())
	eventually(t, time.Minute, "it is part of the quorum", func() bool {
		accepted, _ := remoteWrite(guarded[0].web, write)
		return accepted
	})
}
