package exposition

import (
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/protobuf"
)

// protoKey identifies a family or a metric of a protobuf text by a hash of everything except the values.
type protoKey struct {
	key     ingest.Key
	samples int // number of the metric's samples; -1: a family
}

func (p *protoReader) headKey() protoKey {
	f := &p.family
	return protoKey{p.hasher.Mix(f.key, p.hasher.Sum(f.help), p.hasher.Sum(f.unit)), -1}
}

func (m *protoMetric) protoKey() protoKey { return protoKey{m.key, m.samples()} }

// samples returns the number of the metric's samples.
func (m *protoMetric) samples() int {
	if m.native {
		return len(m.floats) + 1
	}
	return len(m.floats)
}

func (r *Reader) needProto() *protoReader {
	if r.proto == nil {
		r.proto = &protoReader{hasher: r.hasher}
	}
	r.proto.rules = r.rules
	return r.proto
}

// sameProto is like same, for protobuf.
func (r *Reader) sameProto(body []byte) bool {
	t, p := &r.text, r.needProto()
	key, at := 0, 0
	next := func(k protoKey) bool {
		key++
		return key <= len(t.keys) && t.keys[key-1] == k
	}
	ok := p.read(body, func() bool { return next(p.headKey()) }, func() bool {
		m := &p.metric
		if !next(m.protoKey()) {
			return false
		}
		time := r.protoTime(m)
		for i := range m.samples() {
			l, s := t.lines[at], t.series[at]
			at++
			if (time != 0) != (l.flags&timed != 0) || l.flags&left == 0 && !r.takeProto(i, s, time) {
				return false
			}
		}
		return true
	})
	if !ok || key != len(t.keys) {
		return false
	}
	r.repeated()
	return true
}

// changedProto is like changed, for protobuf.
func (r *Reader) changedProto(body []byte) bool {
	p := r.needProto()
	r.known.need(r)
	next := &r.spare
	next.begin(protoFormat)
	ok := p.read(body, func() bool {
		f := &p.family // Families of the last text need no check.
		if !f.valid() || !r.size.add(2*metadataBytes+len(f.name)+len(f.help)+len(f.unit)) {
			return false
		}
		next.keys = append(next.keys, p.headKey())
		r.tellProto(f)
		return true
	}, func() bool {
		m := &p.metric
		next.keys = append(next.keys, m.protoKey())
		time := r.protoTime(m)
		for i := range m.samples() {
			s, ok := r.lookupProto(i)
			if !ok {
				return false
			}
			var l line
			take, ok := r.note(&l, s, time)
			if !ok || take && !r.takeProto(i, s, time) {
				return false
			}
			if take && m.native && i == 0 {
				r.next.native = append(r.next.native, s)
			} else if take {
				r.next.series = append(r.next.series, s)
			}
			next.lines, next.series = append(next.lines, l), append(next.series, s)
		}
		return true
	})
	if ok {
		r.remember()
	}
	return ok
}

func (r *Reader) tellProto(f *protoFamily) {
	facts := []metadataField{r.families.fact(f.name, helpField, f.help)}
	if len(f.unit) > 0 {
		facts = append(facts, r.families.fact(f.name, unitField, f.unit))
	}
	facts = append(facts, metadataField{r.families.named(f.name), typeField, string(protoTypes[f.kind])})
	for i := range facts {
		r.families.tell(&facts[i], r.read)
	}
}

func (r *Reader) protoTime(m *protoMetric) int64 {
	if r.rules.IgnoreTimestamps {
		return 0
	}
	return m.time
}

// takeProto adds sample i of the metric, which belongs to s, to the columns.
func (r *Reader) takeProto(i int, s *Series, t int64) bool {
	m, o, start := &r.proto.metric, &r.out, int64(0)
	if r.rules.Parser.OpenMetricsSkipSTSeries {
		start = m.start
	}
	if m.native {
		if i--; i < 0 {
			h, fh := m.histogram.make(r.proto.family.kind == protoGaugeHistogram)
			if r.rules.reduce(h, fh) != nil || !r.size.add(histogramBytes(h, fh)) {
				return false
			}
			o.Histograms = append(o.Histograms, Histogram{Series: s, Time: t, Start: start, H: h, FH: fh})
			return r.protoExemplars(s, t, true, m.histogram.exemplars...)
		}
	}
	f := &m.floats[i]
	o.Times, o.Starts = column(o.Times, len(o.Values), t), column(o.Starts, len(o.Values), start)
	o.Values = append(o.Values, f.value)
	return f.exemplar == nil || r.protoExemplars(s, t, false, f.exemplar)
}

// protoExemplars adds the exemplars of a sample.
func (r *Reader) protoExemplars(s *Series, t int64, native bool, messages ...[]byte) (ok bool) {
	ok = true
	r.addExemplars(s, t, native, func(e *exemplar.Exemplar) bool {
		if len(messages) == 0 || !ok {
			return false
		}
		*e, ok = r.exemplars.message(messages[0])
		messages = messages[1:]
		return ok
	})
	return ok
}

// message decodes an Exemplar message.
func (x *exemplars) message(b []byte) (e exemplar.Exemplar, ok bool) {
	x.builder.Reset()
	for i := 0; i < len(b); {
		field, end, err := protobuf.Next(b, i)
		if err != nil {
			return e, false
		}
		switch {
		case field.Num == 1 && field.Wire == protobuf.BytesType:
			name, value, ok := protoLabel(field.B)
			if !ok {
				return e, false
			}
			x.builder.Add(string(name), string(value))
		case field.Num == 2 && field.Wire == protobuf.Fixed64Type:
			e.Value = field.Float()
		case field.Num == 3 && field.Wire == protobuf.BytesType && !e.HasTs:
			e.HasTs = true
			if e.Ts, ok = protoTime(field.B); !ok {
				return e, false
			}
		case field.Num <= 3:
			return e, false
		}
		i = end
	}
	x.builder.Sort()
	e.Labels = x.builder.Labels()
	return e, true
}

// protoLabel decodes a LabelPair message.
func protoLabel(b []byte) (name, value []byte, ok bool) {
	for i := 0; i < len(b); {
		field, end, err := protobuf.Next(b, i)
		if err != nil || field.Num <= 2 && field.Wire != protobuf.BytesType {
			return nil, nil, false
		}
		switch field.Num {
		case 1:
			name = field.B
		case 2:
			value = field.B
		}
		i = end
	}
	return name, value, len(name) > 0 && utf8.Valid(name) && utf8.Valid(value)
}

// lookupProto returns the series of sample i of the metric; nil if it is dropped.
func (r *Reader) lookupProto(i int) (s *Series, ok bool) {
	k := sampleKey(r.proto.metric.key, i)
	if p := r.known.texts[k]; p != nil {
		p.read = r.read
		return p.series, true
	}
	ls, ok := r.protoLabels(i)
	if !ok {
		return nil, false
	}
	s, err := r.stored(ls)
	if err != nil {
		return nil, false
	}
	r.known.texts[k] = &piece{series: s, read: r.read}
	return s, true
}

// protoLabels returns the labels of sample i of the metric.
func (r *Reader) protoLabels(i int) (ls labels.Labels, ok bool) {
	f, m := &r.proto.family, &r.proto.metric
	r.scratch.Reset()
	suffix, bound := "", ""
	if m.native {
		i--
	}
	classic := f.kind == protoHistogram || f.kind == protoGaugeHistogram
	switch {
	case i < 0 || !classic && f.kind != protoSummary:
	case i == 0:
		suffix = "_count"
	case i == 1:
		suffix = "_sum"
	case classic:
		suffix, bound = "_bucket", model.BucketLabel
	default:
		bound = model.QuantileLabel
	}
	r.scratch.Add(model.MetricNameLabel, string(f.name)+suffix)
	for at := 0; at < len(m.labels); {
		field, end, err := protobuf.Next(m.labels, at)
		if err != nil {
			return ls, false
		}
		name, value, ok := protoLabel(field.B)
		if !ok {
			return ls, false
		}
		r.scratch.Add(string(name), string(value))
		at = end
	}
	if bound != "" {
		r.scratch.Add(bound, labels.FormatOpenMetricsFloat(m.floats[i].bound))
	}
	r.scratch.Sort()
	return r.scratch.Labels(), true
}

// sampleKey returns the key of a sample of the metric with the key k.
func sampleKey(k ingest.Key, i int) ingest.Key {
	k.Lo += uint64(i) + 1
	return k
}

// needProto adds the samples of the last text to the index.
func (x *index) needProto(t *text, read uint32) {
	at := 0
	for _, k := range t.keys {
		for i := range max(k.samples, 0) {
			x.texts[sampleKey(k.key, i)] = &piece{series: t.series[at], read: read}
			at++
		}
	}
}
