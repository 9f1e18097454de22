//go:build !race

package exposition

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/barograph-db/barograph/ingest"
)

// protoSource is a source of protobuf messages.
type protoSource struct {
	*source
	all []*dto.MetricFamily
}

func (s *protoSource) labels() (ls []*dto.LabelPair) {
	for _, n := range []string{"job", "path", "drop"} {
		if s.chance(2) {
			ls = append(ls, &dto.LabelPair{Name: &n, Value: new(s.pick("1", "2", "", "ü", "a b"))})
		}
	}
	return ls
}

func (s *protoSource) exemplar() *dto.Exemplar {
	if !s.chance(4) {
		return nil
	}
	e := &dto.Exemplar{Value: new(float64(s.rng.IntN(3))), Label: []*dto.LabelPair{{Name: new("trace_id"), Value: new(s.pick("a", "b"))}}}
	if s.chance(2) {
		e.Timestamp = s.stamp()
	}
	return e
}

func (s *protoSource) stamp() *timestamppb.Timestamp {
	return &timestamppb.Timestamp{Seconds: 1_700_000_000 + int64(s.rng.IntN(3)), Nanos: int32(s.rng.IntN(1e9))}
}

func (s *protoSource) float() *float64 {
	return new([]float64{0, 1, math.NaN(), math.Inf(1), s.rng.NormFloat64(), float64(s.rng.IntN(1e6))}[s.rng.IntN(6)])
}

func (s *protoSource) metric(kind dto.MetricType) *dto.Metric {
	m := &dto.Metric{Label: s.labels()}
	if s.chance(20) {
		m.TimestampMs = new(1_700_000_000_000 + int64(s.rng.IntN(3)))
	}
	switch kind {
	case dto.MetricType_COUNTER:
		m.Counter = &dto.Counter{Value: s.float(), Exemplar: s.exemplar()}
		if s.chance(2) {
			m.Counter.CreatedTimestamp = s.stamp()
		}
	case dto.MetricType_GAUGE:
		m.Gauge = &dto.Gauge{Value: s.float()}
	case dto.MetricType_UNTYPED:
		m.Untyped = &dto.Untyped{Value: s.float()}
	case dto.MetricType_SUMMARY:
		m.Summary = &dto.Summary{SampleCount: new(s.rng.Uint64N(1e6)), SampleSum: s.float()}
		for i := range s.rng.IntN(4) {
			m.Summary.Quantile = append(m.Summary.Quantile, &dto.Quantile{Quantile: new(float64(i) / 4), Value: s.float()})
		}
	default:
		m.Histogram = s.histogram()
	}
	return m
}

func (s *protoSource) histogram() *dto.Histogram {
	h := &dto.Histogram{SampleCount: new(s.rng.Uint64N(1e6)), SampleSum: s.float()}
	if s.chance(3) {
		h.CreatedTimestamp = s.stamp()
	}
	n := s.rng.IntN(5)
	for i := range n {
		bound := float64(i)
		if i == n-1 && s.chance(2) {
			bound = math.Inf(1)
		}
		h.Bucket = append(h.Bucket, &dto.Bucket{CumulativeCount: new(s.rng.Uint64N(1e6)), UpperBound: &bound, Exemplar: s.exemplar()})
	}
	if s.chance(2) {
		return h
	}
	// The native part.
	h.Schema, h.ZeroThreshold, h.ZeroCount = new(int32(s.rng.IntN(14))-4), new(1e-128), new(s.rng.Uint64N(3))
	if s.chance(5) {
		h.SampleCountFloat, h.ZeroCountFloat = new(5.5), new(0.5)
		h.PositiveSpan = []*dto.BucketSpan{{Offset: proto.Int32(-2), Length: proto.Uint32(2)}}
		h.PositiveCount = []float64{1.5, 0}
		return h
	}
	spans := func() (out []*dto.BucketSpan, deltas []int64) {
		for range s.rng.IntN(3) {
			n := s.rng.IntN(4)
			out = append(out, &dto.BucketSpan{Offset: new(int32(s.rng.IntN(5))), Length: new(uint32(n))})
			for range n {
				deltas = append(deltas, int64(s.rng.IntN(5)-2))
			}
		}
		if s.faults && s.chance(20) {
			deltas = append(deltas, 1)
		}
		return out, deltas
	}
	h.PositiveSpan, h.PositiveDelta = spans()
	h.NegativeSpan, h.NegativeDelta = spans()
	for range s.rng.IntN(3) {
		if e := s.exemplar(); e != nil {
			h.Exemplars = append(h.Exemplars, e)
		}
	}
	return h
}

func (s *protoSource) protoFamily() *dto.MetricFamily {
	kind := dto.MetricType(s.rng.IntN(6))
	f := &dto.MetricFamily{Name: new(fmt.Sprintf("m%d", s.rng.IntN(20))), Type: &kind}
	if !s.chance(4) {
		f.Help = new(s.pick("", "Some text.", "ü"))
	}
	if s.chance(4) {
		f.Unit = new("seconds")
	}
	for range s.rng.IntN(5) {
		f.Metric = append(f.Metric, s.metric(kind))
	}
	return f
}

// changeProto gives all metrics new values, and sometimes changes the families, too.
func (s *protoSource) changeProto() {
	for _, f := range s.all {
		for i, m := range f.Metric {
			next := s.metric(f.GetType())
			next.Label, next.TimestampMs = m.Label, m.TimestampMs
			if h := m.Histogram; h != nil { // As for labels.
				h.SampleSum, h.SampleCount = next.Histogram.SampleSum, next.Histogram.SampleCount
				next = m
			}
			f.Metric[i] = next
		}
	}
	if !s.chance(4) {
		return
	}
	at := s.rng.IntN(len(s.all))
	switch f := s.all[at]; s.rng.IntN(5) {
	case 0:
		s.all[at] = s.protoFamily()
	case 1:
		f.Metric = append(f.Metric, s.metric(f.GetType()))
	case 2:
		s.rng.Shuffle(len(s.all), func(i, j int) { s.all[i], s.all[j] = s.all[j], s.all[i] })
	case 3:
		f.Metric = f.Metric[min(1, len(f.Metric)):]
	case 4:
		f.Help = new(s.pick("x", "y"))
	}
}

func (s *protoSource) body(t *testing.T) []byte {
	var b bytes.Buffer
	for _, f := range s.all {
		native := 0
		for _, m := range f.Metric {
			if h := m.Histogram; h != nil && h.Schema != nil {
				if native++; native > 1 { // Prometheus' parser skips exemplars of the later ones of a family.
					h.Exemplars = nil
					for _, b := range h.Bucket {
						b.Exemplar = nil
					}
				}
			}
		}
		_, err := protodelim.MarshalTo(&b, f)
		require.NoError(t, err)
	}
	body := b.Bytes()
	if s.faults && s.chance(20) && len(body) > 0 {
		switch s.rng.IntN(3) {
		case 0:
			body[s.rng.IntN(len(body))] ^= 1 << s.rng.IntN(8)
		case 1:
			body = body[:s.rng.IntN(len(body))]
		case 2:
			at := s.rng.IntN(len(body))
			body = slices.Insert(body, at, byte(s.rng.Uint32()))
		}
	}
	return body
}

func TestReadsMessagesAsTheParserDoes(t *testing.T) {
	var ways [3]int
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 9))
		s := &protoSource{source: &source{rng: rng, faults: seed%2 == 0}}
		rules := Rules{IgnoreTimestamps: s.chance(5), TrackTimestamps: s.chance(5)}
		rules.Parser.IgnoreNativeHistograms = s.chance(3)
		rules.Parser.KeepClassicOnClassicAndNativeHistograms = s.chance(2)
		rules.Parser.OpenMetricsSkipSTSeries = s.chance(2)
		if s.chance(4) {
			rules.BucketLimit = 3
		}
		h := ingest.NewHasher()
		fastRules := rules
		fastRules.ShareLabels = seed%2 == 1
		fast, plain := NewReader(h, &fastRules), NewReader(h, &rules)
		plain.plain = true
		for range 6 {
			s.all = append(s.all, s.protoFamily())
		}
		for i := range 40 {
			s.changeProto()
			body := s.body(t)
			reads := fast.read
			got, err := fast.Read(body, proto1)
			want, wantErr := plain.Read(body, proto1)
			require.Equal(t, want.print(wantErr), got.print(err), "seed %d, text %d", seed, i)
			require.Equal(t, plain.Metadata(), fast.Metadata(), "seed %d, text %d", seed, i)
			if len(body) > 0 {
				ways[fast.read-reads]++
			}
		}
	}
	for _, n := range ways {
		require.Greater(t, n, 60, "%v", ways)
	}
}
