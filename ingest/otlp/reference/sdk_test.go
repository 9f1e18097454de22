package reference

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetricgrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetrichttp"
	api "go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/resource"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// startNode builds Barograph, starts a node and returns its address.
func startNode(t *testing.T, file, grpc string) string {
	t.Helper()
	dir := t.TempDir()
	build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", filepath.Join(dir, "barograph"), "./cmd/barograph")
	build.Dir, build.Stderr = "../../..", os.Stderr
	require.NoError(t, build.Run())
	require.NoError(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(file), 0o600))
	addr := loopback.Address()
	node := exec.Command(filepath.Join(dir, "barograph"), "serve", "--storage.path="+filepath.Join(dir, "data"), "--web.listen-address="+addr,
		"--config.file="+filepath.Join(dir, "prometheus.yml"), "--otlp.grpc.listen-address="+grpc)
	node.Stdout, node.Stderr = os.Stderr, os.Stderr
	node.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(t, node.Start())
	t.Cleanup(func() {
		_ = node.Process.Signal(syscall.SIGTERM)
		_ = node.Wait()
	})
	require.Eventually(t, func() bool {
		resp, err := http.Get("http://" + addr + "/-/ready")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	}, time.Minute, 20*time.Millisecond)
	return addr
}

// query returns the labels and values that a query selects.
func query(t *testing.T, addr, q string) (all []string) {
	t.Helper()
	resp, err := http.Get("http://" + addr + "/api/v1/query?query=" + url.QueryEscape(q))
	require.NoError(t, err)
	defer resp.Body.Close()
	var answer struct {
		Data struct {
			Result []struct {
				Metric    map[string]string
				Value     []any
				Histogram []json.RawMessage
			}
		}
	}
	require.NoError(t, json.NewDecoder(resp.Body).Decode(&answer))
	for _, r := range answer.Data.Result {
		text := fmt.Sprint(r.Metric)
		if len(r.Value) > 1 {
			text += fmt.Sprint(" ", r.Value[1])
		} else {
			var h struct{ Count, Sum string }
			require.NoError(t, json.Unmarshal(r.Histogram[1], &h))
			text += fmt.Sprintf(" count %s sum %s", h.Count, h.Sum)
		}
		all = append(all, text)
	}
	slices.Sort(all)
	return all
}

// TestSDK sends metrics of all instruments of OpenTelemetry's SDK to a node, as a user with a token and a scope.
func TestSDK(t *testing.T) {
	const token = "the-token-of-the-shop"
	grpc := loopback.Address()
	addr := startNode(t, fmt.Sprintf(`
otlp: {promote_resource_attributes: [deployment.environment.name]}
barograph:
  access:
    users: [{name: shop, token_sha256: ["%x"], roles: [write], scope: {labels: {kind: app}}}]
    anonymous: {roles: [read]}
`, sha256.Sum256([]byte(token))), grpc)
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "Authorization=Bearer%20"+token)
	var mu sync.Mutex
	var told []error
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
		mu.Lock()
		defer mu.Unlock()
		told = append(told, err)
	}))
	res := resource.NewSchemaless(
		attribute.String("service.name", "cart"), attribute.String("service.namespace", "shop"), attribute.String("service.instance.id", "1"),
		attribute.String("deployment.environment.name", "test"), attribute.String("host.name", "a"),
	)
	for _, path := range []string{"/api/v1/otlp/v1/metrics", "/otlp/v1/metrics"} {
		exporter, err := otlpmetrichttp.New(t.Context(), otlpmetrichttp.WithEndpointURL("http://"+addr+path), otlpmetrichttp.WithCompression(otlpmetrichttp.GzipCompression))
		require.NoError(t, err)
		reader := metric.NewPeriodicReader(exporter, metric.WithInterval(time.Hour))
		provider := metric.NewMeterProvider(metric.WithReader(reader), metric.WithResource(res), metric.WithView(metric.NewView(
			metric.Instrument{Name: "payload.size"}, metric.Stream{Aggregation: metric.AggregationBase2ExponentialHistogram{MaxSize: 160, MaxScale: 20}})))
		measure(t, provider.Meter("shop"))
		require.NoError(t, provider.Shutdown(t.Context()))
	}
	require.Empty(t, told, "no metric is rejected")

	const labels = "deployment_environment_name:test instance:1 job:shop/cart kind:app"
	require.Equal(t, []string{"map[__name__:http_server_requests_total " + labels + " method:GET] 3"}, query(t, addr, "http_server_requests_total"))
	require.Equal(t, []string{"map[__name__:queue_length " + labels + "] -2"}, query(t, addr, "queue_length"))
	require.Equal(t, []string{"map[__name__:memory_usage_bytes " + labels + "] 1024"}, query(t, addr, "memory_usage_bytes"))
	require.Equal(t, []string{
		"map[__name__:request_duration_seconds_bucket " + labels + " le:+Inf] 2", "map[__name__:request_duration_seconds_bucket " + labels + " le:0.1] 1",
		"map[__name__:request_duration_seconds_bucket " + labels + " le:1] 2",
	}, query(t, addr, "request_duration_seconds_bucket"))
	require.Equal(t, []string{"map[__name__:payload_size_bytes " + labels + "] count 2 sum 300"}, query(t, addr, "payload_size_bytes"))
	require.Equal(t, []string{"map[__name__:target_info deployment_environment_name:test host_name:a instance:1 job:shop/cart kind:app] 1"}, query(t, addr, "target_info"))

	// Deltas, over gRPC.
	overGRPC := func() metric.Exporter {
		exporter, err := otlpmetricgrpc.New(t.Context(), otlpmetricgrpc.WithEndpointURL("http://"+grpc), otlpmetricgrpc.WithCompressor("gzip"),
			otlpmetricgrpc.WithTemporalitySelector(func(metric.InstrumentKind) metricdata.Temporality { return metricdata.DeltaTemporality }))
		require.NoError(t, err)
		return exporter
	}
	provider := metric.NewMeterProvider(metric.WithReader(metric.NewPeriodicReader(overGRPC(), metric.WithInterval(time.Hour))), metric.WithResource(res))
	counter, err := provider.Meter("deltas").Int64Counter("steps")
	require.NoError(t, err)
	for _, n := range []int64{100, 1, 1} {
		counter.Add(t.Context(), n)
		require.NoError(t, provider.ForceFlush(t.Context()))
		flushed := time.Now().UnixMilli()
		require.Eventually(t, func() bool { return time.Now().UnixMilli() > flushed }, time.Minute, time.Millisecond)
	}
	require.NoError(t, provider.Shutdown(t.Context()))
	require.Equal(t, []string{"map[" + labels + "] 102"}, query(t, addr, "increase(steps_total[5m])"))

	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "")
	overHTTP, err := otlpmetrichttp.New(t.Context(), otlpmetrichttp.WithEndpointURL("http://"+addr+"/otlp/v1/metrics"))
	require.NoError(t, err)
	for _, exporter := range []metric.Exporter{overHTTP, overGRPC()} {
		require.ErrorContains(t, exporter.Export(t.Context(), &metricdata.ResourceMetrics{Resource: res}), "authentication is required")
		require.NoError(t, exporter.Shutdown(t.Context()))
	}
}

// measure uses an instrument of each kind.
func measure(t *testing.T, meter api.Meter) {
	ctx := context.Background()
	requests, err := meter.Int64Counter("http.server.requests", api.WithUnit("{request}"))
	require.NoError(t, err)
	requests.Add(ctx, 3, api.WithAttributes(attribute.String("method", "GET")))
	queue, err := meter.Int64UpDownCounter("queue.length")
	require.NoError(t, err)
	queue.Add(ctx, -2)
	memory, err := meter.Float64Gauge("memory.usage", api.WithUnit("By"))
	require.NoError(t, err)
	memory.Record(ctx, 1024)
	duration, err := meter.Float64Histogram("request.duration", api.WithUnit("s"), api.WithExplicitBucketBoundaries(0.1, 1))
	require.NoError(t, err)
	duration.Record(ctx, 0.05)
	duration.Record(ctx, 0.5)
	size, err := meter.Int64Histogram("payload.size", api.WithUnit("By"))
	require.NoError(t, err)
	size.Record(ctx, 100)
	size.Record(ctx, 200)
}
