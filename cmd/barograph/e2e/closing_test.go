//go:build !race

package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// An open cluster of 0.8.0 is upgraded as the changelog says, rolled back, upgraded again, and then gets users and a key. A
// Prometheus on another machine writes to it throughout, and loses no sample.
func TestOpenClusterIsUpgradedAndClosed(t *testing.T) {
	testenv.Long(t)
	prometheus := testenv.Program(t, "prometheus")
	previous := previousRelease.build(t)
	beside(t)
	l := ownLAN(t)
	if l == nil {
		return
	}
	const token, reference = "0123456789abcdef0123", "localhost:9090"
	dir := writeFiles(t, map[string]string{"barograph.yml": "", "cluster.key": trust.NewClusterKey(), "token": token})
	config := filepath.Join(dir, "barograph.yml")
	r := l.planCluster(3, "--config.file="+config, "--web.enable-lifecycle")
	first := r.nodes[0]
	r.program = previous
	r.start()

	require.NoError(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), fmt.Appendf(nil, `
global: {scrape_interval: 250ms}
scrape_configs: [{job_name: prometheus, static_configs: [{targets: [%q]}]}]
remote_write:
  - {url: "http://%s/api/v1/write", authorization: {credentials_file: token}, queue_config: {batch_send_deadline: 250ms, max_backoff: 1s}}
`, reference, first.web), 0o600))
	launch(t, "http://"+reference+"/-/ready", filepath.Join(dir, "prometheus.log"), prometheus,
		"--config.file="+filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path="+filepath.Join(dir, "tsdb"))

	authorized := http.Header{"Authorization": {"Bearer " + token}}
	awaitSamples := func() time.Time {
		sent := time.Now()
		query := fmt.Sprintf(`/api/v1/query?query=timestamp(up{job="prometheus"})>%d`, sent.Unix()+2)
		eventually(t, 2*time.Minute, "new samples arrive", func() bool {
			_, text := statusAndBody(t, "GET", "http://"+first.web+query, "", authorized)
			return strings.Contains(text, `"value"`)
		})
		return sent
	}
	restartOneByOne := func(program string) {
		r.program = program
		for _, n := range r.nodes {
			require.Zero(t, n.terminate())
			r.launch(n)
			eventually(t, 2*time.Minute, n.name+" has caught up", func() bool { return r.text(n, "/-/ready?whole=true") == "Barograph is ready.\n" })
		}
		awaitSamples()
	}
	awaitSamples()
	begin := time.Now()

	advice, err := exec.Command(binary, "check", "config", config, "--url=http://"+first.web).CombinedOutput()
	require.NoError(t, err, "%s", advice)
	r.env = []string{"BAROGRAPH_OPEN_ACCESS=true", "BAROGRAPH_TRUSTED_NETWORK=true"}
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	require.NoError(t, err)
	for _, variable := range r.env {
		require.Contains(t, string(advice), variable)
		require.Contains(t, string(changelog), variable)
	}

	restartOneByOne(binary)
	restartOneByOne(previous)
	restartOneByOne(binary)

	require.NoError(t, os.WriteFile(config, []byte("barograph: {access: {users: [{name: ops, token_file: token, roles: [admin]}]}}"), 0o600))
	requireStatus(t, 200, "POST", "http://"+r.nodes[2].web+"/-/reload", "", nil)
	eventually(t, time.Minute, "the others refuse clients", func() bool { return !r.isReady(first) })
	for _, n := range r.nodes[:2] {
		require.NoError(t, n.cmd.Process.Signal(syscall.SIGHUP))
		r.ready(n)
	}
	awaitSamples()
	requireStatus(t, 401, "GET", "http://"+first.web+"/api/v1/labels", "", nil)

	r.env, r.args = nil, append(r.args, "--cluster.key-file="+filepath.Join(dir, "cluster.key"))
	for _, n := range r.nodes {
		require.Zero(t, n.terminate())
		r.launch(n)
	}
	for _, n := range r.nodes {
		r.ready(n)
	}
	end := awaitSamples()

	query := fmt.Sprintf(`{job="prometheus",__name__=~"up|go_.*"}[%s]`, model.Duration(end.Sub(begin).Truncate(time.Second)))
	end = awayFromSamples(t, newAPI(t, reference), end)
	want, _, _, err := newAPI(t, reference).Query(t.Context(), query, end)
	require.NoError(t, err)
	require.Greater(t, len(points(want)), 1000)
	for _, n := range r.nodes {
		got, _, _, err := newAPI(t, "ops:"+token+"@"+n.web).Query(t.Context(), query, end)
		require.NoError(t, err)
		same(t, want, got)
	}
}
