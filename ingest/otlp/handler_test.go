//go:build !race

package otlp

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/otlptranslator"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/ingest/limit"
)

func gaugeOf(name string) string {
	return fmt.Sprintf(`{"name": %q, "gauge": {"dataPoints": [{%s, "asInt": 1}]}}`, name, now())
}

func sumWithoutTemporality(name string, points int) string {
	list := strings.TrimSuffix(strings.Repeat(fmt.Sprintf(`{%s, "asInt": 1},`, now()), points), ",")
	return fmt.Sprintf(`{"name": %q, "sum": {"dataPoints": [%s]}}`, name, list)
}

// toProtobuf encodes a JSON request as protobuf.
func toProtobuf(t testing.TB, body string) string {
	t.Helper()
	b, err := fromJSON([]byte(body), 1<<30, func(int64) error { return nil })
	require.NoError(t, err)
	return string(b)
}

func TestAnswers(t *testing.T) {
	n := newNode(t, limit.Options{})
	w := n.export(gaugeOf("up"))
	require.Equal(t, 200, w.Code)
	require.Equal(t, "application/json", w.Header().Get("Content-Type"))
	require.Equal(t, "{}", w.Body.String())

	w = n.post(toProtobuf(t, requestOf(gaugeOf("up"))), "Content-Type", "application/x-protobuf")
	require.Equal(t, 200, w.Code)
	require.Equal(t, "application/x-protobuf", w.Header().Get("Content-Type"))
	require.Empty(t, w.Body.Bytes(), "an ExportMetricsServiceResponse without partial success")

	// A part is rejected permanently: the rest is stored, and the sender must not retry.
	body := requestOf(gaugeOf("kept"), sumWithoutTemporality("http.requests", 3))
	w = n.post(body)
	require.Equal(t, 200, w.Code)
	require.Contains(t, n.text(), `{__name__="kept", job="shop"} 1`)
	require.Regexp(t, `^{"partialSuccess":{"rejectedDataPoints":"3","errorMessage":"err-barograph-bad-metric: .*refused 3 samples; `+
		`first: metric \\"http.requests\\" of job \\"shop\\" has no aggregation temporality"}}$`, w.Body.String())
	w = n.post(toProtobuf(t, body), "Content-Type", "application/x-protobuf")
	num, _, k := protowire.ConsumeTag(w.Body.Bytes())
	require.Equal(t, protowire.Number(1), num)
	partial, _ := protowire.ConsumeBytes(w.Body.Bytes()[k:])
	require.Equal(t, []byte{1 << 3, 3, 2<<3 | 2}, partial[:3])
	require.Contains(t, string(partial), "err-barograph-bad-metric")

	// Everything is rejected permanently.
	body = requestOf(sumWithoutTemporality("http.requests", 3))
	w = n.post(body)
	require.Equal(t, 400, w.Code)
	require.Contains(t, w.Body.String(), `{"code":3,"message":"err-barograph-bad-metric: `)
	w = n.post(toProtobuf(t, body), "Content-Type", "application/x-protobuf")
	require.Equal(t, 400, w.Code)
	require.Equal(t, []byte{1 << 3, 3, 2<<3 | 2}, w.Body.Bytes()[:3], "a google.rpc.Status")

	// The sender should retry.
	n.err = errors.New("disk is full")
	w = n.export(gaugeOf("up"))
	require.Equal(t, 503, w.Code)
	require.NotEmpty(t, w.Header().Get("Retry-After"))
	require.Contains(t, w.Body.String(), `{"code":14,"message":"err-barograph-store-unavailable: `)
	n.err = nil
	require.NoError(t, n.limits.Set(limit.Options{NewSeriesPerSecond: 1, NewSeriesBurst: 1}))
	w = n.export(gaugeOf("kept"), gaugeOf("a"), gaugeOf("b"), gaugeOf("c"))
	require.Equal(t, 429, w.Code)
	require.NotEmpty(t, w.Header().Get("Retry-After"))
	require.Contains(t, w.Body.String(), `{"code":8,`)

	r := httptest.NewRequest(http.MethodGet, "/", nil)
	w = httptest.NewRecorder()
	n.handler.ServeHTTP(w, r)
	require.Equal(t, 405, w.Code)
	problems, err := testutil.GatherAndLint(n.reg)
	require.NoError(t, err)
	require.Empty(t, problems)
}

func TestFormats(t *testing.T) {
	n := newNode(t, limit.Options{DecodedBytes: 100_000})
	body := requestOf(gaugeOf("up"))
	zstds, err := zstd.NewWriter(nil)
	require.NoError(t, err)
	var framed strings.Builder
	frames := s2.NewWriter(&framed, s2.WriterSnappyCompat())
	require.NoError(t, frames.EncodeBuffer([]byte(body)))
	require.NoError(t, frames.Close())

	for _, c := range []struct {
		contentType, encoding, body string
		status                      int
		want                        string
	}{
		{"application/json", "", body, 200, "{}"},
		{"application/json; charset=utf-8", "gzip", string(zipped(t, []byte(body))), 200, "{}"},
		{"Application/JSON", "zstd", string(zstds.EncodeAll([]byte(body), nil)), 200, "{}"},
		{"application/json", "snappy", string(s2.EncodeSnappy(nil, []byte(body))), 200, "{}"},
		{"application/json", "x-snappy-framed", framed.String(), 200, "{}"},
		{"application/json", "lz4", body, 415, `\"lz4\" is none of [identity gzip zstd snappy]`},
		{"application/json", "gzip", body, 400, "err-barograph-bad-compression"},
		{"application/x-protobuf", "", toProtobuf(t, body), 200, ""},
		{"application/x-protobuf", "", body, 400, "err-barograph-bad-message"},
		{"application/x-protobuf", "", "", 200, ""},
		{"application/json", "", "", 400, "err-barograph-bad-message"},
		{"application/json", "", "[]", 400, "err-barograph-bad-message"},
		{"application/json", "", body + "x", 400, "err-barograph-bad-message"},
		{"application/json", "", `{"resourceMetrics": [` + strings.Repeat(`{"resource": {}},`, 20_000) + "{}]}", 413, "err-barograph-decoded-too-large"},
		{"text/plain", "", body, 415, "err-barograph-bad-content-type"},
		{"", "", body, 415, "err-barograph-bad-content-type"},
	} {
		w := n.post(c.body, "Content-Type", c.contentType, "Content-Encoding", c.encoding)
		require.Equal(t, c.status, w.Code, "%+v: %s", c, w.Body)
		require.Contains(t, w.Body.String(), c.want)
	}
	h := n.limits.Hold()
	require.NoError(t, h.Grow(n.limits.Options().InFlightBytes), "all memory is released")
	h.Release()
}

// A histogram is one data point, however many series it has.
func TestRejectedDataPointsAreCounted(t *testing.T) {
	n := newNode(t, limit.Options{})
	old := `"timeUnixNano": "1000000000"`
	histogram := func(at string) string {
		return `{"count": 3, "sum": 5, "bucketCounts": [1, 1, 1], "explicitBounds": [1, 2], ` + at + `}`
	}
	w := n.export(
		`{"name": "h", "histogram": {"aggregationTemporality": 2, "dataPoints": [`+histogram(old)+","+histogram(now())+","+histogram(old)+`]}}`,
		`{"name": "e", "exponentialHistogram": {"aggregationTemporality": 2, "dataPoints": [{"scale": -5, `+now()+`}, {"count": 7, "sum": 1, `+now()+`}]}}`,
		`{"name": "...", "gauge": {"dataPoints": [{`+now()+`, "asInt": 1}]}}`,
		`{"name": "u", "sum": {"dataPoints": [{`+now()+`}]}}`,
		`{"name": "l", "gauge": {"dataPoints": [{`+now()+`, "asInt": 1, "attributes": [{"key": "---"}]}]}}`,
	)
	require.Equal(t, 200, w.Code)
	require.Contains(t, w.Body.String(), `"rejectedDataPoints":"7"`)
	for _, part := range []string{
		"err-barograph-too-old: ", "refused 10 samples", "err-barograph-bad-histogram: ", `scale -5, the minimum is -4, of metric \"e\" of job \"shop\"`,
		"err-barograph-bad-metric: ", "refused 3 samples", `metric \"u\" of job \"shop\" has no aggregation temporality`,
	} {
		require.Contains(t, w.Body.String(), part)
	}
	require.Len(t, n.samples, 5, n.text())
}

func TestSeriesOfKnownMetricsAreNotTranslatedAgain(t *testing.T) {
	n := newNode(t, limit.Options{})
	send := func() { require.Equal(t, "{}", n.export(gaugeOf("a.b"), gaugeOf("c")).Body.String()) }
	send()
	require.Equal(t, 2, n.asked)
	send()
	require.Equal(t, 2, n.asked)
	s := DefaultSettings()
	n.handler.Set(s)
	send()
	require.Equal(t, 2, n.asked, "unchanged settings cause no new lookup")
	s.TranslationStrategy = otlptranslator.NoTranslation
	n.handler.Set(s)
	send()
	require.Equal(t, 4, n.asked)
	require.Equal(t, []string{`{__name__="a.b", job="shop"} 1`, `{__name__="a_b", job="shop"} 1, 1, 1`, `{__name__="c", job="shop"} 1, 1, 1, 1`}, n.text())
	require.Len(t, n.metadata, 4, "once for each metric, unless its name changes")
}

func TestMetadataComesAgainIfItWasNotStored(t *testing.T) {
	n := newNode(t, limit.Options{})
	n.err = errors.New("disk is full")
	require.Equal(t, 503, n.export(gaugeOf("a")).Code)
	n.err = nil
	require.Equal(t, 200, n.export(gaugeOf("a")).Code)
	require.Len(t, n.metadata, 1)
}

// Senders repeat the same metrics every few seconds.
func TestWarningsAreToldOnce(t *testing.T) {
	n := newNode(t, limit.Options{})
	empty := `{"name": "none", "gauge": {"dataPoints": []}}`
	require.JSONEq(t, `{"partialSuccess": {"errorMessage": "warning: metric \"none\" of job \"shop\" has no data points"}}`, n.export(empty).Body.String())
	require.Equal(t, "{}", n.export(empty).Body.String())
	require.Equal(t, 2.0, testutil.ToFloat64(n.handler.metrics.warnings.WithLabelValues(string(emptyMetric))))
}

func TestExemplarsBelongToTheirBuckets(t *testing.T) {
	n := newNode(t, limit.Options{})
	require.Equal(t, "{}", n.export(`{"name": "h", "histogram": {"aggregationTemporality": 2, "dataPoints": [{"count": 3, "bucketCounts": [1, 1, 1], "explicitBounds": [1, 2], `+now()+`, "exemplars": [
		{"asDouble": 9, `+now()+`, "traceId": "0102030405060708090a0b0c0d0e0f10", "filteredAttributes": [{"key": "trace_id", "value": {"stringValue": "x"}}, {"key": "user", "value": {"intValue": "7"}}]},
		{"asDouble": 1, `+now()+`}, {"asInt": 2, `+now()+`, "filteredAttributes": [{"key": "long", "value": {"stringValue": "`+strings.Repeat("x", 200)+`"}}]}]}]}}`).Body.String())
	require.Equal(t, []string{
		`{__name__="h_bucket", job="shop", le="+Inf"} 3, exemplar 9 {trace_id="0102030405060708090a0b0c0d0e0f10", user="7"}`,
		`{__name__="h_bucket", job="shop", le="1"} 1, exemplar 1 {}`,
		`{__name__="h_bucket", job="shop", le="2"} 2, exemplar 2 {}`,
		`{__name__="h_count", job="shop"} 3`,
	}, n.text())
}

// A data point without a timestamp is rejected, and does not affect the start of target_info.
func TestTargetInfoIsBounded(t *testing.T) {
	n, last := newNode(t, limit.Options{}), time.Now()
	info := func(first time.Time) int {
		n.samples = map[string][]string{}
		w := n.post(fmt.Sprintf(`{"resourceMetrics": [{"resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "shop"}}, {"key": "host.name", "value": {"stringValue": "a"}}]},
			"scopeMetrics": [{"metrics": [{"name": "a", "gauge": {"dataPoints": [
				{"timeUnixNano": "%d", "asInt": 1}, {"timeUnixNano": "%d", "asInt": 1}, {"timeUnixNano": "0", "asInt": 1}]}}]}]}]}`, last.UnixNano(), first.UnixNano()))
		require.Equal(t, 200, w.Code, w.Body)
		return len(n.samples[`{__name__="target_info", host_name="a", job="shop"}`])
	}
	require.Equal(t, 1, info(last))
	require.Equal(t, 5, info(last.Add(-10*time.Minute)))
	require.InDelta(t, maxInfo, info(last.Add(-20*24*time.Hour)), 2)
	require.InDelta(t, maxInfo, info(time.Unix(0, 1)), 2)
}
