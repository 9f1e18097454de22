package client

import (
	"bytes"
	"encoding/binary"
	"iter"
	"runtime"
	"slices"
	"strings"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"

	"github.com/barograph-db/barograph/storage/frame"
)

const (
	// maxPooledBytes is the size of a message above which its buffers are not reused.
	maxPooledBytes = 8 << 20
	// maxEncoders is the number of requests to one destination that are encoded at a time.
	maxEncoders = 8
)

// request is an encoded request.
type request struct {
	body []byte // compressed; nil if there is nothing to send
	// samples and omitted count the samples of the runs that are in the body, and those that are not.
	samples, omitted int
	// wireSamples counts the samples in the body. A histogram that is converted to a classic one becomes several.
	wireSamples int
	// unsupported is set if a sample was omitted although the configuration asks for it.
	unsupported bool
	// layouts are the new values of Series.classic, once the request is delivered.
	layouts map[*Series]*layout
}

// encoder builds one request at a time.
type encoder struct {
	config *Config
	req    request

	series     []byte // the TimeSeries fields of the message
	items      []byte // the fields of one TimeSeries of 1.0 that follow its labels
	compressed []byte

	// Protocol 2.0 only.
	symbols  []byte // the symbol fields of the message
	refs     map[string]uint32
	previous []labelRefs // the labels of the previous series
}

// labelRefs is an encoded label with its symbols.
type labelRefs struct {
	label       string
	name, value uint32
}

// encoders limits how many requests are encoded at a time, and keeps their buffers. A sync.Pool would not, because nodes collect
// garbage more often than they send.
type encoders chan *encoder

func newEncoders() encoders {
	all := make(encoders, min(runtime.GOMAXPROCS(0), maxEncoders))
	for range cap(all) {
		all <- &encoder{refs: map[string]uint32{}}
	}
	return all
}

// encodeRuns returns the request for the runs. It does not refer to their samples.
func (all encoders) encodeRuns(c *Config, runs iter.Seq[Run]) request {
	e := <-all
	defer all.release(e)
	e.config = c
	if c.v2() {
		e.symbol("") // The first symbol must be the empty string.
	}
	for r := range runs {
		if !c.SendExemplars {
			r.Exemplars = nil
		}
		if c.entry.ConvertNHCBToClassic {
			e.addConverted(r)
		} else {
			e.add(r)
		}
	}
	switch {
	case len(e.series) == 0:
	case c.v2():
		e.symbols = append(e.symbols, e.series...)
		e.req.body = e.compress(e.symbols)
	default:
		e.req.body = e.compress(e.series)
	}
	return e.req
}

// encodeMetadata returns a request of protocol 1.0.
func (all encoders) encodeMetadata(families []frame.Metadata) request {
	e := <-all
	defer all.release(e)
	for _, m := range families {
		b, start := beginField(e.series, 3)
		b = appendBytes(appendUint(b, 1, metricType(m.Type)), 2, m.Metric)
		e.series = endField(appendBytes(appendBytes(b, 4, validUTF8(m.Help)), 5, validUTF8(m.Unit)), start)
	}
	return request{body: e.compress(e.series)}
}

// validUTF8 repairs text from a target. Some receivers reject a whole message for one invalid string.
func validUTF8(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

// compress returns a new slice, because the HTTP transport may still read a body after the response has arrived.
func (e *encoder) compress(message []byte) []byte {
	e.compressed = s2.EncodeSnappy(e.compressed[:cap(e.compressed)], message)
	return bytes.Clone(e.compressed)
}

func (all encoders) release(e *encoder) {
	if max(cap(e.series), cap(e.symbols)) > maxPooledBytes {
		e = &encoder{refs: map[string]uint32{}}
	}
	clear(e.refs)
	clear(e.previous)
	e.config, e.req = nil, request{}
	e.series, e.symbols, e.previous = e.series[:0], e.symbols[:0], e.previous[:0]
	all <- e
}

// sampleKind says in which field of a TimeSeries a sample is sent.
type sampleKind uint8

const (
	floatKind sampleKind = iota
	histogramKind
	disabledKind    // a native histogram without send_native_histograms
	unsupportedKind // a histogram with custom buckets in protocol 1.0
)

func (e *encoder) kind(s *Sample) sampleKind {
	switch {
	case !s.isHistogram():
		return floatKind
	case !e.config.sendsNative():
		return disabledKind
	case !e.config.v2() && s.hasCustomBuckets():
		return unsupportedKind
	}
	return histogramKind
}

func (s *Sample) hasCustomBuckets() bool {
	return s.H != nil && histogram.IsCustomBucketsSchema(s.H.Schema) || s.FH != nil && histogram.IsCustomBucketsSchema(s.FH.Schema)
}

// add appends a time series for each sequence of samples of one kind. The last one gets the exemplars.
func (e *encoder) add(r Run) {
	if len(r.Samples) == 0 && len(r.Exemplars) > 0 && !e.config.v2() {
		e.timeSeries(r.Series.labels, r)
	}
	for rest := r.Samples; len(rest) > 0; {
		kind, n := e.kind(&rest[0]), 1
		for n < len(rest) && e.kind(&rest[n]) == kind {
			n++
		}
		part := Run{Samples: rest[:n], Metadata: r.Metadata}
		if rest = rest[n:]; len(rest) == 0 {
			part.Exemplars = r.Exemplars
		}
		if kind == disabledKind || kind == unsupportedKind {
			e.req.omitted += n
			e.req.unsupported = e.req.unsupported || kind == unsupportedKind
			continue
		}
		e.req.samples += n
		e.timeSeries(r.Series.labels, part)
	}
}

// timeSeries appends one TimeSeries. The samples of r must be all floats or all histograms, and r.Series is ignored.
func (e *encoder) timeSeries(ls wireLabels, r Run) {
	e.req.wireSamples += len(r.Samples)
	if e.config.v2() {
		e.timeSeriesV2(ls, r)
	} else {
		e.timeSeriesV1(ls, r)
	}
}

func (e *encoder) timeSeriesV1(ls wireLabels, r Run) {
	b := e.items[:0]
	var start int
	for i := range r.Samples {
		if s := &r.Samples[i]; s.isHistogram() {
			b, start = beginField(b, 4)
			b = endField(appendHistogram(b, s, 0), start)
		} else {
			b, start = beginField(b, 2)
			b = endField(appendFloat(b, s, 0), start)
		}
	}
	for _, x := range r.Exemplars {
		b, start = beginField(b, 3)
		for name, value := range x.Labels.All() {
			b = appendLabel(b, name, value)
		}
		b = endField(appendExemplarValue(b, x, r.Samples), start)
	}
	e.items = b
	e.series = binary.AppendUvarint(appendTag(e.series, 1, bytesType), uint64(len(ls)+len(b)))
	e.series = append(append(e.series, ls...), b...)
}

func (e *encoder) timeSeriesV2(ls wireLabels, r Run) {
	b, outer := beginField(e.series, 5)
	b, start := beginField(b, 1)
	b = endField(e.appendLabelRefs(b, ls), start)
	for i := range r.Samples {
		if s := &r.Samples[i]; s.isHistogram() {
			b, start = beginField(b, 3)
			b = endField(appendHistogram(b, s, s.ST), start)
		} else {
			b, start = beginField(b, 2)
			b = endField(appendFloat(b, s, s.ST), start)
		}
	}
	for _, x := range r.Exemplars {
		var refs int
		b, start = beginField(b, 4)
		b, refs = beginField(b, 1)
		for name, value := range x.Labels.All() {
			b = binary.AppendUvarint(b, uint64(e.symbol(string(name))))
			b = binary.AppendUvarint(b, uint64(e.symbol(string(value))))
		}
		b = endField(appendExemplarValue(endField(b, refs), x, r.Samples), start)
	}
	if m := r.Metadata; m != nil {
		b, start = beginField(b, 5)
		b = appendUint(b, 1, metricType(m.Type))
		b = endField(appendUint(appendUint(b, 3, uint64(e.symbol(m.Help))), 4, uint64(e.symbol(m.Unit))), start)
	}
	e.series = endField(b, outer)
}

// appendExemplarValue appends the value and the timestamp. An exemplar without one gets that of the last sample.
func appendExemplarValue(b []byte, x frame.Exemplar, samples []Sample) []byte {
	if x.T == 0 && len(samples) > 0 {
		x.T = samples[len(samples)-1].T
	}
	return appendUint(appendDouble(b, 2, x.V), 3, uint64(x.T))
}

// appendLabelRefs appends the symbols of the labels. Consecutive series share most of their labels, and comparing with the
// previous series is cheaper than two lookups.
func (e *encoder) appendLabelRefs(b []byte, ls wireLabels) []byte {
	for i := 0; ls != ""; i++ {
		if i == len(e.previous) {
			e.previous = append(e.previous, labelRefs{})
		}
		p := &e.previous[i]
		if p.label == "" || !strings.HasPrefix(string(ls), p.label) {
			name, value, rest := ls.cut()
			*p = labelRefs{label: string(ls[:len(ls)-len(rest)]), name: e.symbol(name), value: e.symbol(value)}
		}
		ls = ls[len(p.label):]
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(p.name)), uint64(p.value))
	}
	return b
}

func (e *encoder) symbol(s string) uint32 {
	ref, ok := e.refs[s]
	if !ok {
		ref = uint32(len(e.refs))
		e.refs[s] = ref
		e.symbols = appendBytes(e.symbols, 4, validUTF8(s))
	}
	return ref
}

// metricTypes are in the order of their numbers, which are the same in both protocols.
var metricTypes = []model.MetricType{
	model.MetricTypeUnknown, model.MetricTypeCounter, model.MetricTypeGauge, model.MetricTypeHistogram,
	model.MetricTypeGaugeHistogram, model.MetricTypeSummary, model.MetricTypeInfo, model.MetricTypeStateset,
}

func metricType(name string) uint64 {
	return uint64(max(0, slices.Index(metricTypes, model.MetricType(name))))
}
