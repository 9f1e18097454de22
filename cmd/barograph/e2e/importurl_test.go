//go:build !race

package e2e

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// leavingServer is a server that users move away from.
type leavingServer struct {
	// start starts it with a scrape configuration and limits that no whole import fits.
	start func(t *testing.T, dir, addr, config string)
	// flush makes its newest samples visible, if it has a path for that.
	flush string
	// global is added to its configuration, and said is what the import must print about that.
	global, said string
}

var leavingServers = map[string]leavingServer{
	"Prometheus": {
		global: "external_labels: {site: east, tier: web}",
		said:   `external labels {site="east", tier="web"} are removed`,
		start: func(t *testing.T, dir, addr, config string) {
			launch(t, "http://"+addr+"/-/ready", dir+".log", testenv.Program(t, "prometheus"),
				"--config.file="+config, "--storage.tsdb.path="+dir, "--web.listen-address="+addr, "--storage.remote.read-max-bytes-in-frame=100")
		},
	},
	"VictoriaMetrics": {
		flush: "/internal/force_flush",
		said:  "by the export API of VictoriaMetrics",
		start: func(t *testing.T, dir, addr, config string) {
			launch(t, "http://"+addr+"/health", dir+".log", testenv.Program(t, "victoria-metrics"),
				"-promscrape.config="+config, "-storageDataPath="+dir, "-httpListenAddr="+addr, "-search.maxExportSeries=5",
				"-search.latencyOffset=0s", "-search.disableCache")
		},
	},
}

// A server scrapes two targets, one of which ends. Its history is imported through a proxy that cuts and delays responses.
func TestImportFromRunningServers(t *testing.T) {
	testenv.Long(t)
	for name, server := range leavingServers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, source, node := t.TempDir(), loopback.Address(), loopback.Address()
			began := time.Now()
			end := scrapeEndingTarget(t, server, dir, source)
			barograph(t, filepath.Join(dir, "node"), node, "--web.enable-admin-api")

			proxy := &cuttingProxy{to: "http://" + source}
			through := httptest.NewServer(proxy)
			defer through.Close()
			run := func(command, from string) (string, error) {
				times := []string{fmt.Sprint("--start=", began.Unix()), fmt.Sprint("--end=", end.Unix())}
				out, err := exec.Command(binary, slices.Concat([]string{command, "--url=http://" + node, from}, times)...).CombinedOutput()
				return string(out), err
			}
			out, err := run("import", through.URL)
			require.NoError(t, err, out)
			require.Contains(t, out, server.said)
			require.Positive(t, proxy.cuts.Load())

			for query, want := range map[string]model.SampleValue{
				`sum(workers)`: 3, // The stale marker has ended the other series, and is no NaN.
				`count(count_over_time(workers{site=""}[1h]))`:      2,
				`count(count_over_time(workers{tier="web"}[1h]))`:   1,
				`count(count_over_time(took_bucket{le="1.0"}[1h]))`: 2,
			} {
				require.Equal(t, []model.SampleValue{want}, valuesAt(t, node, query, end), query)
			}

			out, err = run("compare", "http://"+source)
			require.NoError(t, err, out)

			resp, err := client.PostForm("http://"+node+"/api/v1/admin/tsdb/delete_series", url.Values{"match[]": {`workers{tier="web"}`}})
			require.NoError(t, err)
			require.NoError(t, resp.Body.Close())
			require.Equal(t, http.StatusNoContent, resp.StatusCode)
			out, err = run("compare", "http://"+source)
			require.EqualError(t, err, "exit status 1", out)
			require.Contains(t, out, "workers")
		})
	}
}

// scrapeEndingTarget starts a server, and returns a time up to which it has all samples. One target has ended before that.
func scrapeEndingTarget(t *testing.T, server leavingServer, dir, addr string) time.Time {
	t.Helper()
	target := func() *httptest.Server {
		var scrapes atomic.Int64
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			n := scrapes.Add(1)
			fmt.Fprintf(w, "workers 3\n# TYPE took histogram\ntook_bucket{le=\"1\"} %d\ntook_bucket{le=\"+Inf\"} %d\ntook_sum %d\ntook_count %d\n", n, n, n, n)
		}))
		t.Cleanup(s.Close)
		return s
	}
	lasting, ending := target(), target()

	// One target has a label that Prometheus also has as an external one.
	config := filepath.Join(dir, "scrape.yml")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `
global:
  scrape_interval: 1s
  %s
scrape_configs:
- job_name: web
  static_configs:
  - {targets: ['%s'], labels: {tier: web}}
  - {targets: ['%s']}
`, server.global, lasting.Listener.Addr(), ending.Listener.Addr()), 0o600))
	server.start(t, filepath.Join(dir, "source"), addr, config)

	await := func(query string) {
		eventually(t, time.Minute, query, func() bool {
			if server.flush != "" {
				postTo(t, addr, server.flush)
			}
			return len(valuesAt(t, addr, query, time.Now())) > 0
		})
	}
	await(`count(count_over_time(workers[1m]) >= 3) == 2`)
	ending.Close()
	await(`count_over_time(up[1m]) - sum_over_time(up[1m]) >= 2`)

	end := time.Now().Truncate(time.Second)
	await(fmt.Sprintf(`min(timestamp(up)) > %d`, end.Unix()))
	return end
}

func valuesAt(t *testing.T, addr, query string, at time.Time) (values []model.SampleValue) {
	t.Helper()
	result, _, _, err := newAPI(t, addr).Query(t.Context(), query, at)
	require.NoError(t, err)
	for _, s := range result.(model.Vector) {
		values = append(values, s.Value)
	}
	return values
}

// cuttingProxy delays all responses, and cuts off two of every three, each in another way.
type cuttingProxy struct {
	to             string
	requests, cuts atomic.Int64
}

func (p *cuttingProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	req, err := http.NewRequestWithContext(r.Context(), r.Method, p.to+r.URL.RequestURI(), r.Body)
	if err != nil {
		panic(err)
	}
	req.Header = r.Header
	resp, err := client.Do(req)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)

	maps.Copy(w.Header(), resp.Header)
	w.Header().Del("Content-Length")
	w.WriteHeader(resp.StatusCode)
	_, _ = w.Write(body[:len(body)/2])
	_ = http.NewResponseController(w).Flush()
	const delay = 20 * time.Millisecond
	wait(r.Context(), delay)

	hasSamples := resp.StatusCode == http.StatusOK && len(body) > 0 && !strings.Contains(resp.Header.Get("Content-Type"), "application/json")
	switch n := p.requests.Add(1); {
	case n%3 == 1 && resp.StatusCode == http.StatusOK:
		p.cuts.Add(1)
		panic(http.ErrAbortHandler)
	case n%3 == 2 && hasSamples: // The response looks complete to HTTP.
		p.cuts.Add(1)
		_, _ = w.Write(body[len(body)/2 : len(body)-1])
	default:
		_, _ = w.Write(body[len(body)/2:])
	}
}
