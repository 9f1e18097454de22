package api

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
	"strconv"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/series"
)

// federation writes samples in an exposition format. Floats in the text format are nearly all that is federated, and building
// messages for package expfmt would cost more than selecting them, so it writes their lines itself.
type federation struct {
	format   expfmt.Format
	isText   bool
	escaping model.EscapingScheme
	// external has the labels that are added to series without them, sorted by name.
	external []series.Pair
}

func newFederation(format expfmt.Format, external labels.Labels) *federation {
	f := &federation{format: format, isText: format.FormatType() == expfmt.TypeTextPlain, escaping: format.ToEscapingScheme()}
	external.Range(func(l labels.Label) {
		f.external = append(f.external, series.Pair{Name: []byte(l.Name), Value: []byte(l.Value)})
	})

	// An empty instance keeps the scraper from adding its own.
	if !external.Has(model.InstanceLabel) {
		f.external = append(f.external, series.Pair{Name: []byte(model.InstanceLabel)})
	}
	slices.SortFunc(f.external, func(x, y series.Pair) int { return bytes.Compare(x.Name, y.Name) })
	return f
}

// families yields the samples of each metric family, given samples that are sorted by name. A name with samples of several types
// becomes several families, which Prometheus accepts. A family is valid until the next one.
func (f *federation) families(samples []*federatedSample) iter.Seq[[]*federatedSample] {
	return func(yield func([]*federatedSample) bool) {
		var family []*federatedSample
		for _, s := range samples {
			if f.isText && s.H != nil && !s.H.UsesCustomBuckets() {
				continue // The format has no way to express it.
			}
			if len(family) > 0 && (!bytes.Equal(s.name, family[0].name) || s.familyType() != family[0].familyType()) {
				if !yield(family) {
					return
				}
				family = family[:0]
			}
			family = append(family, s)
		}
		if len(family) > 0 {
			yield(family)
		}
	}
}

// familyType tells histograms from floats. The type of a float is unknown.
func (s *federatedSample) familyType() dto.MetricType {
	switch {
	case s.H == nil:
		return dto.MetricType_UNTYPED
	case s.H.CounterResetHint == histogram.GaugeType:
		return dto.MetricType_GAUGE_HISTOGRAM
	}
	return dto.MetricType_HISTOGRAM
}

func (f *federation) writesLines(family []*federatedSample) bool {
	return f.isText && family[0].H == nil
}

// messageBytes returns the memory for the messages of the largest family that needs them.
func (f *federation) messageBytes(samples []*federatedSample) int64 {
	const metricBytes, labelBytes = 256, 128
	most := int64(0)
	for family := range f.families(samples) {
		if f.writesLines(family) {
			continue
		}
		size := int64(0)
		for _, s := range family {
			size += metricBytes + labelBytes*int64(s.labels.Len()) + int64(len(s.labels))
		}
		most = max(most, size)
	}
	return most
}

// write writes samples that are sorted by name.
func (f *federation) write(b *body, samples []*federatedSample) error {
	encoder := expfmt.NewEncoder(b, f.format)
	for family := range f.families(samples) {
		if f.writesLines(family) {
			f.writeLines(b, family)
		} else if err := encoder.Encode(f.message(family)); err != nil {
			return err
		}
		if b.err != nil {
			return b.err
		}
	}
	return nil
}

// labelsOf yields the labels of a sample except its name, and then the external labels that it lacks.
func (f *federation) labelsOf(s *federatedSample) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		for name, value := range s.labels.All() {
			if string(name) != model.MetricNameLabel && !yield(name, value) {
				return
			}
		}
		for _, l := range f.external {
			if s.labels.Get(string(l.Name)) == nil && !yield(l.Name, l.Value) {
				return
			}
		}
	}
}

func (f *federation) message(family []*federatedSample) *dto.MetricFamily {
	message := &dto.MetricFamily{Name: new(string(family[0].name)), Type: family[0].familyType().Enum()}
	for _, s := range family {
		m := &dto.Metric{TimestampMs: new(s.T)}
		for name, value := range f.labelsOf(s) {
			m.Label = append(m.Label, &dto.LabelPair{Name: new(string(name)), Value: new(string(value))})
		}

		switch {
		case s.H == nil:
			m.Untyped = &dto.Untyped{Value: new(s.F)}
		case s.H.UsesCustomBuckets():
			m.Histogram = classicHistogram(s.H)
		default:
			m.Histogram = nativeHistogram(s.H)
		}
		message.Metric = append(message.Metric, m)
	}
	return message
}

// writeLines writes a family of floats in the text format. It stops if sending fails.
func (f *federation) writeLines(b *body, family []*federatedSample) {
	// A name that needs quotes goes inside the braces. Every sample has a label, if only the instance.
	name := f.escaped(string(family[0].name))
	start := name + "{"
	if !model.LegacyValidation.IsValidMetricName(name) {
		name = string(appendQuoted(nil, []byte(name)))
		start = "{" + name + ","
	}
	b.buf = append(b.buf, "# TYPE "+name+" untyped\n"...)

	for _, s := range family {
		line := append(b.buf, start...)
		for name, value := range f.labelsOf(s) {
			line = append(f.appendLabelName(line, name), '=')
			line = append(appendQuoted(line, value), ',')
		}
		line[len(line)-1] = '}'

		line = strconv.AppendFloat(append(line, ' '), cmp.Or(s.F, 0), 'g', -1, 64) // The format has no negative zero.
		line = strconv.AppendInt(append(line, ' '), s.T, 10)
		b.buf = append(line, '\n')
		if !b.spill() {
			return
		}
	}
}

// escaped returns the name of a metric or a label as the client has asked for it.
func (f *federation) escaped(name string) string {
	if model.LegacyValidation.IsValidMetricName(name) {
		return name
	}
	return model.EscapeName(name, f.escaping)
}

func (f *federation) appendLabelName(dst, name []byte) []byte {
	if model.LegacyValidation.IsValidLabelName(string(name)) {
		return append(dst, name...)
	}
	escaped := f.escaped(string(name))
	if model.LegacyValidation.IsValidLabelName(escaped) {
		return append(dst, escaped...)
	}
	return appendQuoted(dst, []byte(escaped))
}

// appendQuoted appends a quoted string of the text format.
func appendQuoted(dst, text []byte) []byte {
	dst = append(dst, '"')
	for {
		n := plainPrefixLen(text)
		dst = append(dst, text[:n]...)
		if n == len(text) {
			return append(dst, '"')
		}

		switch c := text[n]; c {
		case '"', '\\':
			dst = append(dst, '\\', c)
		case '\n':
			dst = append(dst, '\\', 'n')
		default:
			dst = append(dst, c)
		}
		text = text[n+1:]
	}
}
