package lifetest

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"

	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// A source is one way in which samples reach a node.
type source struct {
	name string

	hasHistograms, hasDeltas, hasStarts, hasExemplars bool
	// hasRawExemplars is set if an exemplar can have any labels and any timestamp.
	hasRawExemplars bool
	// isExposed is set if a request has one sample of each series, which the node gives a timestamp and may repeat.
	isExposed bool
	// isStored is set if the samples were accepted before. Then only the limits of the format apply.
	isStored bool
	// zeroThreshold is what a threshold of 0 is stored as.
	zeroThreshold float64

	// adapt changes what the protocol has no choice about; may be nil.
	adapt func(of *stream, s *series.Sample)
	// canExpress reports whether the protocol can carry a sample unchanged.
	canExpress func(series.Sample) bool
	// send sends the parts of a round, and returns the message of a refusal, or nothing.
	send func(l *life, streams []*stream, round int) (refusal string)
}

func newSources() []*source {
	return []*source{
		{name: "write1", hasHistograms: true, hasDeltas: true, hasExemplars: true, hasRawExemplars: true, canExpress: fitsRemoteWrite, send: sendWrite1},
		{
			name: "write2", hasHistograms: true, hasDeltas: true, hasStarts: true, hasExemplars: true, hasRawExemplars: true,
			canExpress: fitsRemoteWrite, send: sendWrite2,
		},
		{
			name: "otlp", hasHistograms: true, hasDeltas: true, hasStarts: true, hasExemplars: true, zeroThreshold: 1e-128,
			adapt: adaptToOTLP, canExpress: fitsOTLP, send: sendOTLP,
		},
		{name: "scrape", hasHistograms: true, hasExemplars: true, isExposed: true, canExpress: fitsExposition, send: sendScrape},
		{name: "push", hasHistograms: true, isExposed: true, canExpress: fitsExposition, send: sendPush},
		{name: "text", canExpress: fitsText, send: sendText},
		{name: "openmetrics", hasExemplars: true, canExpress: fitsText, send: sendOpenMetrics},
		{name: "chunks", hasHistograms: true, hasDeltas: true, hasStarts: true, isStored: true, canExpress: fitsChunk, send: sendChunks},
	}
}

// conform removes from a sample what the source can't say.
func (src *source) conform(of *stream, s *series.Sample) {
	if !src.hasStarts {
		s.ST = 0
	}
	if src.adapt != nil {
		src.adapt(of, s)
	}
}

// fitsRemoteWrite excludes the negative zero, which Prometheus' encoder leaves out.
func fitsRemoteWrite(s series.Sample) bool { return s.V != 0 || !math.Signbit(s.V) }

func sendWrite1(l *life, streams []*stream, round int) string {
	var req prompb.WriteRequest
	for _, s := range streams {
		one := prompb.TimeSeries{Labels: prompb.FromLabels(s.labels(), nil)}
		for _, sample := range s.parts[round].samples {
			switch {
			case sample.H != nil:
				one.Histograms = append(one.Histograms, prompb.FromIntHistogram(sample.T, sample.H))
			case sample.FH != nil:
				one.Histograms = append(one.Histograms, prompb.FromFloatHistogram(sample.T, sample.FH))
			default:
				one.Samples = append(one.Samples, prompb.Sample{Timestamp: sample.T, Value: sample.V})
			}
		}
		for _, e := range s.parts[round].exemplars {
			sent := prompb.Exemplar{Timestamp: e.t, Value: e.value}
			for _, label := range e.labels {
				sent.Labels = append(sent.Labels, prompb.Label{Name: label.Name, Value: label.Value})
			}
			one.Exemplars = append(one.Exemplars, sent)
		}

		m := s.metadata
		req.Timeseries = append(req.Timeseries, one)
		req.Metadata = append(req.Metadata, prompb.MetricMetadata{MetricFamilyName: s.name, Type: prompb.MetricMetadata_MetricType(m.kind), Help: m.help, Unit: m.unit})
	}
	return l.write(l.snappyRequest("/api/v1/write", "application/x-protobuf", &req))
}

func sendWrite2(l *life, streams []*stream, round int) string {
	var req writev2.Request
	symbols := writev2.NewSymbolTable()
	for _, s := range streams {
		m := s.metadata
		one := writev2.TimeSeries{
			LabelsRefs: symbols.SymbolizeLabels(s.labels(), nil),
			Metadata:   writev2.Metadata{Type: writev2.Metadata_MetricType(m.kind), HelpRef: symbols.Symbolize(m.help), UnitRef: symbols.Symbolize(m.unit)},
		}
		for _, sample := range s.parts[round].samples {
			switch {
			case sample.H != nil:
				one.Histograms = append(one.Histograms, writev2.FromIntHistogram(sample.ST, sample.T, sample.H))
			case sample.FH != nil:
				one.Histograms = append(one.Histograms, writev2.FromFloatHistogram(sample.ST, sample.T, sample.FH))
			default:
				one.Samples = append(one.Samples, writev2.Sample{StartTimestamp: sample.ST, Timestamp: sample.T, Value: sample.V})
			}
		}
		for _, e := range s.parts[round].exemplars {
			sent := writev2.Exemplar{Timestamp: e.t, Value: e.value}
			for _, label := range e.labels {
				sent.LabelsRefs = append(sent.LabelsRefs, symbols.Symbolize(label.Name), symbols.Symbolize(label.Value))
			}
			one.Exemplars = append(one.Exemplars, sent)
		}
		req.Timeseries = append(req.Timeseries, one)
	}

	req.Symbols = symbols.Symbols()
	return l.write(l.snappyRequest("/api/v1/write", "application/x-protobuf;proto=io.prometheus.write.v2.Request", &req))
}

// snappyRequest returns a request of remote write or remote read.
func (l *life) snappyRequest(path, contentType string, message interface{ Marshal() ([]byte, error) }) request {
	body, err := message.Marshal()
	l.must(err, "encode a request")
	return request{path: path, body: s2.EncodeSnappy(nil, body), header: http.Header{"Content-Type": {contentType}, "Content-Encoding": {"snappy"}}}
}

// isPrintable reports whether a float survives being printed, which a NaN with a payload does not.
func isPrintable(v float64) bool {
	return !math.IsNaN(v) || math.Float64bits(v) == math.Float64bits(math.NaN())
}

func fitsText(s series.Sample) bool {
	return s.Kind() == series.Float && isPrintable(s.V) && fitsNanoseconds(s.T)
}

var textEscapes = strings.NewReplacer(`\`, `\\`, "\n", `\n`, `"`, `\"`)

// textLabels prints labels in their given order.
func textLabels(all ...labels.Label) string {
	var pairs []string
	for _, l := range all {
		pairs = append(pairs, fmt.Sprintf(`%s="%s"`, l.Name, textEscapes.Replace(l.Value)))
	}
	return "{" + strings.Join(pairs, ",") + "}"
}

// textSeries prints the help of a series, and returns the beginning of its lines.
func textSeries(w *bytes.Buffer, s *stream) string {
	// Other bytes make the line invalid.
	help := strings.ReplaceAll(strings.ToValidUTF8(s.metadata.help, "?"), "\x00", "")
	fmt.Fprintf(w, "# HELP %s %s\n", s.name, textEscapes.Replace(help))
	return s.name + textLabels(labels.Label{Name: "group", Value: s.group}, labels.Label{Name: "id", Value: s.id})
}

func sendText(l *life, streams []*stream, round int) string {
	var body bytes.Buffer
	for _, s := range streams {
		name := textSeries(&body, s)
		for _, sample := range s.parts[round].samples {
			fmt.Fprintf(&body, "%s %g %d\n", name, sample.V, sample.T)
		}
	}
	return l.write(typedRequest("/api/v1/import/prometheus", "text/plain; version=0.0.4", body.Bytes()))
}

func sendOpenMetrics(l *life, streams []*stream, round int) string {
	var body bytes.Buffer
	for _, s := range streams {
		name, p := textSeries(&body, s), s.parts[round]
		for i, sample := range p.samples {
			fmt.Fprintf(&body, "%s %g %s", name, sample.V, seconds(sample.T))
			if i < len(p.exemplars) {
				e := p.exemplars[i]
				fmt.Fprintf(&body, " # %s %g %s", textLabels(e.labels...), e.value, seconds(e.t))
			}
			body.WriteByte('\n')
		}
	}
	body.WriteString("# EOF\n")
	return l.write(typedRequest("/api/v1/import/prometheus", "application/openmetrics-text", body.Bytes()))
}

// seconds prints a timestamp for OpenMetrics or the HTTP API.
func seconds(t int64) string { return strconv.FormatFloat(float64(t)/1000, 'f', 3, 64) }

// fitsChunk reports whether a node could have stored a sample. Chunks have only supported schemas, and bounds only for custom ones.
func fitsChunk(s series.Sample) bool {
	if s.Kind() != series.Float {
		f := fieldsOf(s)
		if *f.schema > histogram.ExponentialSchemaMax || *f.schema != histogram.CustomBucketsSchema && *f.bounds != nil {
			return false
		}
	}
	_, err := chunk.FromSamples([]series.Sample{s})
	return err == nil
}

func sendChunks(l *life, streams []*stream, round int) string {
	var all []chunk.Series
	for _, s := range streams {
		one := chunk.Series{Labels: series.FromLabels(nil, s.labels())}
		one.Fingerprint = one.Labels.Fingerprint()
		add := func(samples ...series.Sample) {
			chunks, err := chunk.FromSamples(samples)
			if err == nil && l.oneIn(2) {
				chunks, err = chunk.Recode(nil, chunks)
			}
			l.must(err, "encode "+s.id)
			one.Chunks = append(one.Chunks, chunks...)
		}

		// A chunk is refused as a whole, so each sample that could cause that gets its own.
		var accepted []series.Sample
		for _, sample := range s.parts[round].samples {
			if max(storedDuty(sample), timeVerdict(sample.T, l.now).duty) == mustAccept {
				accepted = append(accepted, sample)
			} else {
				add(sample)
			}
		}
		add(accepted...)

		slices.SortStableFunc(one.Chunks, func(a, b chunk.Chunk) int { return cmp.Compare(a.MinT, b.MinT) })
		all = append(all, one)
	}

	slices.SortFunc(all, chunk.CompareSeries)
	var w bundle.Writer
	for _, one := range all {
		l.must(w.Add(one), "add a series to a bundle")
	}
	return l.write(typedRequest(bulk.Path, bulk.ContentType, w.Finish(nil)))
}
