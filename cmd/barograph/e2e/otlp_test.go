//go:build !race

package e2e

import (
	"os"
	"path/filepath"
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
