//go:build !race

package e2e

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/client_golang/prometheus/push"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// Flink jobs, node_exporters, a Pushgateway and Prometheus run as in many places. The last two are stopped, and a node
// starts with Prometheus' unchanged file. Everything continues.
func TestPrometheusFileAsItIs(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	prometheus, pushgateway := testenv.Program(t, "prometheus"), testenv.Program(t, "prometheus-pushgateway")
	exporter, alertmanager := testenv.Program(t, "prometheus-node-exporter"), testenv.Program(t, "prometheus-alertmanager")
	if !ownLocalhost(t) {
		return
	}
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS("testdata/article")))
	run := func(url, program string, args ...string) *process {
		cmd := exec.Command(program, args...)
		cmd.Dir = dir
		return launchCommand(t, url, filepath.Join(dir, filepath.Base(program)+".log"), cmd)
	}
	run("http://localhost:9100/", exporter)
	before := []*process{
		run("http://localhost:9091/-/ready", pushgateway, "--persistence.file="),
		run("http://localhost:9090/-/ready", prometheus, "--config.file=prometheus.yml", "--storage.tsdb.path=prometheus"),
	}
	pushFlink(t)
	theirs := newAPI(t, "localhost:9090")
	eventually(t, time.Minute, "Prometheus has all series", func() bool {
		return len(now(t, theirs, `node_load1`)) == 1 && len(now(t, theirs, `flink_jobmanager_job_uptime`)) == 1
	})
	had := labelSets(now(t, theirs, pushed))
	require.Len(t, had, 5) // three pushed series, and two with the times of pushes
	for _, p := range before {
		p.terminate()
	}

	run("http://localhost:9093/-/ready", alertmanager, "--config.file=alertmanager.yml", "--storage.path=alertmanager", "--cluster.listen-address=")
	run("http://localhost:11013/-/ready", binary, "serve", "--config.file=prometheus.yml")
	pushFlink(t)
	ours := newAPI(t, "localhost:11013")
	eventually(t, time.Minute, "node_load1 has a graph", func() bool {
		end := time.Now()
		v, _, _, err := ours.QueryRange(t.Context(), `node_load1`, promv1.Range{Start: end.Add(-time.Hour), End: end, Step: time.Second})
		m, ok := v.(model.Matrix)
		return err == nil && ok && len(m) == 1 && len(m[0].Values) > 20 && m[0].Metric["instance"] == "flink-1"
	})
	require.Equal(t, had, labelSets(now(t, ours, pushed)))
	up := map[string]float64{}
	for _, s := range now(t, ours, `up{job!="barograph"}`) {
		up[string(s.Metric["job"]+" "+s.Metric["instance"])] = float64(s.Value)
	}
	require.Equal(t, map[string]float64{
		"prometheus prometheus": 0, "linux flink-1": 1, "linux flink-2": 0, "pushgateway pushgateway": 1,
	}, up)
	eventually(t, time.Minute, "the rules are evaluated, and Alertmanager has the alert", func() bool {
		return len(now(t, ours, `job:up:avg{job="linux"} == 0.5`)) == 1 &&
			slices.Equal(firingInstances(t, "http://localhost:9093"), []string{"flink-2", "prometheus"})
	})
}

// pushed selects the series of pushFlink.
const pushed = `{job=~"flink.*"}`

// pushFlink pushes metrics like those of a JobManager and a TaskManager.
func pushFlink(t *testing.T) {
	t.Helper()
	require.NoError(t, push.New("localhost:9091", "flink0e1f").Gatherer(gathered(
		family("flink_jobmanager_job_uptime", dto.MetricType_GAUGE, gauge(4000, "host", "flink-1", "job_name", "orders")),
		family("flink_taskmanager_Status_JVM_CPU_Load", dto.MetricType_GAUGE,
			gauge(0.25, "host", "flink-1", "tm_id", "a"), gauge(0.5, "host", "flink-2", "tm_id", "b", "instance", "kept")),
	)).Push())
}

// now returns the answer to a query at this moment, which must not fail.
func now(t *testing.T, a promv1.API, query string) model.Vector {
	t.Helper()
	v, _, _, err := a.Query(t.Context(), query, time.Now())
	require.NoError(t, err, query)
	return v.(model.Vector)
}

func labelSets(v model.Vector) []string {
	sets := map[string]bool{}
	for _, s := range v {
		sets[s.Metric.String()] = true
	}
	return slices.Sorted(maps.Keys(sets))
}

// firingInstances returns the instances of the alerts that an Alertmanager knows.
func firingInstances(t *testing.T, url string) (instances []string) {
	t.Helper()
	resp, err := client.Get(url + "/api/v2/alerts")
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode)
	var alerts []struct{ Labels map[string]string }
	require.NoError(t, json.NewDecoder(resp.Body).Decode(&alerts))
	for _, a := range alerts {
		instances = append(instances, a.Labels["instance"])
	}
	slices.Sort(instances)
	return instances
}
