package pods

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"
	common "go.opentelemetry.io/proto/otlp/common/v1"
	otlp "go.opentelemetry.io/proto/otlp/metrics/v1"
	resource "go.opentelemetry.io/proto/otlp/resource/v1"
	"google.golang.org/protobuf/proto"
)

// The native and exponential histograms have buckets from 1/32 upwards.
const schema, firstBucket, nativeBuckets = 3, -40, 30

// Batch is the content of one request or scrape. Its methods encode it, without compression.
type Batch struct {
	fleet        *Fleet
	pods         []*Pod
	round, until int // Only RemoteWrite encodes more than one round.
}

// Batches divides the pods that run in a round into batches of a size.
func (f *Fleet) Batches(round, size int) (batches []Batch) {
	running := slices.DeleteFunc(slices.Clone(f.Pods), func(p *Pod) bool { return round < p.From || round >= p.Until })
	for part := range slices.Chunk(running, size) {
		batches = append(batches, Batch{f, part, round, round + 1})
	}
	return batches
}

// History divides all pods into batches that have all their rounds, and about 100,000 samples.
func (f *Fleet) History() (batches []Batch) {
	for part := range slices.Chunk(f.Pods, max(1, 4000/f.Rounds)) {
		batches = append(batches, Batch{f, part, 0, f.Rounds})
	}
	return batches
}

// RemoteWrite encodes a request of remote write 1.0. The series of a pod that ends within the batch get stale markers.
func (b Batch) RemoteWrite() ([]byte, error) {
	var request prompb.WriteRequest
	for _, p := range b.pods {
		for _, s := range p.Series {
			ts := prompb.TimeSeries{Labels: prompb.FromLabels(s.Labels, nil)}
			for round := max(b.round, p.From); round < min(b.until, p.Until); round++ {
				if s.kind == nativeHistogram {
					ts.Histograms = append(ts.Histograms, prompb.FromIntHistogram(b.fleet.At(round), s.histogram(round)))
				} else {
					ts.Samples = append(ts.Samples, prompb.Sample{Timestamp: b.fleet.At(round), Value: s.Value(round)})
				}
			}
			if p.Until < b.until {
				ts.Samples = append(ts.Samples, prompb.Sample{Timestamp: b.fleet.At(p.Until), Value: math.Float64frombits(value.StaleNaN)})
			}
			request.Timeseries = append(request.Timeseries, ts)
		}
	}
	return request.Marshal()
}

func (s Series) histogram(round int) *histogram.Histogram {
	counts, total, sum := observations(s.seed, round, nativeBuckets)
	spans := []histogram.Span{{Offset: firstBucket, Length: uint32(len(counts))}}
	h := &histogram.Histogram{Schema: schema, ZeroThreshold: 1e-128, Count: total, Sum: sum, PositiveSpans: spans}

	previous := int64(0)
	for _, count := range counts {
		h.PositiveBuckets = append(h.PositiveBuckets, int64(count)-previous)
		previous = int64(count)
	}
	return h
}

// RemoteWrite2 encodes a request of remote write 2.0. Each series has its metadata, as when Prometheus sends it.
func (b Batch) RemoteWrite2() ([]byte, error) {
	var request writev2.Request
	symbols := writev2.NewSymbolTable()
	for _, p := range b.pods {
		for _, s := range p.Series {
			request.Timeseries = append(request.Timeseries, writev2.TimeSeries{
				LabelsRefs: symbols.SymbolizeLabels(s.Labels, nil),
				Samples:    []writev2.Sample{{Timestamp: b.fleet.At(b.round), Value: s.Value(b.round)}},
				Metadata:   writev2.Metadata{Type: writev2.Metadata_METRIC_TYPE_GAUGE, HelpRef: symbols.Symbolize("The help of " + s.name())},
			})
		}
	}
	request.Symbols = symbols.Symbols()
	return request.Marshal()
}

func (s Series) name() string { return s.Labels.Get("__name__") }

// Text encodes lines of the text format with timestamps, for an import.
func (b Batch) Text() (text []byte, _ error) {
	for _, p := range b.pods {
		for _, s := range p.Series {
			pairs := labels.NewBuilder(s.Labels).Del("__name__").Labels().StringNoSpace()
			text = fmt.Appendf(text, "%s%s %g %d\n", s.name(), pairs, s.Value(b.round), b.fleet.At(b.round))
		}
	}
	return text, nil
}

// Exposition encodes the response of an exporter. Prometheus' parser groups the lines of Text into families and histograms.
func (b Batch) Exposition(format expfmt.Format) ([]byte, error) {
	const types = "# TYPE container_cpu_usage_seconds_total counter\n# TYPE http_requests_total counter\n# TYPE " + histogramName + " histogram\n"
	lines, _ := b.Text()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(types + string(lines)))
	if err != nil {
		return nil, err
	}

	var body bytes.Buffer
	encoder := expfmt.NewEncoder(&body, format)
	for _, name := range slices.Sorted(maps.Keys(families)) {
		families[name].Help = new("The help of " + name)
		for _, m := range families[name].Metric {
			m.TimestampMs = nil
		}
		if err := encoder.Encode(families[name]); err != nil {
			return nil, err
		}
	}
	err = encoder.(expfmt.Closer).Close()
	return body.Bytes(), err
}

// OTLPKind is the kind of metric that pods send by OTLP, in place of their series.
type OTLPKind int

// The sums are named rpc.requests, and the histograms rpc.latency.
const (
	OTLPSums OTLPKind = iota
	OTLPHistograms
	OTLPExponential
)

// PointsPerPod returns the number of points that a pod sends in each round.
func (k OTLPKind) PointsPerPod() int {
	if k == OTLPSums {
		return 6 * len(routes)
	}
	return len(routes)
}

// Encode encodes a request of a Collector, with the attributes that the SDK for Java sets.
func (k OTLPKind) Encode(b Batch) ([]byte, error) {
	var request otlp.MetricsData // It has the same fields as ExportMetricsServiceRequest, whose package would link gRPC.
	for _, p := range b.pods {
		process := attributes(append([]string{
			"service.name", p.workload, "service.instance.id", p.uid, "service.version", "1.4.2", "k8s.namespace.name", p.Namespace,
			"k8s.pod.name", p.Name, "k8s.pod.uid", p.uid, "k8s.node.name", p.node, "k8s.deployment.name", p.workload,
			"host.arch", "amd64", "host.name", p.Name, "os.type", "linux", "os.description", "Linux 6.12.38-cloud-amd64",
			"container.id", word(p.seed, 64), "process.runtime.name", "OpenJDK Runtime Environment", "process.runtime.version", "21.0.8+9-LTS",
			"telemetry.sdk.name", "opentelemetry", "telemetry.sdk.language", "java", "telemetry.sdk.version", "1.53.0",
		}, p.extra...)...)
		scope := &common.InstrumentationScope{Name: "io.opentelemetry.netty-4.1", Version: "2.19.0"}
		request.ResourceMetrics = append(request.ResourceMetrics, &otlp.ResourceMetrics{
			Resource:     &resource.Resource{Attributes: process},
			ScopeMetrics: []*otlp.ScopeMetrics{{Scope: scope, Metrics: []*otlp.Metric{k.metric(b, p)}}},
		})
	}
	return proto.Marshal(&request)
}

func (k OTLPKind) metric(b Batch, p *Pod) *otlp.Metric {
	const cumulative = otlp.AggregationTemporality_AGGREGATION_TEMPORALITY_CUMULATIVE
	sums := &otlp.Sum{AggregationTemporality: cumulative, IsMonotonic: true}
	histograms := &otlp.Histogram{AggregationTemporality: cumulative}
	exponential := &otlp.ExponentialHistogram{AggregationTemporality: cumulative}

	limits, buckets := []float64{0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10}, nativeBuckets
	if k == OTLPHistograms {
		buckets = len(limits) + 1
	}

	// Each point is built in all three kinds, of which the metric then takes one.
	start, now := uint64(b.fleet.At(-1))*1e6, uint64(b.fleet.At(b.round))*1e6
	for i := range k.PointsPerPod() {
		counts, total, sum := observations(p.seed+uint64(i), b.round, buckets)
		own := append(attributes(
			"http.route", routes[i%3], "http.request.method", []string{"GET", "POST"}[i/3%2], "url.scheme", "https",
			"network.protocol.name", "http", "network.protocol.version", "1.1", "server.address", p.workload+"."+p.Namespace+".svc",
		), intAttribute("http.response.status_code", []int64{200, 404, 503}[i/6]), intAttribute("server.port", 8443))

		sums.DataPoints = append(sums.DataPoints, &otlp.NumberDataPoint{
			Attributes: own, StartTimeUnixNano: start, TimeUnixNano: now, Value: &otlp.NumberDataPoint_AsInt{AsInt: int64(total)},
		})
		histograms.DataPoints = append(histograms.DataPoints, &otlp.HistogramDataPoint{
			Attributes: own, StartTimeUnixNano: start, TimeUnixNano: now, Count: total, Sum: &sum, BucketCounts: counts, ExplicitBounds: limits,
		})
		exponential.DataPoints = append(exponential.DataPoints, &otlp.ExponentialHistogramDataPoint{
			Attributes: own, StartTimeUnixNano: start, TimeUnixNano: now, Count: total, Sum: &sum,
			Scale: schema, Positive: &otlp.ExponentialHistogramDataPoint_Buckets{Offset: firstBucket, BucketCounts: counts},
		})
	}

	const help = "The requests of an HTTP server."
	return map[OTLPKind]*otlp.Metric{
		OTLPSums:        {Name: "rpc.requests", Description: help, Data: &otlp.Metric_Sum{Sum: sums}},
		OTLPHistograms:  {Name: "rpc.latency", Description: help, Data: &otlp.Metric_Histogram{Histogram: histograms}},
		OTLPExponential: {Name: "rpc.latency", Description: help, Data: &otlp.Metric_ExponentialHistogram{ExponentialHistogram: exponential}},
	}[k]
}

func attributes(pairs ...string) (all []*common.KeyValue) {
	for pair := range slices.Chunk(pairs, 2) {
		all = append(all, &common.KeyValue{Key: pair[0], Value: &common.AnyValue{Value: &common.AnyValue_StringValue{StringValue: pair[1]}}})
	}
	return all
}

func intAttribute(name string, n int64) *common.KeyValue {
	return &common.KeyValue{Key: name, Value: &common.AnyValue{Value: &common.AnyValue_IntValue{IntValue: n}}}
}
