package exposition

import (
	"encoding/binary"
	"math"
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/protobuf"
)

// Types of families in protobuf.
const (
	protoCounter = iota
	protoGauge
	protoSummary
	protoUntyped
	protoHistogram
	protoGaugeHistogram
)

var protoTypes = [...]model.MetricType{
	model.MetricTypeCounter, model.MetricTypeGauge, model.MetricTypeSummary, model.MetricTypeUnknown, model.MetricTypeHistogram, model.MetricTypeGaugeHistogram,
}

// protoValues are the fields of a Metric message with the values of each type.
var protoValues = [...]int{3, 2, 4, 5, 7, 7}

// protoFamily is a MetricFamily message without its metrics.
type protoFamily struct {
	name, help, unit []byte
	kind             uint64
	key              ingest.Key // hash of the name and the type
}

// valid reports whether the texts are valid.
func (f *protoFamily) valid() bool {
	return len(f.name) > 0 && utf8.Valid(f.name) && utf8.Valid(f.help)
}

// protoMetric is a Metric message.
type protoMetric struct {
	key       ingest.Key // hash of the family and of everything in the labels of the metric's samples
	labels    []byte     // the fields with labels
	time      int64
	start     int64
	native    bool // the metric has a native histogram, which comes before the floats
	floats    []protoFloat
	histogram protoNative
}

// protoFloat is one float sample of a metric.
type protoFloat struct {
	value    float64
	bound    float64 // of the bucket or quantile
	exemplar []byte
}

// protoNative is the native part of a Histogram message.
type protoNative struct {
	count, zero           uint64
	countFloat, zeroFloat float64
	sum, threshold        float64
	schema                int32
	spans                 [2][]histogram.Span // negative, positive
	deltas                [2][]int64
	counts                [2][]float64
	exemplars             [][]byte
}

// protoReader parses a sequence of messages. It returns false for messages that Prometheus' parser may read
// differently.
type protoReader struct {
	hasher *ingest.Hasher
	rules  *Rules
	family protoFamily
	metric protoMetric
	bounds []byte
	// maxMetricBytes is the size of the largest message that it reads; 0: no limit.
	maxMetricBytes int
}

// read calls head for each family with metrics, and each for each of its metrics. It stops when one returns false.
func (p *protoReader) read(b []byte, head, each func() bool) bool {
	for i := 0; i < len(b); {
		n, from, err := protobuf.Varint(b, i)
		if err != nil || from-i > binary.MaxVarintLen32 || n > uint64(len(b)-from) {
			return false
		}
		i = from + int(n)
		if !p.readFamily(b[from:i], head, each) {
			return false
		}
	}
	return true
}

func (p *protoReader) readFamily(b []byte, head, each func() bool) bool {
	f := &p.family
	*f = protoFamily{}
	first, metrics := 0, 0 // position of the first metric, and number of metrics
	for i := 0; i < len(b); {
		field, end, err := protobuf.Next(b, i)
		if err != nil {
			return false
		}
		switch {
		case field.Num == 3 && field.Wire == protobuf.VarintType:
			f.kind = field.V
		case field.Num > 5:
		case field.Num == 3 || field.Wire != protobuf.BytesType:
			return false
		case field.Num == 4:
			if metrics == 0 {
				first = i
			}
			metrics++
		case field.Num == 1:
			f.name = field.B
		case field.Num == 2:
			f.help = field.B
		case field.Num == 5:
			f.unit = field.B
		}
		i = end
	}
	if metrics == 0 {
		return true
	}
	if f.kind >= uint64(len(protoTypes)) {
		return false
	}
	f.key = p.hasher.Sum(f.name)
	f.key.Lo += f.kind
	if !head() {
		return false
	}
	for i := first; i < len(b); {
		field, end, err := protobuf.Next(b, i)
		if err != nil {
			return false
		}
		if field.Num == 4 && (!p.readMetric(field.B) || !each()) {
			return false
		}
		i = end
	}
	return true
}

func (p *protoReader) readMetric(b []byte) bool {
	if p.maxMetricBytes > 0 && len(b) > p.maxMetricBytes {
		return false
	}
	m, values := &p.metric, []byte(nil)
	m.time, m.start, m.native, m.floats = 0, 0, false, m.floats[:0]
	from, to, seen := 0, 0, false // labels
	for i := 0; i < len(b); {
		field, end, err := protobuf.Next(b, i)
		switch {
		case err != nil:
			return false
		case field.Num == 1:
			if to == 0 {
				from, to = i, i
			}
			if i != to || field.Wire != protobuf.BytesType {
				return false
			}
			to = end
		case field.Num == 6:
			if field.Wire != protobuf.VarintType {
				return false
			}
			m.time = int64(field.V)
		case field.Num <= 7:
			if seen || field.Num != protoValues[p.family.kind] || field.Wire != protobuf.BytesType {
				return false
			}
			seen, values = true, field.B
		}
		i = end
	}
	m.labels = b[from:to]
	p.bounds = p.bounds[:0]
	if !p.readValues(values) {
		return false
	}
	m.key = p.hasher.Sum(m.labels)
	if len(p.bounds) > 0 {
		m.key = p.hasher.Mix(p.family.key, m.key, p.hasher.Sum(p.bounds))
	} else {
		m.key = p.hasher.Mix(p.family.key, m.key, ingest.Key{})
	}
	return true
}

func (p *protoReader) readValues(b []byte) bool {
	switch p.family.kind {
	case protoSummary:
		return p.readSummary(b)
	case protoHistogram, protoGaugeHistogram:
		return p.readHistogram(b)
	}
	v := protoFloat{}
	for i := 0; i < len(b); {
		field, end, err := protobuf.Next(b, i)
		if err != nil {
			return false
		}
		switch {
		case field.Num == 1 && field.Wire == protobuf.Fixed64Type:
			v.value = field.Float()
		case field.Num == 1:
			return false
		case field.Num > 3 || p.family.kind != protoCounter:
		case field.Wire != protobuf.BytesType:
			return false
		case field.Num == 2:
			if v.exemplar != nil {
				return false
			}
			v.exemplar = field.B
		case !p.readStart(field.B):
			return false
		}
		i = end
	}
	p.metric.floats = append(p.metric.floats, v)
	return true
}

// readStart reads the start time of a metric. There must be only one.
func (p *protoReader) readStart(b []byte) (ok bool) {
	if p.metric.start != 0 {
		return false
	}
	p.metric.start, ok = protoTime(b)
	return ok
}

// protoTime reads a Timestamp message and returns it in milliseconds.
func protoTime(b []byte) (ms int64, ok bool) {
	var seconds int64
	var nanos int32
	for i := 0; i < len(b); {
		field, end, err := protobuf.Next(b, i)
		if err != nil || field.Num <= 2 && field.Wire != protobuf.VarintType {
			return 0, false
		}
		switch field.Num {
		case 1:
			seconds = int64(field.V)
		case 2:
			nanos = int32(field.V)
		}
		i = end
	}
	return seconds*1000 + int64(nanos/1_000_000), true
}

// bound adds a sample for a quantile or bucket. Its bound is part of the labels.
func (p *protoReader) bound(v protoFloat) {
	p.metric.floats = append(p.metric.floats, v)
	p.bounds = binary.LittleEndian.AppendUint64(p.bounds, math.Float64bits(v.bound))
}

func (p *protoReader) readSummary(b []byte) bool {
	m := &p.metric
	m.floats = append(m.floats, protoFloat{}, protoFloat{})
	for i := 0; i < len(b); {
		field, end, err := protobuf.Next(b, i)
		if err != nil {
			return false
		}
		switch {
		case field.Num == 1 && field.Wire == protobuf.VarintType:
			m.floats[0].value = float64(field.V)
		case field.Num == 2 && field.Wire == protobuf.Fixed64Type:
			m.floats[1].value = field.Float()
		case field.Num > 4:
		case field.Num <= 2 || field.Wire != protobuf.BytesType:
			return false
		case field.Num == 3:
			q, ok := protoQuantile(field.B)
			if !ok {
				return false
			}
			p.bound(q)
		case !p.readStart(field.B):
			return false
		}
		i = end
	}
	return true
}

func protoQuantile(b []byte) (q protoFloat, ok bool) {
	for i := 0; i < len(b); {
		field, end, err := protobuf.Next(b, i)
		if err != nil || field.Num <= 2 && field.Wire != protobuf.Fixed64Type {
			return q, false
		}
		switch field.Num {
		case 1:
			q.bound = field.Float()
		case 2:
			q.value = field.Float()
		}
		i = end
	}
	return q, true
}
