//go:build !race

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
)

// Flink's OpenTelemetry reporter sends over gRPC, and its counters are deltas.
func TestFlinkByOTLP(t *testing.T) {
	testenv.Long(t)
	beside(t)
	dir, addr, grpc := t.TempDir(), loopback.Address(), loopback.Address()
	config := filepath.Join(dir, "barograph.yml")
	require.NoError(t, os.WriteFile(config, nil, 0o600))
	barograph(t, filepath.Join(dir, "data"), addr, "--otlp.grpc.listen-address="+grpc, "--config.file="+config)
	const reporter = "metrics.reporter.otel."
	startFlinkWith(t, "", reporter+"factory.class: org.apache.flink.metrics.otel.OpenTelemetryMetricReporterFactory",
		reporter+"exporter.endpoint: http://"+grpc, reporter+"service.name: flink", reporter+"interval: 1 SECONDS")
	a := newAPI(t, addr)
	eventually(t, 3*time.Minute, "a Flink job has read all lines", func() bool {
		v, _, _, err := a.Query(t.Context(), `increase(flink_taskmanager_job_task_numRecordsIn_total{job="flink",job_name="lines",task_name=~"Sink.*"}[10m])`, time.Now())
		vec, ok := v.(model.Vector)
		return err == nil && ok && len(vec) == 1 && vec[0].Value == flinkLines
	})
	eventually(t, time.Minute, "the names are those of the manual", func() bool {
		return len(now(t, a, "flink_jobmanager_job_numRestarts")) > 0 && len(now(t, a, "flink_taskmanager_job_task_numRecordsInPerSecond_rate")) > 0
	})
}

// otlpCounters sends a cumulative counter and one of deltas, which both count 1 in each point.
type otlpCounters struct {
	t              *testing.T
	start          time.Time
	points, deltas int // that were stored
}

// send sends the next point to a node, and reports whether the delta was stored.
func (c *otlpCounters) send(n *regionNode) (stored bool) {
	c.t.Helper()
	eventually(c.t, time.Minute, "a node takes OTLP", func() bool {
		metric := func(name string, temporality int, start time.Time, v int) string {
			return fmt.Sprintf(`{"name": %q, "sum": {"isMonotonic": true, "aggregationTemporality": %d, "dataPoints": [{"startTimeUnixNano": "%d", "timeUnixNano": "%d", "asInt": %d}]}}`,
				name, temporality, start.UnixNano(), c.start.Add(time.Duration(c.points+1)*time.Second).UnixNano(), v)
		}
		body := `{"resourceMetrics": [{"scopeMetrics": [{"metrics": [` + metric("cumulative", 2, c.start, c.points+1) + "," +
			metric("deltas", 1, c.start.Add(time.Duration(c.points)*time.Second), 1) + "]}]}]}"
		resp, err := client.Post("http://"+n.web+"/otlp/v1/metrics", "application/json", strings.NewReader(body))
		require.NoError(c.t, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		require.NoError(c.t, err)
		stored = !strings.Contains(string(text), "err-barograph-delta-temporality")
		return resp.StatusCode == http.StatusOK
	})
	if c.points++; stored {
		c.deltas++
	}
	return stored
}

// await waits until a node has all cumulative points, and so many deltas.
func (c *otlpCounters) await(n *regionNode, deltas int) {
	c.t.Helper()
	a := newAPI(c.t, n.web)
	is := func(expr string, want int) bool {
		v, _, _, err := a.Query(c.t.Context(), expr+" or vector(0)", time.Now())
		vec, ok := v.(model.Vector)
		return err == nil && ok && len(vec) == 1 && int(vec[0].Value) == want
	}
	eventually(c.t, 2*time.Minute, fmt.Sprintf("%s has %d points and %d deltas", n.name, c.points, deltas), func() bool {
		return is("count_over_time(cumulative_total[1d])", c.points) && is("increase(deltas_total[1d])", deltas)
	})
}
