package node

import (
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/storagetest/testenv"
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

// counted returns an OTLP request with points of a counter. The last ends at a time, and they are 15 seconds apart.
func counted(metric string, temporality int, end time.Time, values ...int) string {
	var points []string
	for i, v := range values {
		at := end.Add(time.Duration(i+1-len(values)) * 15 * time.Second)
		points = append(points, fmt.Sprintf(`{"startTimeUnixNano": "%d", "timeUnixNano": "%d", "asInt": %d}`, at.Add(-15*time.Second).UnixNano(), at.UnixNano(), v))
	}
	return fmt.Sprintf(`{"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"name": %q, "sum": {"isMonotonic": true, "aggregationTemporality": %d, "dataPoints": [%s]}}]}]}]}`,
		metric, temporality, strings.Join(points, ","))
}

func TestDeltas(t *testing.T) {
	testenv.Slow(t)
	for _, features := range []string{"", "promql-delayed-name-removal,use-start-timestamps,created-timestamp-zero-ingestion"} {
		cfg := testConfig(t, "")
		cfg.Features = []string{"promql-experimental-functions,promql-extended-range-selectors", features}
		r, end := start(t, cfg), time.Now().Truncate(time.Second)
		for _, body := range []string{
			counted("d", 1, end, 100, 1, 1, 1, 3), counted("c", 2, end, 0, 1, 2, 3, 4),
			counted("switched", 2, end.Add(-time.Minute), 0, 10), counted("switched", 1, end, 1, 2),
		} {
			_, text := r.do(http.MethodPost, "/otlp/v1/metrics", body, "Content-Type", "application/json")
			require.Equal(t, "{}", text)
		}
		ask := func(expr string) string {
			_, text := r.do(http.MethodGet, fmt.Sprintf("/api/v1/query?time=%d&query=%s", end.Unix(), url.QueryEscape(expr)), "")
			return text
		}
		const marked = `{"__name__":"d_total","__temporality__":"delta"}`
		for _, c := range []struct {
			expr, labels, value string
			info                bool
		}{
			{"increase(d_total[5m])", "{}", "106", false},
			{"count_over_time(d_total[5m])", "{}", "5", true},
			{"increase(d_total[1s])", "{}", "3", false},
			{"increase(d_total[20s] anchored)", "{}", "4", false},
			{"rate(d_total[100s] offset 10s)", "{}", "1.03", false},
			{"irate(d_total[5m])", "{}", "0.2", false},
			{"d_total", marked, "3", true},
			{"last_over_time(d_total[1m])", marked, "3", true},
			{"d_total + c_total", "{}", "7", true},
			{"d_total and c_total", marked, "3", true},
			{"sum without () (d_total)", "{}", "3", true},
			{"sum by (__temporality__) (d_total)", `{"__temporality__":"delta"}`, "3", true},
			{"increase(d_total[20s:1s]) > bool 5", "{}", "0", true}, // It does not add the steps up.
		} {
			for _, engine := range []string{"%s", "info(%s)"} {
				text := ask(fmt.Sprintf(engine, c.expr))
				require.Contains(t, text, fmt.Sprintf(`[{"metric":%s,"value":[%d,%q]}]`, c.labels, end.Unix(), c.value), engine+c.expr)
				require.Equal(t, c.info, strings.Contains(text, "the query reads deltas"), text)
			}
		}
		require.Contains(t, ask("increase(d_total[1s] offset 5s)"), `"result":[]`)
		if features != "" {
			continue
		}
		require.Contains(t, ask(`increase(switched_total[5m]) - increase(switched_total{__temporality__=""}[5m])`), `"3"]`)

		r.do(http.MethodPost, "/config/v1/rules/team", "{name: g, interval: 1s, rules: [{record: copied, expr: d_total}]}")
		require.Eventually(t, func() bool {
			_, text := r.do(http.MethodGet, "/api/v1/rules", "")
			return strings.Contains(text, "The rule reads deltas")
		}, patience, 10*time.Millisecond)
		_, text := r.do(http.MethodGet, "/api/v1/query?query=copied", "")
		require.Contains(t, text, `{"__name__":"copied"}`)

		overwritten := func() bool {
			_, text := r.do(http.MethodGet, "/metrics", "")
			return !strings.Contains(text, `{warning="delta_overwritten"} 0`)
		}
		for range 3 {
			r.do(http.MethodPost, "/otlp/v1/metrics", counted("shared", 1, end, 1), "Content-Type", "application/json")
		}
		require.False(t, overwritten(), "these are retries")
		for v := range 4 {
			r.do(http.MethodPost, "/otlp/v1/metrics", counted("shared", 1, end, v), "Content-Type", "application/json")
		}
		require.True(t, overwritten())
	}
}

// Receivers would compute wrong rates from deltas.
func TestDeltasAreNotPassedOn(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := newSink(t)
	r := start(t, testConfig(t, s.config("")))
	r.awaitDestination("central", "sending")
	omitted := func(from string) bool {
		_, text := r.do(http.MethodGet, "/metrics", "")
		return regexp.MustCompile(`omitted_deltas_total{from="` + from + `"} [1-9]`).MatchString(text)
	}
	eventually(t, func() bool {
		r.do(http.MethodPost, "/otlp/v1/metrics", counted("steps", 1, time.Now(), 1), "Content-Type", "application/json")
		r.do(http.MethodPost, "/otlp/v1/metrics", counted("laps", 2, time.Now(), 1), "Content-Type", "application/json")
		return s.has("laps_total") && omitted("remote_write")
	})
	require.False(t, s.has("steps_total,__temporality__=delta"))

	_, text := r.do(http.MethodGet, "/federate?match[]=steps_total&match[]=laps_total", "")
	require.Equal(t, []bool{true, false, true}, []bool{strings.Contains(text, "laps"), strings.Contains(text, "steps"), omitted("federation")})
	for _, typ := range []prompb.ReadRequest_ResponseType{prompb.ReadRequest_SAMPLES, prompb.ReadRequest_STREAMED_XOR_CHUNKS} {
		body, err := (&prompb.ReadRequest{AcceptedResponseTypes: []prompb.ReadRequest_ResponseType{typ}, Queries: []*prompb.Query{{
			EndTimestampMs: time.Now().UnixMilli(), Matchers: []*prompb.LabelMatcher{{Type: prompb.LabelMatcher_RE, Name: "__name__", Value: "(steps|laps)_total"}},
		}}}).Marshal()
		require.NoError(t, err)
		_, text := r.do(http.MethodPost, "/api/v1/read", string(snappy.Encode(nil, body)), "Content-Encoding", "snappy", "Content-Type", "application/x-protobuf")
		require.Equal(t, []bool{true, false, true}, []bool{strings.Contains(text, "laps"), strings.Contains(text, "delta"), omitted("remote_read")})
	}
	require.Contains(t, r.problem("deltas-omitted").Text, "wrong rates")
}
