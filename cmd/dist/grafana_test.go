//go:build dist

package main

import (
	"encoding/json"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/cmd/barograph/e2e/flinktest"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// asked is a query of a panel.
type asked struct{ dashboard, panel, expr string }

// dashboardQueries returns the queries of all dashboards. Each variable has the value "All", and ranges are a minute long.
func dashboardQueries(t *testing.T) []asked {
	t.Helper()
	files, err := filepath.Glob("../../docs/grafana/*.json")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	var all []asked
	for _, f := range files {
		text, err := os.ReadFile(f)
		require.NoError(t, err)
		type panel struct {
			Title   string
			Targets []struct{ Expr string }
			Panels  []panel // of a collapsed row
		}
		var d struct {
			Title      string
			Templating struct{ List []struct{ Name, Type string } }
			Panels     []panel
		}
		require.NoError(t, json.Unmarshal(text, &d))
		values := []string{"$__rate_interval", "1m"}
		for _, v := range d.Templating.List {
			values = append(values, "$"+v.Name, ".*")
		}
		panels := d.Panels
		for _, row := range d.Panels {
			panels = append(panels, row.Panels...)
		}
		for _, p := range panels {
			for _, target := range p.Targets {
				// Panels of errors leave out zeros, which is all that a healthy cluster has.
				expr := strings.TrimSuffix(strings.NewReplacer(values...).Replace(target.Expr), " > 0")
				require.NotRegexp(t, `\$(\D|$)`, expr, "%s: %s has an unknown variable", d.Title, p.Title)
				all = append(all, asked{d.Title, p.Title, expr})
			}
		}
	}
	return all
}

// ask returns the series of an answer over the last five minutes, and the least and the greatest of their values. The path
// before that of the API may name regions.
func ask(addr, regions, expr string) (series int, least, greatest float64, err error) {
	now := time.Now().Unix()
	resp, err := client.Get("http://" + addr + regions + "/api/v1/query_range?" + url.Values{
		"query": {expr}, "start": {strconv.FormatInt(now-300, 10)}, "end": {strconv.FormatInt(now, 10)}, "step": {"15"},
	}.Encode())
	if err != nil {
		return 0, 0, 0, err
	}
	defer resp.Body.Close()
	var answer struct {
		Error string
		Data  struct{ Result []struct{ Values [][2]any } }
	}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
		return 0, 0, 0, err
	}
	if answer.Error != "" {
		return 0, 0, 0, fmt.Errorf("%s: %s", expr, answer.Error)
	}
	least, greatest = math.Inf(1), math.Inf(-1)
	for _, s := range answer.Data.Result {
		found := false
		for _, v := range s.Values {
			if f, err := strconv.ParseFloat(v[1].(string), 64); err == nil && !math.IsNaN(f) {
				least, greatest, found = min(least, f), max(greatest, f), true
			}
		}
		if found {
			series++
		}
	}
	return series, least, greatest, nil
}

// Every query of the dashboards has values, on what a cluster with backups, another region, its copy, node_exporter and Flink
// give. It also has them if the data source asks all regions.
func TestDashboardsHaveData(t *testing.T) {
	exporter, java := testenv.Program(t, "prometheus-node-exporter"), testenv.Program(t, "java")
	flink := filepath.Join(cache(t, "flink", "pyflink/lib"), "pyflink")
	found, err := filepath.Glob(filepath.Join(unpack(t, built(t, "*.linux-amd64.tar.gz")), "*", "barograph"))
	require.NoError(t, err)
	require.Len(t, found, 1)

	alertmanager := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(alertmanager.Close)
	machine, region, copied := loopback.Address(), loopback.Address(), loopback.Address()
	start(t, exec.Command(exporter, "--web.listen-address="+machine))
	examples, err := filepath.Abs("../../docs/examples")
	require.NoError(t, err)
	dir := t.TempDir()
	config := filepath.Join(dir, "barograph.yml")
	require.NoError(t, os.WriteFile(config, []byte(fmt.Sprintf(`
global: {scrape_interval: 5s, evaluation_interval: 5s}
rule_files: ['%s/*.rules.yml', '%s/firing.yml']
scrape_configs: [{job_name: node, static_configs: [{targets: ['%s']}]}, {job_name: copy, static_configs: [{targets: ['%s']}]}]
alerting: {alertmanagers: [{static_configs: [{targets: ['%s']}]}]}
barograph: {regions: [{name: shanghai, urls: ['http://%s'], copies: ['http://%s']}], backup: {url: 'file://%s', every: 10s}}
`, examples, dir, machine, copied, alertmanager.Listener.Addr(), region, copied, t.TempDir())), 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "firing.yml"), []byte(`groups: [{name: firing, rules: [{alert: Firing, expr: vector(1)}]}]`), 0o644))

	var web, gossip []string
	host := loopback.Host()
	for range 3 {
		web, gossip = append(web, loopback.At(host)), append(gossip, loopback.At(host))
	}
	for i := range 3 {
		start(t, exec.Command(found[0], "serve", "--node.name=n"+strconv.Itoa(i), "--storage.path="+filepath.Join(dir, strconv.Itoa(i)), "--config.file="+config,
			"--web.listen-address="+web[i], "--cluster.name=dashboards", "--cluster.region=beijing", "--cluster.bootstrap-expect=3", "--cluster.join="+strings.Join(gossip, ","),
			"--cluster.advertise-host="+host, "--cluster.gossip-address="+gossip[i], "--cluster.rpc-address="+loopback.At(host)))
	}
	for _, addr := range web {
		eventually(t, 2*time.Minute, "all nodes are ready", func() bool { return get("http://"+addr+"/-/ready") != "" })
	}
	startFlink(t, java, flink, dir, web[0])
	following := filepath.Join(dir, "copy.yml")
	require.NoError(t, os.WriteFile(following, []byte("barograph: {follow: {urls: ['http://"+region+"'], every: 5s}}\n"), 0o644))
	start(t, exec.Command(found[0], "serve", "--cluster.region=shanghai", "--storage.path="+filepath.Join(dir, "region"), "--web.listen-address="+region))
	start(t, exec.Command(found[0], "serve", "--cluster.region=shanghai", "--storage.path="+filepath.Join(dir, "copy"), "--web.listen-address="+copied, "--config.file="+following))

	all := dashboardQueries(t)
	require.Greater(t, len(all), 100)
	pending := all
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("these are empty: %v", pending)
		}
	})
	eventually(t, 10*time.Minute, "all queries have values", func() bool {
		get("http://" + web[0] + "/region/all/api/v1/query?query=up") // or there is no traffic between regions
		var empty []asked
		for i, q := range pending {
			if series, _, _, err := ask(web[i%3], "", q.expr); err != nil || series == 0 {
				empty = append(empty, q)
			}
		}
		pending = empty
		return len(pending) == 0
	})
	var table strings.Builder
	for i, q := range all {
		series, least, greatest, err := ask(web[i%3], "", q.expr)
		require.NoError(t, err)
		fmt.Fprintf(&table, "%-20s %-45s %3d series, %.4g to %.4g\n", q.dashboard, q.panel, series, least, greatest)
		series, _, _, err = ask(web[i%3], "/region/all", q.expr)
		require.NoError(t, err)
		require.NotZero(t, series, "%v, over all regions", q)
	}
	t.Log("\n" + table.String())
}

// startFlink starts a job with checkpoints, which reads lines and pushes its metrics to a node.
func startFlink(t *testing.T, java, home, dir, addr string) {
	t.Helper()
	lines, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { lines.Close() })
	go func() {
		for {
			c, err := lines.Accept()
			if err != nil {
				return
			}
			go func() { // It ends with the job.
				defer c.Close()
				for tick := time.Tick(100 * time.Millisecond); ; <-tick {
					if _, err := fmt.Fprintln(c, "line"); err != nil {
						return
					}
				}
			}()
		}
	}()
	jobManager, taskManager, err := flinktest.Commands(flinktest.Options{
		Java: java, Home: home, Dir: dir, RPC: loopback.Address(), Lines: lines.Addr().String(), PushURL: "http://" + addr,
		Settings: []string{"execution.checkpointing.interval: 5s", flinktest.Reporter + "interval: 5 SECONDS", flinktest.Reporter + "jobName: flink"},
	})
	require.NoError(t, err)
	start(t, jobManager)
	start(t, taskManager)
}
