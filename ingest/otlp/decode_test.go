//go:build !race

package otlp

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/limit"
)

func newDecoder() *decoder {
	return &decoder{buckets: 1000, mostLabels: 128, lookback: 5 * time.Minute, take: func(int64) error { return nil }, most: 64 << 20}
}

// labels returns the labels of all runs, which translates each of them.
func (d *decoder) labels() (text []string) {
	for i := range d.batch.Runs {
		pairs, err := d.AppendPairs(nil, i)
		if err != nil {
			text = append(text, err.Error())
			continue
		}
		text = append(text, ingest.Describe(pairs))
	}
	return text
}

// everything returns a request with metrics of all kinds.
func everything(t testing.TB) string {
	attributes := `"attributes": [{"key": "method", "value": {"stringValue": "GET"}}, {"key": "sizes", "value": {"arrayValue": {"values": [{"intValue": 5}, {"kvlistValue": {"values": [{"key": "a"}]}}]}}}]`
	exemplars := `"exemplars": [{"asDouble": 1.5, ` + now() + `, "traceId": "0102030405060708090a0b0c0d0e0f10", "spanId": "0102030405060708"}]`
	return toProtobuf(t, requestOf(
		`{"name": "g", "unit": "By", "description": "Size.", "gauge": {"dataPoints": [{`+now()+`, "asInt": "-7", `+attributes+`}]}}`,
		`{"name": "s", "sum": {"aggregationTemporality": "AGGREGATION_TEMPORALITY_CUMULATIVE", "isMonotonic": true, "dataPoints": [{`+now()+`, "asDouble": 1e3, `+exemplars+`}]}}`,
		`{"name": "h", "histogram": {"aggregationTemporality": 2, "dataPoints": [{`+now()+`, "count": 3, "sum": 4, "bucketCounts": [1, 2], "explicitBounds": ["Infinity"], `+exemplars+`}]}}`,
		`{"name": "e", "exponentialHistogram": {"aggregationTemporality": 2, "dataPoints": [{`+now()+`, "count": 3, "scale": 10, "positive": {"offset": -3, "bucketCounts": [1, 0, 0, 0, "2"]}}]}}`,
		`{"name": "q", "summary": {"dataPoints": [{`+now()+`, "count": 3, "flags": 1, "quantileValues": [{"quantile": 0.5, "value": "NaN"}]}]}}`,
		`{"name": "d", "sum": {"aggregationTemporality": 1, "dataPoints": [{`+now()+`}]}}`,
	))
}

// These write protobuf by hand, in the form that senders use.
func nested(num protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, num, protowire.BytesType), slices.Concat(parts...))
}

func number(num protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(nil, num, protowire.VarintType), v)
}

func fixed(num protowire.Number, v uint64) []byte {
	return protowire.AppendFixed64(protowire.AppendTag(nil, num, protowire.Fixed64Type), v)
}

func attribute(num protowire.Number, key, value string) []byte {
	return nested(num, nested(1, []byte(key)), nested(2, nested(1, []byte(value))))
}

// Fields after the data points count, too, and attributes need not be adjacent.
func TestFieldsInAnyOrder(t *testing.T) {
	at := fixed(3, uint64(time.Now().UnixNano()))
	point := nested(1, attribute(7, "a", "1"), at, attribute(7, "b", "2"), fixed(6, 5), attribute(7, "c", "3"))
	together := nested(1, at, fixed(6, 5), attribute(7, "a", "1"), attribute(7, "b", "2"), attribute(7, "c", "3"))
	metric := nested(2, nested(7, point, together, number(2, 2), number(3, 1)), nested(3, []byte("s")), nested(1, []byte("x")))
	scope := nested(2, metric, nested(3, []byte("url")), nested(1, nested(1, []byte("lib"))))
	body := nested(1, scope, nested(1, attribute(1, "service.name", "shop")))

	d := newDecoder()
	s := DefaultSettings()
	s.PromoteScopeMetadata = true
	require.NoError(t, d.decode(newTranslation(s, false), body))
	want := `series {__name__="x_seconds_total", a="1", b="2", c="3", job="shop", otel_scope_name="lib", otel_scope_schema_url="url"}`
	require.Equal(t, []string{want, want}, d.labels())
	require.Equal(t, d.batch.Runs[0].Key, d.batch.Runs[1].Key)
	require.Equal(t, []float64{5, 5}, d.batch.Values)
}

func TestKeysTellSeriesApart(t *testing.T) {
	d := newDecoder()
	require.NoError(t, d.decode(newTranslation(DefaultSettings(), false), []byte(everything(t))))
	keys := map[ingest.Key]string{}
	for i, text := range d.labels() {
		require.Empty(t, keys[d.batch.Runs[i].Key], text)
		keys[d.batch.Runs[i].Key] = text
	}
	require.Len(t, keys, 9)
}

func TestLimits(t *testing.T) {
	n := newNode(t, limit.Options{HistogramBuckets: 10, DecodedBytes: 1 << 20})
	many := strings.TrimSuffix(strings.Repeat("1,", 11), ",")
	wide := `{"name": "e", "exponentialHistogram": {"aggregationTemporality": 2, "dataPoints": [{` + now() + `, "count": 11, "positive": {"bucketCounts": [` + many + `]}}]}}`
	require.Contains(t, n.export(wide).Body.String(), "err-barograph-histogram-too-large")
	require.Contains(t, n.export(strings.Replace(wide, `"positive": {`, `"positive": {"offset": 2147483647,`, 1)).Body.String(), "err-barograph-bad-histogram")

	// Zeros take little memory in the request, and none here.
	zeros := strings.Repeat("0,", 10_000)
	sparse := `{"name": "z", "exponentialHistogram": {"aggregationTemporality": 2, "dataPoints": [{` + now() + `, "count": 1, "positive": {"bucketCounts": [` + zeros + `1]}}]}}`
	require.Equal(t, "{}", n.export(sparse).Body.String())

	// Each data point has many series, and their memory counts.
	point := fmt.Sprintf(`{%s, "count": 1},`, now())
	body := requestOf(`{"name": "h", "histogram": {"aggregationTemporality": 2, "dataPoints": [` + strings.TrimSuffix(strings.Repeat(point, 10_000), ",") + `]}}`)
	w := n.post(toProtobuf(t, body), "Content-Type", "application/x-protobuf")
	require.Equal(t, 413, w.Code)
	require.Contains(t, w.Body.String(), "err-barograph-decoded-too-large")
}

// Attributes shared by all series of a request are not decoded again for each beyond the limit for labels.
func TestManyAttributes(t *testing.T) {
	n := newNode(t, limit.Options{})
	s := DefaultSettings()
	s.PromoteAllResourceAttributes = true
	n.handler.Set(s)
	var attributes []string
	for i := range 50_000 {
		attributes = append(attributes, fmt.Sprintf(`{"key": "k%d", "value": {"stringValue": "v"}}`, i))
	}
	many := `"attributes": [` + strings.Join(attributes, ",") + `]`
	points := strings.TrimSuffix(strings.Repeat("{"+now()+`, "asInt": 1},`, 20_000), ",")
	w := n.post(`{"resourceMetrics": [{"resource": {` + many + `}, "scopeMetrics": [{"metrics": [{"name": "a", "gauge": {"dataPoints": [` + points + `]}}]}]}]}`)
	require.Equal(t, 400, w.Code)
	require.Contains(t, w.Body.String(), "err-barograph-too-many-labels")

	w = n.export(`{"name": "h", "histogram": {"aggregationTemporality": 2, "dataPoints": [{` + now() + `, ` + many + `, "bucketCounts": [` +
		strings.Repeat("0,", 9_999) + `0], "explicitBounds": [` + strings.TrimSuffix(strings.Repeat("1,", 9_999), ",") + `]}]}}`)
	require.Equal(t, 400, w.Code)
	require.Contains(t, w.Body.String(), "err-barograph-too-many-labels")

	d := newDecoder()
	body := toProtobuf(t, requestOf(`{"name": "g", "gauge": {"dataPoints": [{`+now()+`, "asInt": 1, `+many+`}]}}`))
	require.NoError(t, d.decode(newTranslation(s, false), []byte(body)))
	_, err := d.AppendPairs(nil, 0)
	require.ErrorContains(t, err, "more than 128 attributes")
	require.Len(t, d.pairs, 129, "the other attributes are not read")
}

func TestDeepAttributes(t *testing.T) {
	n := newNode(t, limit.Options{})
	deep := func(depth int) string {
		value := strings.Repeat(`{"arrayValue": {"values": [`, depth) + `{}` + strings.Repeat(`]}}`, depth)
		return `{"name": "a", "gauge": {"dataPoints": [{` + now() + `, "asInt": 1, "attributes": [{"key": "deep", "value": ` + value + `}]}]}}`
	}
	require.Equal(t, "{}", n.export(deep(maxDepth-1)).Body.String())
	w := n.export(deep(maxDepth+1), gaugeOf("kept"))
	require.Equal(t, 200, w.Code)
	require.Contains(t, w.Body.String(), "nested too deep")
	require.Equal(t, 400, n.export(deep(10*maxDepth)).Code)
}

// After the first request there are no allocations for series or samples.
func TestAllocations(t *testing.T) {
	d := newDecoder()
	tr := newTranslation(DefaultSettings(), false)
	body := corpus(1000, 1000, cumulative)[0]
	decode := func() { require.NoError(t, d.decode(tr, body)) }
	decode()
	require.Less(t, testing.AllocsPerRun(20, decode), 100.0, "one allocation or two for each of 50 metrics")
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(everything(f)), false)
	f.Add([]byte(requestOf(gaugeOf("a"))), true)
	d := newDecoder()
	tr := newTranslation(DefaultSettings(), true)
	f.Fuzz(func(t *testing.T, body []byte, isJSON bool) {
		var err error
		if isJSON {
			body, err = fromJSON(body, 1<<20, d.take)
		}
		if err == nil {
			err = d.decode(tr, body)
		}
		if err != nil {
			require.ErrorAs(t, err, new(*ingest.Error))
			return
		}
		require.Len(t, d.sources, len(d.batch.Runs))
		d.labels()
		for _, h := range d.batch.Histograms {
			_ = h.H.Validate()
		}
	})
}

// corpus returns requests with count series in all, and one sample in each.
func corpus(count, perRequest int, when temporality) (bodies [][]byte) {
	now := uint64(time.Now().UnixNano())
	for from := 0; from < count; from += perRequest {
		var metrics []byte
		for m := from; m < from+perRequest; m += 20 {
			var points []byte
			for i := m; i < m+20; i++ {
				points = append(points, nested(1, fixed(2, now-1e12), fixed(3, now), fixed(4, math.Float64bits(float64(i)+0.5)),
					attribute(7, "http.request.method", "GET"), attribute(7, "http.route", fmt.Sprintf("/api/v1/items/%d", i)),
					attribute(7, "http.response.status_code", "200"), attribute(7, "network.protocol.version", "1.1"))...)
			}
			metrics = append(metrics, nested(2, nested(1, fmt.Appendf(nil, "http.server.requests%d", m/20%50)), nested(2, []byte("Requests.")),
				nested(3, []byte("{request}")), nested(7, points, number(2, uint64(when)), number(3, 1)))...)
		}
		bodies = append(bodies, nested(1, nested(1, attribute(1, "service.name", "shop")), nested(2, metrics)))
	}
	return bodies
}

const perRequest = 2000

// perSample reports the CPU time used by the process, which depends less on other load than wall time.
func perSample(b *testing.B, f func(i int)) {
	cpuTime := func() time.Duration {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	b.ReportAllocs()
	begin, i := cpuTime(), 0
	for b.Loop() {
		f(i)
		i++
	}
	b.ReportMetric(float64(cpuTime()-begin)/float64(i*perRequest), "cpu-ns/sample")
}

func BenchmarkDecode(b *testing.B) {
	bodies := corpus(100_000, perRequest, cumulative)
	d := newDecoder()
	tr := newTranslation(DefaultSettings(), false)
	perSample(b, func(i int) {
		if err := d.decode(tr, bodies[i%len(bodies)]); err != nil {
			b.Fatal(err)
		}
	})
}

// BenchmarkPipeline measures everything from the body to the frame, with a store that does nothing.
func BenchmarkPipeline(b *testing.B) {
	for _, c := range []struct {
		name, encoding string
		temporality    temporality
		series         int
	}{
		{"identity", "identity", cumulative, 100_000},
		{"gzip", "gzip", cumulative, 100_000},
		{"deltas", "identity", delta, 100_000},
		{"more deltas than the label cache holds", "identity", delta, 1_000_000},
	} {
		b.Run(c.name, func(b *testing.B) {
			n := newNode(b, limit.Options{})
			n.discard = true
			bodies := corpus(c.series, perRequest, c.temporality)
			send := func(body []byte) {
				if w := n.post(string(body), "Content-Type", "application/x-protobuf", "Content-Encoding", c.encoding); w.Code != 200 {
					b.Fatal(w.Body)
				}
			}
			for i := range bodies {
				if c.encoding == "gzip" {
					bodies[i] = zipped(b, bodies[i])
				}
				send(bodies[i]) // Creates the series.
			}
			perSample(b, func(i int) { send(bodies[i%len(bodies)]) })
		})
	}
}

func zipped(t testing.TB, body []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	_, err := z.Write(body)
	require.NoError(t, errors.Join(err, z.Close()))
	return out.Bytes()
}

// Errors of the write path are returned to the sender, and the decoder can be reused.
func TestErrorsOfTheWritePath(t *testing.T) {
	n := newNode(t, limit.Options{})
	next := n.handler.next
	n.handler.next = appender(func(context.Context, *ingest.Batch) (ingest.Result, error) {
		return ingest.Result{}, errors.New("no quorum")
	})
	require.Equal(t, 503, n.export(gaugeOf("a")).Code)
	n.handler.next = next
	require.Equal(t, 200, n.export(gaugeOf("a")).Code)
}

type appender func(context.Context, *ingest.Batch) (ingest.Result, error)

func (a appender) Append(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
	return a(ctx, b)
}
