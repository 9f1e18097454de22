package lifetest

import (
	"bytes"
	"net/http"
	"slices"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/prometheus/model/histogram"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/barograph-db/barograph/storage/series"
)

const (
	protobufExposition = "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited"
	pushPath           = "/metrics/job/life"
)

func fitsExposition(s series.Sample) bool {
	if s.Kind() == series.Float {
		return true
	}

	// The format has no field that says whether a histogram is native, or whether its counts are floats.
	h := floatsOf(s)
	isNative := len(h.PositiveSpans)+len(h.NegativeSpans) > 0 || h.ZeroThreshold > 0 || h.ZeroCount > 0
	hasItsKind := s.H != nil || h.Count > 0 || h.ZeroCount > 0
	return isNative && hasItsKind && spansMatchBuckets(s) && !h.UsesCustomBuckets() && len(*fieldsOf(s).bounds) == 0
}

// spansMatchBuckets reports whether a histogram has a count for each bucket. Otherwise its message is malformed.
func spansMatchBuckets(s series.Sample) bool {
	length := func(spans []histogram.Span) (n int) {
		for _, span := range spans {
			n += int(span.Length)
		}
		return n
	}
	f := fieldsOf(s)
	return length(*f.positive) == len(countsOf(s, false)) && length(*f.negative) == len(countsOf(s, true))
}

// expose returns the samples of a round in the protobuf format of the client libraries.
func (l *life) expose(streams []*stream, round int) []byte {
	var body bytes.Buffer
	for _, s := range streams {
		sample := s.parts[round].samples[0]
		var first *dto.Exemplar
		if all := s.parts[round].exemplars; len(all) > 0 {
			first = &dto.Exemplar{Value: &all[0].value, Timestamp: timestamppb.New(time.UnixMilli(all[0].t))}
			for _, label := range all[0].labels {
				first.Label = append(first.Label, &dto.LabelPair{Name: &label.Name, Value: &label.Value})
			}
		}

		metric := &dto.Metric{Label: []*dto.LabelPair{{Name: new("group"), Value: &s.group}, {Name: new("id"), Value: &s.id}}}
		kind := dto.MetricType_COUNTER
		if sample.Kind() == series.Float {
			metric.Counter = &dto.Counter{Value: &sample.V, Exemplar: first}
		} else {
			kind, metric.Histogram = exposeHistogram(sample)
			if first != nil {
				metric.Histogram.Exemplars = []*dto.Exemplar{first}
			}
		}

		// As in Prometheus, help that is not UTF-8 makes the whole body malformed.
		family := &dto.MetricFamily{Name: &s.name, Help: new(strings.ToValidUTF8(s.metadata.help, "?")), Type: &kind, Metric: []*dto.Metric{metric}}
		_, err := protodelim.MarshalTo(&body, family)
		l.must(err, "encode "+s.id)
	}
	return body.Bytes()
}

func exposeHistogram(s series.Sample) (dto.MetricType, *dto.Histogram) {
	convert := func(spans []histogram.Span) (out []*dto.BucketSpan) {
		for _, span := range spans {
			out = append(out, &dto.BucketSpan{Offset: &span.Offset, Length: &span.Length})
		}
		return out
	}

	f := fieldsOf(s)
	h := &dto.Histogram{Schema: f.schema, ZeroThreshold: f.threshold, SampleSum: f.sum, PositiveSpan: convert(*f.positive), NegativeSpan: convert(*f.negative)}
	if s.H != nil {
		h.SampleCount, h.ZeroCount, h.PositiveDelta, h.NegativeDelta = &s.H.Count, &s.H.ZeroCount, s.H.PositiveBuckets, s.H.NegativeBuckets
	} else {
		h.SampleCountFloat, h.ZeroCountFloat, h.PositiveCount, h.NegativeCount = &s.FH.Count, &s.FH.ZeroCount, s.FH.PositiveBuckets, s.FH.NegativeBuckets
	}

	if *f.hint == histogram.GaugeType {
		return dto.MetricType_GAUGE_HISTOGRAM, h
	}
	return dto.MetricType_HISTOGRAM, h
}

func sendPush(l *life, streams []*stream, round int) string {
	req := typedRequest(pushPath, protobufExposition, l.expose(streams, round))
	req.method = http.MethodPut
	return l.write(req)
}

// serveTarget is the scrape target.
func (l *life) serveTarget(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", protobufExposition)
	if body := l.exposed.Load(); body != nil {
		_, _ = w.Write(*body) // The node may have been killed.
	}
}

// sendScrape changes what the target exposes, and returns the error of the next scrape.
func sendScrape(l *life, streams []*stream, round int) (refusal string) {
	type target struct {
		LastScrape time.Time
		LastError  string
	}

	since := time.Now()
	l.exposed.Store(new(l.expose(streams, round)))
	l.await("the next scrape", func() bool {
		var status struct{ ActiveTargets []target }
		l.getJSON(l.anyNode(), "/api/v1/targets", &status)
		i := slices.IndexFunc(status.ActiveTargets, func(t target) bool { return t.LastScrape.After(since) })
		if i >= 0 {
			refusal = status.ActiveTargets[i].LastError
		}
		return i >= 0
	})
	return refusal
}
