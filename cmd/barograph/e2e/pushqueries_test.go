//go:build !race

package e2e

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// scraper starts a Prometheus with a job for a Pushgateway. keys are further keys of that job, each with a comma.
func scraper(t *testing.T, target, keys string) promv1.API {
	dir, web := t.TempDir(), loopback.Address()
	config := filepath.Join(dir, "prometheus.yml")
	const job = "scrape_configs: [{job_name: barograph, scrape_interval: 500ms, honor_labels: true, %s static_configs: [{targets: [%q]}]}]"
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, job, keys, target), 0o600))
	launch(t, "http://"+web+"/-/ready", filepath.Join(dir, "prometheus.log"), testenv.Program(t, "prometheus"),
		"--config.file="+config, "--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+web)
	return newAPI(t, web)
}

// textPush is a request to the path /metrics/job/GROUP.
type textPush struct{ method, group, text string }

// send returns the status and the text of the response, or 0 and an error.
func (p textPush) send(t *testing.T, address string) (status int, text string) {
	request, err := http.NewRequestWithContext(t.Context(), p.method, "http://"+address+"/metrics/job/"+p.group, strings.NewReader(p.text))
	if err != nil {
		return 0, err.Error()
	}
	response, err := client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // It only explains the status.
	return response.StatusCode, string(body)
}

// replacingPushes have a series in common with each push that they replace.
var replacingPushes = []textPush{
	{"PUT", "import", "state{is=\"running\"} 1\nrows 10\n"},
	{"PUT", "import", "state{is=\"done\"} 1\nrows 20\n"},
	{"PUT", "import", "state{is=\"running\"} 1\nrows 0\nwarnings 1\n"},
	{"POST", "import", "rows 5\n"},
	{"POST", "import", "state{is=\"failed\"} 1\nrows 6\n"},
	{"PUT", "import", "rows 7\n"},
	{"PUT", "import", "rows 8\n# TYPE took histogram\ntook_bucket{le=\"0.5\"} 1\ntook_bucket{le=\"+Inf\"} 2\ntook_sum 3\ntook_count 2\n"},
	{"POST", "import", "# TYPE took histogram\ntook_bucket{le=\"2.5\"} 2\ntook_bucket{le=\"+Inf\"} 3\ntook_sum 9\ntook_count 3\n"},
	{"PUT", "import", "rows 9\nrows 9\n"},
	{"DELETE", "import", ""},
	{"PUT", "import", "state{is=\"done\"} 1\n"},

	// A label moves from the body into the URL, and back.
	{"PUT", "backup", "runs{instance=\"a\"} 10\nruns{instance=\"b\"} 11\n"},
	{"PUT", "backup/instance/a", "runs 20\n"},
	{"PUT", "backup", "runs{instance=\"b\"} 12\n"},
	{"PUT", "backup/instance/a", "runs 20\n"},
	{"POST", "backup", "runs{instance=\"a\"} 30\nruns{instance=\"b\"} 13\n"},
	{"DELETE", "backup/instance/a", ""},
	{"POST", "backup", "runs{instance=\"a\"} 30\nruns{instance=\"b\"} 13\n"},
	{"DELETE", "backup", ""},
}

// After each push, queries return what they do in a Prometheus that scrapes a Pushgateway. So do those of a Prometheus that
// scrapes the push port with the same job.
func TestQueriesEqualThoseOfAPushgateway(t *testing.T) {
	testenv.Long(t)
	program := testenv.Program(t, "prometheus-pushgateway")
	t.Parallel()
	for name, size := range rollbackSizes {
		t.Run(name, func(t *testing.T) {
			beside(t)
			gateway := loopback.Address()
			launch(t, "http://"+gateway+"/-/ready", filepath.Join(t.TempDir(), "log"), program, "--persistence.file=", "--web.listen-address="+gateway)

			// Nothing that lasts for an interval can pass.
			r := newPushedRegion(t, size, binary)
			r.awaitOwners()
			r.deleteProbes()
			r.reloadInterval("1h")
			reference, scraping := scraper(t, gateway, ""), scraper(t, r.ports[0], "")

			for i, p := range replacingPushes {
				want, _ := p.send(t, gateway)
				got, text := p.send(t, r.ports[i%size])
				require.Equal(t, want, got, "%q: %s", p, text)
				node := newAPI(t, r.nodes[(i+1)%size].web)
				requireSameSeries(t, p, gateway, reference, node, scraping)
			}

			// Each owner knows what the others have just acknowledged.
			for i := range spreadGroups {
				wide, narrow := fmt.Sprint("moved", i), fmt.Sprint("moved", i, "/disk/a")
				for j, p := range []textPush{{"PUT", wide, "files{disk=\"a\"} 1\n"}, {"PUT", narrow, "files 2\n"}, {"DELETE", wide, ""}, {"PUT", narrow, "files 2\n"}} {
					status, text := p.send(t, r.ports[i%size])
					require.Equal(t, []int{200, 400, 202, 200}[j], status, "%q: %s", p, text)
				}
			}
		})
	}
}

// requireSameSeries waits until all servers have the series that a Pushgateway exposes.
func requireSameSeries(t *testing.T, after textPush, gateway string, servers ...promv1.API) {
	t.Helper()
	for i, server := range servers {
		eventually(t, 30*time.Second, fmt.Sprintf("server %d has the series of the Pushgateway after %q", i, after), func() bool {
			return maps.Equal(exposed(t, gateway), pushedSeries(t, server))
		})
	}
}

// While three nodes are upgraded and rolled back, the processes of a shared group have neither a gap nor a reset. That holds for
// the cluster, and for a Prometheus that scrapes it with the job of the upgrade notes.
func TestSharedGroupAcrossReleases(t *testing.T) {
	testenv.Long(t)
	previous := previousRelease.build(t)
	beside(t)
	r := newPushedRegion(t, 3, previous)
	r.awaitOwners()
	r.reloadInterval("20s")

	// A load balancer keeps the target up.
	balancer := serveOn(t, http.HandlerFunc(r.serveFromAnyPort))
	scraping := scraper(t, balancer, "params: {timestamps: ['true']},")

	rounds, stop := r.keepPushing()
	awaitRounds := func() {
		target := rounds.Load() + 5
		eventually(t, time.Minute, "all processes push", func() bool { return rounds.Load() >= target })
	}
	awaitRounds()
	eventually(t, time.Minute, "Prometheus has all processes", func() bool { return len(now(t, scraping, "flink_records")) == taskManagers })
	began := time.Now()
	for _, program := range []string{binary, previous} {
		for _, n := range r.nodes {
			r.restartWith(n, program)
			eventually(t, time.Minute, n.name+" has caught up", r.complete)
			awaitRounds()
		}
	}
	stop()

	during := promv1.Range{Start: began, End: time.Now(), Step: 50 * time.Millisecond}
	for _, server := range []promv1.API{newAPI(t, r.nodes[0].web), scraping} {
		counts, _, _, err := server.QueryRange(t.Context(), "count(flink_records) or vector(0)", during)
		require.NoError(t, err)
		for _, point := range counts.(model.Matrix)[0].Values {
			require.EqualValues(t, taskManagers, point.Value, "%s after the beginning", point.Timestamp.Time().Sub(began))
		}
		require.Zero(t, now(t, server, "sum(resets(flink_records[1h]))")[0].Value)
		require.GreaterOrEqual(t, float64(now(t, server, "min(flink_records)")[0].Value), float64(rounds.Load()-5))
	}
}

// keepPushing has several processes push a counter to one group until stop is called. Each tries the nodes in turn.
func (r *pushedRegion) keepPushing() (rounds *atomic.Int64, stop func()) {
	rounds = new(atomic.Int64)
	ctx, cancel := context.WithCancel(r.t.Context())
	var pushing sync.WaitGroup
	pushing.Go(func() {
		for port := 0; ; rounds.Add(1) {
			for id := range taskManagers {
				p := textPush{http.MethodPut, "flink", fmt.Sprintf("flink_records{tm_id=\"%d\"} %d\n", id, rounds.Load())}
				for accepted := false; !accepted; port++ {
					if !wait(ctx, 100*time.Millisecond) {
						return
					}
					status, _ := p.send(r.t, r.ports[port%len(r.ports)])
					accepted = status == http.StatusOK
				}
			}
		}
	})
	stop = func() {
		cancel()
		pushing.Wait()
	}
	r.t.Cleanup(stop)
	return rounds, stop
}

// serveFromAnyPort answers a request with the first successful response of a push port.
func (r *pushedRegion) serveFromAnyPort(w http.ResponseWriter, original *http.Request) {
	for _, port := range r.ports {
		request := original.Clone(original.Context())
		request.RequestURI, request.Host, request.URL.Scheme, request.URL.Host = "", port, "http", port
		request.Header.Del("Accept-Encoding")
		response, err := client.Do(request)
		if err != nil {
			continue
		}
		body, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err == nil && response.StatusCode == http.StatusOK {
			w.Header().Set("Content-Type", response.Header.Get("Content-Type"))
			_, _ = w.Write(body) // The scraper may be gone.
			return
		}
	}
	http.Error(w, "no node responds", http.StatusBadGateway)
}
