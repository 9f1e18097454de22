package node

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// exported returns an OTLP request with one sample of a metric.
func exported(metric string) string {
	return fmt.Sprintf(`{"resourceMetrics": [{"resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "shop"}}, {"key": "host.name", "value": {"stringValue": "a"}}]},
		"scopeMetrics": [{"metrics": [{"name": %q, "unit": "By", "gauge": {"dataPoints": [{"timeUnixNano": "%d", "asInt": 5}]}}]}]}]}`, metric, time.Now().UnixNano())
}

func TestOTLP(t *testing.T) {
	cfg := testConfig(t, "otlp: {promote_resource_attributes: [host.name]}")
	cfg.Features = []string{"type-and-unit-labels"}
	r := start(t, cfg)
	for _, path := range []string{"/api/v1/otlp/v1/metrics", "/otlp/v1/metrics", "/prometheus/otlp/v1/metrics"} {
		resp, text := r.do(http.MethodPost, path, exported("memory.usage"), "Content-Type", "application/json")
		require.Equal(t, 200, resp.StatusCode, text)
		require.Equal(t, "local; wal=batch", resp.Header.Get("X-Barograph-Ack"))
	}
	found := func(query string) string {
		_, text := r.do(http.MethodGet, "/api/v1/query?query="+query, "")
		return text
	}
	require.Contains(t, found("memory_usage_bytes"), `{"__name__":"memory_usage_bytes","__type__":"gauge","__unit__":"bytes","host_name":"a","job":"shop"}`)
	require.Contains(t, found("target_info"), `{"__name__":"target_info","host_name":"a","job":"shop"}`)

	// A reload changes the names. A file with an error changes nothing.
	put(t, cfg, "barograph.yml", "otlp: {translation_strategy: NoTranslation}")
	require.NoError(t, r.node.Reload())
	_, text := r.do(http.MethodPost, "/otlp/v1/metrics", exported("memory.usage"), "Content-Type", "application/json")
	require.Equal(t, "{}", text)
	require.Contains(t, found(`{"memory.usage"}`), `"job":"shop"`)
	put(t, cfg, "barograph.yml", "global: {}\notlp:\n  translation_strategy: none")
	require.ErrorContains(t, r.node.Reload(), `barograph.yml:3: otlp.translation_strategy: "none" is not one of `)
}
