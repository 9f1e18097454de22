package otlp

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/protobuf"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// dataFields maps the field with the data to the kind of the metric.
var dataFields = [...]kind{5: gauge, 7: sum, 9: classic, 10: exponential, 11: summary}

// temporality of sums and histograms.
type temporality uint64

const (
	noTemporality temporality = iota
	delta
	cumulative
)

// metric reads the Metric in body[from:to].
func (d *decoder) metric(from, to int) error {
	m := metric{scope: int32(len(d.scopes) - 1)}
	var data place
	err := d.each(from, to, func(f protobuf.Field, _, end int) error {
		switch f.Num {
		case 1:
			m.name = f.B
		case 2:
			m.help = f.B
		case 3:
			m.unit = f.B
		default:
			if f.Num >= len(dataFields) || dataFields[f.Num] == noKind {
				return nil
			}
			m.kind, data = dataFields[f.Num], place{from: uint32(end - len(f.B)), to: uint32(end)}
		}
		return f.Want(protobuf.BytesType)
	})
	if err != nil {
		return fmt.Errorf("metric: %w", err)
	}
	points, when, err := d.data(&m, data)
	if err != nil {
		return fmt.Errorf("metric %q: %w", clip(m.name), err)
	}
	name, unit := d.hash.Sum(m.name), d.hash.Sum(m.unit)
	d.describe(&m, name, unit, points)
	m.delta = when == delta
	s, kindKey := &d.scopes[m.scope], ingest.Key{Hi: uint64(m.kind), Lo: uint64(m.kind)}
	m.key = d.hash.Mix(d.hash.Mix(s.key, name, unit), kindKey, ingest.Key{})
	m.identity = d.hash.Mix(d.hash.Mix(s.identity, name, unit), kindKey, ingest.Key{})
	size := metricBytes
	if m.delta {
		size += int64(points) * deltaBytes
		m.key = d.hash.Mix(m.key, d.hash.Sum([]byte(series.TemporalityLabel)), ingest.Key{})
	}
	d.metrics = append(d.metrics, m)
	if err := d.use(size); err != nil || points == 0 {
		return err
	}
	if m.kind != gauge && m.kind != summary && when != cumulative && !m.delta {
		return d.refuseData(&m, data, points)
	}
	b := d.body[:data.to]
	for i := int(data.from); i < len(b); {
		f, end, err := protobuf.Next(b, i)
		if err == nil && f.Num == 1 {
			err = d.point(&d.metrics[len(d.metrics)-1], end-len(f.B), end)
			d.points++
		}
		if err != nil {
			return fmt.Errorf("metric %q: %w", clip(m.name), err)
		}
		i = end
	}
	return nil
}

// data reads the common data of a Gauge, Sum, Histogram, ExponentialHistogram or Summary, and counts its data points.
func (d *decoder) data(m *metric, at place) (points int, t temporality, err error) {
	b := d.body[:at.to]
	for i := int(at.from); i < len(b); {
		f, end, err := protobuf.Next(b, i)
		if err != nil {
			return points, t, err
		}
		i = end
		switch {
		case f.Num == 1:
			points++
			err = f.Want(protobuf.BytesType)
		case f.Num == 2 && m.kind != gauge && m.kind != summary:
			err, t = f.Want(protobuf.VarintType), temporality(f.V)
		case f.Num == 3 && (m.kind == sum || m.kind == counter):
			err = f.Want(protobuf.VarintType)
			if m.kind = sum; f.V != 0 {
				m.kind = counter
			}
		}
		if err != nil {
			return points, t, err
		}
	}
	return points, t, nil
}

// needsMetadata reports whether the metadata with that hash must be added, and marks it as seen. The metadata of a scoped
// writer is not stored, so it must not keep the same metadata of other writers from being added.
func (d *decoder) needsMetadata(key ingest.Key) bool {
	if d.userScope != nil {
		return false
	}
	slot, fresh := d.seen.Mark(key.Hi, d.period)
	if fresh {
		d.marks = append(d.marks, slot)
	}
	return fresh
}

// describe adds the metadata of a metric with data points, unless it was added recently.
func (d *decoder) describe(m *metric, name, unit ingest.Key, points int) {
	key := d.hash.Mix(d.hash.Mix(d.hash.Start(), name, unit), d.hash.Sum(m.help), ingest.Key{Hi: uint64(m.kind), Lo: uint64(m.kind)})
	switch {
	case m.kind == noKind:
		d.batch.Rejections.Add(ingest.BadMetric, ingest.Counts{}, func() string { return d.describeMetric(m) + " has no data of a supported type" })
		return
	case points == 0:
		d.warn(emptyMetric, key, func() string { return d.describeMetric(m) + " has no data points" })
		return
	}
	if !d.needsMetadata(key) {
		return
	}
	family, err := d.family(m)
	if err != nil {
		return // Its series are rejected too.
	}
	d.batch.Metadata = append(d.batch.Metadata, frame.Metadata{
		Metric: family, Type: string(kinds[m.kind].kind), Help: string(m.help), Unit: d.unit(string(m.unit)),
	})
	_ = d.use(metadataBytes + int64(len(m.help))) // If the limit is exceeded, later calls return the error.
}

// family returns the metric name without suffixes for single series.
func (d *decoder) family(m *metric) (string, error) {
	switch {
	case m.family != "" || m.err != nil:
	case max(len(m.name), len(m.unit)) > maxNameBytes:
		m.err = ingest.Errorf(ingest.BadMetric, "the name or unit of metric %q has more than %d bytes", clip(m.name), maxNameBytes)
	default:
		m.family, m.err = d.translation.family(string(m.name), string(m.unit), m.kind)
	}
	return m.family, m.err
}

// describeMetric names a metric and its job, for errors.
func (d *decoder) describeMetric(m *metric) string {
	s := fmt.Sprintf("metric %q", clip(m.name))
	r, err := d.resourceLabels(&d.resources[d.scopes[m.scope].resource])
	if err == nil && len(r.job) > 0 {
		s += fmt.Sprintf(" of job %q", clip(r.job))
	}
	return s
}

// refuseData rejects all data points of a metric without a temporality.
func (d *decoder) refuseData(m *metric, at place, points int) error {
	counts := ingest.Counts{Samples: points}
	if m.kind == exponential {
		counts = ingest.Counts{Histograms: points}
	}
	d.batch.Rejections.Add(ingest.BadMetric, counts, func() string { return d.describeMetric(m) + " has no aggregation temporality" })
	d.points += points
	d.refused += points
	r := &d.resources[d.scopes[m.scope].resource]
	return d.each(int(at.from), int(at.to), func(f protobuf.Field, _, end int) error {
		if f.Num != 1 {
			return nil
		}
		return d.each(end-len(f.B), end, func(f protobuf.Field, _, _ int) error {
			if f.Num == 3 { // The timestamp has this number in all kinds of data points.
				r.saw(f.V)
				return f.Want(protobuf.Fixed64Type)
			}
			return nil
		})
	})
}

// saw records the timestamp of a data point. Zero means none.
func (r *resource) saw(ns uint64) {
	if ns != 0 {
		r.first, r.last = min(r.first, ns), max(r.last, ns)
	}
}

// point reads a data point of any kind.
func (d *decoder) point(m *metric, from, to int) error {
	if m.delta {
		d.deltaMessages = append(d.deltaMessages, deltaMessage{point: int32(d.points), at: place{from: uint32(from), to: uint32(to)}})
	}

	switch m.kind {
	case classic:
		return d.histogram(m, from, to)
	case exponential:
		return d.exponential(m, from, to)
	case summary:
		return d.summary(m, from, to)
	}
	return d.number(m, from, to)
}

// header has the common fields of data points. Times are in nanoseconds.
type header struct{ start, time, flags uint64 }

// pointOf returns the point for a data point message.
func (d *decoder) pointOf(m *metric, h header, attributes place) point {
	d.resources[d.scopes[m.scope].resource].saw(h.time)
	own := d.hash.Sum(d.bytes(attributes))
	p := point{
		t: milliseconds(h.time), st: milliseconds(h.start), stale: h.flags&staleFlag != 0,
		attributes: attributes, key: d.hash.Mix(m.key, own, ingest.Key{}), identity: d.hash.Mix(m.identity, own, ingest.Key{}).Hi,
	}
	d.watch(m, &p)
	return p
}

// number reads the NumberDataPoint in body[from:to].
func (d *decoder) number(m *metric, from, to int) error {
	var h header
	var attributes place
	var v float64
	valued := false
	r := d.begin()
	b := d.body[:to]
	for i := from; i < to; {
		// Nearly all fields have one-byte tags and lengths.
		if len(b)-i > 8 {
			v64 := binary.LittleEndian.Uint64(b[i+1:])
			switch b[i] {
			case 2<<3 | protobuf.Fixed64Type:
				h.start = v64
				i += 9
				continue
			case 3<<3 | protobuf.Fixed64Type:
				h.time = v64
				i += 9
				continue
			case 4<<3 | protobuf.Fixed64Type:
				v, valued = math.Float64frombits(v64), true
				i += 9
				continue
			}
		}
		if end := shortFields(b, i, 7); end > i {
			d.gather(&attributes, i, end)
			i = end
			continue
		}
		f, end, err := protobuf.Next(b, i)
		if err != nil {
			return err
		}
		switch f.Num {
		case 2:
			err, h.start = f.Want(protobuf.Fixed64Type), f.V
		case 3:
			err, h.time = f.Want(protobuf.Fixed64Type), f.V
		case 4:
			err, v, valued = f.Want(protobuf.Fixed64Type), f.Float(), true
		case 5:
			if err = f.Want(protobuf.BytesType); err == nil && m.kind != gauge { // Exemplars of gauges are not supported in Prometheus.
				err = d.exemplar(f.B)
			}
		case 6:
			err, v, valued = f.Want(protobuf.Fixed64Type), float64(int64(f.V)), true
		case 7:
			err = f.Want(protobuf.BytesType)
			d.gather(&attributes, i, end)
		case 8:
			err, h.flags = f.Want(protobuf.VarintType), f.V
		}
		if err != nil {
			return err
		}
		i = end
	}
	p := d.pointOf(m, h, attributes)
	if !valued && !p.stale {
		d.refused++
		d.exemplars = d.exemplars[:0]
		d.batch.Rejections.Add(ingest.BadMetric, ingest.Counts{Samples: 1}, func() string {
			return "a data point of " + d.describeMetric(m) + " has no value; set asDouble or asInt"
		})
		return nil
	}
	if err := d.sample(&p, v); err != nil {
		return err
	}
	d.takeExemplars()
	return d.run(r, &p, valuePart, 0)
}

// shortFields returns the end of the adjacent fields num at b[i:] that have up to 127 bytes each.
func shortFields(b []byte, i, num int) int {
	for i+1 < len(b) && b[i] == byte(num<<3|protobuf.BytesType) && b[i+1] < 0x80 && i+2+int(b[i+1]) <= len(b) {
		i += 2 + int(b[i+1])
	}
	return i
}

// summary reads the SummaryDataPoint in body[from:to].
func (d *decoder) summary(m *metric, from, to int) error {
	var h header
	var attributes place
	var count, total float64
	d.quantiles = d.quantiles[:0]
	err := d.each(from, to, func(f protobuf.Field, start, end int) (err error) {
		switch f.Num {
		case 2:
			err, h.start = f.Want(protobuf.Fixed64Type), f.V
		case 3:
			err, h.time = f.Want(protobuf.Fixed64Type), f.V
		case 4:
			err, count = f.Want(protobuf.Fixed64Type), float64(f.V)
		case 5:
			err, total = f.Want(protobuf.Fixed64Type), f.Float()
		case 6:
			if err = f.Want(protobuf.BytesType); err == nil {
				err = d.quantile(end-len(f.B), end)
			}
		case 7:
			err = f.Want(protobuf.BytesType)
			d.gather(&attributes, start, end)
		case 8:
			err, h.flags = f.Want(protobuf.VarintType), f.V
		}
		return err
	})
	if err != nil {
		return err
	}
	p := d.pointOf(m, h, attributes)
	if err := d.float(&p, sumPart, 0, total); err != nil {
		return err
	}
	if err := d.float(&p, countPart, 0, count); err != nil {
		return err
	}
	for _, q := range d.quantiles {
		if err := d.float(&p, quantilePart, q.of, q.value); err != nil {
			return err
		}
	}
	return nil
}

// quantile is an entry of a summary.
type quantile struct{ of, value float64 }

// quantile reads the ValueAtQuantile in body[from:to].
func (d *decoder) quantile(from, to int) error {
	var q quantile
	err := d.each(from, to, func(f protobuf.Field, _, _ int) (err error) {
		switch f.Num {
		case 1:
			err, q.of = f.Want(protobuf.Fixed64Type), f.Float()
		case 2:
			err, q.value = f.Want(protobuf.Fixed64Type), f.Float()
		}
		return err
	})
	if err != nil {
		return err
	}
	d.quantiles = append(d.quantiles, q)
	return d.use(quantileBytes)
}

// warning is an irregularity that does not prevent a metric from being stored. It is a label value of a metric.
type warning string

const (
	emptyMetric  warning = "empty_data_points"
	collision    warning = "label_name_collision"
	sumOfNothing warning = "histogram_zero_count_non_zero_sum"
	infinite     warning = "histogram_plus_inf_bound"
	overlap      warning = "start_time_alternates"
	overwritten  warning = "delta_overwritten"
)

// warnings has the number of each warning, and the texts returned to the sender.
type warnings []struct {
	of    warning
	count int
	text  string // empty if the sender got it recently
}

// restoreCounts resets the numbers to those of an earlier copy, and keeps the texts.
func (ws warnings) restoreCounts(earlier warnings) {
	for i := range ws {
		ws[i].count = 0
		if i < len(earlier) {
			ws[i].count = earlier[i].count
		}
	}
}

// warn records a warning. For each key the sender gets the text only every ten minutes, since many send the same metrics
// every few seconds.
func (d *decoder) warn(w warning, about ingest.Key, text func() string) {
	at := 0
	for at < len(d.warnings) && d.warnings[at].of != w {
		at++
	}
	if at == len(d.warnings) {
		d.warnings = append(d.warnings, struct {
			of    warning
			count int
			text  string
		}{of: w})
	}
	d.warnings[at].count++
	if d.warnings[at].text != "" {
		return
	}
	if slot, fresh := d.seen.Mark(d.hash.Mix(about, d.hash.Sum([]byte(w)), ingest.Key{}).Hi^d.writer, d.period); fresh {
		d.marks = append(d.marks, slot)
		d.warnings[at].text = text()
	}
}

// String returns the texts for the sender, one per line.
func (ws warnings) String() string {
	var b strings.Builder
	for _, w := range ws {
		if w.text == "" {
			continue
		}
		if b.Len() > 0 {
			b.WriteByte('\n')
		}
		b.WriteString("warning: " + w.text)
	}
	return b.String()
}
