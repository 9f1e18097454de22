package main

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/prompb"
	"google.golang.org/protobuf/encoding/protowire"
)

// A seriesKind is a kind of series with which "bench soak" fills a node.
type seriesKind struct {
	name string
	// computed values have all their digits. Otherwise six series in ten are constant, three are counters, and one is computed.
	computed   bool
	buckets    int  // of a native histogram; 0 for floats
	longLabels bool // Each series has a label of its own that is too short for the limit on long labels.
	exemplars  bool // Each series has one in each request.
}

var seriesKinds = []seriesKind{
	{name: "ordinary"},
	{name: "floats", computed: true},
	{name: "histograms-30", buckets: 30},
	{name: "histograms-160", buckets: 160},
	{name: "labels", longLabels: true},
	{name: "exemplars", exemplars: true},
}

// kindNamed returns the kind with a name.
func kindNamed(name string) (seriesKind, error) {
	var names []string
	for _, k := range seriesKinds {
		if k.name == name {
			return k, nil
		}
		names = append(names, k.name)
	}
	return seriesKind{}, fmt.Errorf("invalid kind of series %q: must be one of %s", name, strings.Join(names, ", "))
}

const (
	// podMetrics is the number of series of a pod, each with a metric of its own.
	podMetrics = 200
	// variants is the number of series whose values are computed. The others repeat them.
	variants = 10
)

// kindLoad generates remote write requests for any number of pods with series of one kind.
type kindLoad struct {
	seriesKind
	begin, interval int64 // ms
	round           int   // the next one
	rng             *rand.Rand

	counters [variants]float64
	counts   [variants][]int64 // of the buckets
	// samples has for each variant the encoded samples of the rounds that are being sent.
	samples [variants][]byte
}

// now returns the time of the next round.
func (g *kindLoad) now() int64 { return g.begin + int64(g.round)*g.interval }

// advance computes the samples of the next rounds.
func (g *kindLoad) advance(rounds int) {
	const samplesField, exemplarsField, histogramsField = 2, 3, 4
	for v := range variants {
		encoded := g.samples[v][:0]
		for i := range int64(rounds) {
			t := g.now() + i*g.interval
			if g.buckets > 0 {
				encoded = appendMessage(encoded, histogramsField, new(prompb.FromIntHistogram(t, g.histogram(v))))
			} else {
				encoded = appendMessage(encoded, samplesField, &prompb.Sample{Timestamp: t, Value: g.float(v)})
			}
		}
		if g.exemplars {
			trace := prompb.Label{Name: "trace_id", Value: fmt.Sprintf("%016x%016x", g.rng.Uint64(), g.rng.Uint64())}
			span := prompb.Label{Name: "span_id", Value: fmt.Sprintf("%016x", g.rng.Uint64())}
			encoded = appendMessage(encoded, exemplarsField, &prompb.Exemplar{Labels: []prompb.Label{span, trace}, Value: 1, Timestamp: g.now()})
		}
		g.samples[v] = encoded
	}
	g.round += rounds
}

func appendMessage(dst []byte, field protowire.Number, m interface{ Marshal() ([]byte, error) }) []byte {
	encoded, _ := m.Marshal() // These messages have no field that can fail.
	return protowire.AppendBytes(protowire.AppendTag(dst, field, protowire.BytesType), encoded)
}

// float returns the next value of a variant.
func (g *kindLoad) float(variant int) float64 {
	switch {
	case g.computed || variant == 9:
		return g.rng.Float64()
	case variant < 6:
		return 1
	}
	g.counters[variant] += float64(g.rng.IntN(10_000))
	return g.counters[variant]
}

// histogram returns the next histogram of a variant. Every bucket gets up to 20 observations.
func (g *kindLoad) histogram(variant int) *histogram.Histogram {
	if g.counts[variant] == nil {
		g.counts[variant] = make([]int64, g.buckets)
	}
	g.counters[variant] += 100 * g.rng.Float64()
	h := &histogram.Histogram{
		Schema: 3, ZeroThreshold: math.SmallestNonzeroFloat32, Sum: g.counters[variant],
		PositiveSpans: []histogram.Span{{Length: uint32(g.buckets)}},
	}
	previous := int64(0)
	for i, count := range g.counts[variant] {
		count += g.rng.Int64N(21)
		h.PositiveBuckets = append(h.PositiveBuckets, count-previous)
		h.Count += uint64(count)
		g.counts[variant][i], previous = count, count
	}
	return h
}

// request returns the compressed request with the current samples of a pod.
func (g *kindLoad) request(pod int) []byte {
	uid := fmt.Sprintf("%08x", uint32(pod)*2654435761)
	shared := appendWireLabels(nil, []label{
		{"container", fmt.Sprint("app-", pod%90)},
		{"id", "/kubepods/burstable/pod" + strings.Repeat(uid, 4) + "/" + strings.Repeat(uid, 8)},
		{"image", fmt.Sprintf("registry.example.org/team/app-%d:1.2.3", pod%90)},
		{"instance", fmt.Sprintf("10.0.%d.1:10250", pod%40)},
		{"job", "cadvisor"},
		{"namespace", fmt.Sprint("team-", pod%30)},
		{"pod", fmt.Sprintf("app-%d-%s", pod%90, uid)},
	})

	var labels []byte
	raw := make([]byte, 0, podMetrics*(2*len(shared)+len(g.samples[variants-1])))
	for i, name := range encodedPodMetrics() {
		labels = append(append(labels[:0], name...), shared...)
		if g.longLabels {
			labels = appendWireLabels(labels, []label{{"statement", strings.Repeat(fmt.Sprintf("%s%04d", uid, i), 50)}})
		}
		samples := g.samples[i%variants]
		raw = binary.AppendUvarint(protowire.AppendTag(raw, 1, protowire.BytesType), uint64(len(labels)+len(samples)))
		raw = append(append(raw, labels...), samples...)
	}
	return s2.EncodeSnappy(nil, raw)
}

func podMetric(i int) string { return fmt.Sprint("container_metric_", i) }

var encodedPodMetrics = sync.OnceValue(func() (names [podMetrics][]byte) {
	for i := range names {
		names[i] = appendWireLabels(nil, []label{{"__name__", podMetric(i)}})
	}
	return names
})
