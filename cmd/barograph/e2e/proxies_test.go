//go:build !race

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// proxyExample returns the configuration of a program from the manual, with pairs of texts replaced.
func proxyExample(t *testing.T, program string, replacements ...string) string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/operations/network.md")
	require.NoError(t, err)
	_, example, ok := strings.Cut(string(page), "```"+program+"\n")
	require.True(t, ok)
	example, _, _ = strings.Cut(example, "```")
	return strings.NewReplacer(replacements...).Replace(example)
}

// startNginx runs the manual's example in front of a node.
func startNginx(t *testing.T, front, node string, replacements ...string) {
	t.Helper()
	server := proxyExample(t, "nginx", append(replacements, "8080", front, "10.0.0.1:11013", node)...)
	dir := writeFiles(t, map[string]string{"nginx.conf": `daemon off; master_process off; pid nginx.pid; events {}
http { access_log off; client_body_temp_path body; proxy_temp_path proxy; ` + server + "}"})
	launch(t, "http://"+front+"/-/ready", filepath.Join(dir, "log"), testenv.Program(t, "nginx"), "-e", "stderr", "-p", dir, "-c", "nginx.conf")
}

func statusAndBody(t *testing.T, method, url, body string, header http.Header) (int, string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	require.NoError(t, err)
	req.Header = header
	resp, err := client.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(text)
}

func TestBehindNginx(t *testing.T) {
	testenv.Long(t)
	beside(t)
	const series = 30_000
	front, addr := loopback.Address(), loopback.Address()
	var samples strings.Builder
	for i := range series {
		fmt.Fprintf(&samples, "wide{instance=\"%040d\"} 1 %d\n", i, time.Now().Add(-time.Minute).UnixMilli())
	}
	dir := writeFiles(t, map[string]string{
		"samples.prom":     samples.String(),
		"invalid.prom":     samples.String() + "wide{ 1\n",
		"barograph.yml":    fmt.Sprintf("barograph: {query: {max_series: %d}}", series-1),
		"alertmanager.yml": "{route: {receiver: nobody}, receivers: [{name: nobody}]}",
		"prometheus.yml":   fmt.Sprintf("remote_read: [{url: 'http://%s/api/v1/read', read_recent: true}]", front),
	})
	barograph(t, filepath.Join(dir, "data"), addr, "--web.external-url=http://"+front, "--config.file="+filepath.Join(dir, "barograph.yml"),
		"--alertmanager.config.file="+filepath.Join(dir, "alertmanager.yml"))
	startNginx(t, loopback.Address(), addr)
	startNginx(t, front, addr, "client_max_body_size 0;", "")

	t.Run("import", func(t *testing.T) {
		out, err := exec.Command(binary, "import", "--url=http://"+front, filepath.Join(dir, "samples.prom")).CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Regexp(t, "stored 30,?000 samples", string(out))

		out, err = exec.Command(binary, "import", "--url=http://"+front, filepath.Join(dir, "invalid.prom")).CombinedOutput()
		require.Error(t, err)
		require.Contains(t, string(out), "line 30001:")
	})

	t.Run("misplaced writes", func(t *testing.T) {
		for _, path := range []string{"", "/", "//", "/prometheus", "/prometheus/", "/graph", "/api/v1/write/", "/api/v1/query"} {
			status, text := statusAndBody(t, http.MethodPost, "http://"+addr+path, "x", http.Header{"X-Prometheus-Remote-Write-Version": {"0.1.0"}})
			require.Equal(t, http.StatusNotFound, status, path)
			require.Contains(t, text, "must end in /api/v1/write", path)

			status, _ = statusAndBody(t, http.MethodPost, "http://"+addr+path, "x", http.Header{})
			require.GreaterOrEqual(t, status, http.StatusBadRequest, path)
		}
	})

	t.Run("origins", func(t *testing.T) {
		silence := fmt.Sprintf(`{"matchers":[{"name":"a","value":"b"}],"endsAt":%q}`, time.Now().Add(time.Hour).Format(time.RFC3339))
		for host, want := range map[string]int{front: http.StatusOK, "elsewhere.example": http.StatusForbidden} {
			header := http.Header{"Origin": {"http://" + host}, "X-Forwarded-Host": {host}, "Content-Type": {"application/json"}}
			status, text := statusAndBody(t, http.MethodPost, "http://"+front+"/api/v2/silences", silence, header)
			require.Equal(t, want, status, text)
		}
	})

	t.Run("failed remote read", func(t *testing.T) {
		reader := loopback.Address()
		launch(t, "http://"+reader+"/-/ready", filepath.Join(dir, "prometheus.log"), testenv.Program(t, "prometheus"), "--web.listen-address="+reader,
			"--config.file="+filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path="+filepath.Join(dir, "tsdb"))
		_, text := statusAndBody(t, http.MethodGet, "http://"+reader+"/api/v1/query?query=count(wide)", "", http.Header{})
		t.Log(text)
		require.Regexp(t, `"(error|warnings)":`, text)
	})
}

func TestBehindHAProxy(t *testing.T) {
	testenv.Long(t)
	beside(t)
	haproxy := testenv.Program(t, "haproxy")
	r, front := newRegion(t, 3), loopback.Address()
	replacements := []string{":8080", front}
	for i, n := range r.nodes {
		replacements = append(replacements, fmt.Sprintf("10.0.0.%d:11013", i+1), n.web)
	}
	dir := writeFiles(t, map[string]string{"haproxy.cfg": proxyExample(t, "haproxy", replacements...)})
	launch(t, "http://"+front+"/-/ready", filepath.Join(dir, "log"), haproxy, "-db", "-n", "100", "-f", filepath.Join(dir, "haproxy.cfg"))

	r.nodes[0].kill()
	for range 6 {
		status, text := statusAndBody(t, http.MethodPost, "http://"+front+"/api/v1/import/prometheus", "m 1\n", http.Header{})
		require.Equal(t, http.StatusOK, status, text)
	}

	r.nodes[1].kill()
	eventually(t, time.Minute, "HAProxy has given up the last node", func() bool {
		_, text := statusAndBody(t, http.MethodGet, "http://"+front+"/-/healthy", "", http.Header{})
		return strings.Contains(text, "No server is available")
	})
	require.True(t, r.isReady(r.nodes[2]))
}
