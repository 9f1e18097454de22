package services

import (
	"cmp"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/prompb"
)

// Audience says which databases get a request.
type Audience int

// Each database gets the requests of one of the exported audiences, and those for all.
const (
	all Audience = iota
	WithCustomBuckets
	WithoutCustomBuckets
	audiences
)

// Request is a compressed request of remote write 1.0.
type Request struct {
	Body     []byte
	audience Audience
}

// IsFor reports whether a database of an audience gets the request.
func (r Request) IsFor(a Audience) bool { return r.audience == all || r.audience == a }

const (
	// batchTime is the time that a request spans. It is less than the hour for which Prometheus' head accepts samples as in order.
	batchTime = 30 * time.Minute
	// requestBytes is the uncompressed size at which a request is full.
	requestBytes = 1 << 20
)

// Requests returns the requests for the scrapes in [from, to). They must be sent in order, and each call must continue where the
// last one has ended.
func (f *Fleet) Requests(from, to time.Time) iter.Seq2[Request, error] {
	return func(yield func(Request, error) bool) {
		var w scrapeWriter
		for ; from.Before(to); from = from.Add(batchTime) {
			for i, s := range f.sources {
				f.scrape(s, from, min(batchTime, to.Sub(from)), &w)
				if err := w.endSource(); err != nil {
					yield(Request{}, err)
					return
				}

				endsBatch := i == len(f.sources)-1
				for audience, body := range w.bodies {
					if len(body) >= requestBytes || endsBatch && len(body) > 0 {
						w.bodies[audience] = body[:0]
						if !yield(Request{Body: s2.EncodeSnappy(nil, body), audience: Audience(audience)}, nil) {
							return
						}
					}
				}
			}
		}
	}
}

// scrape writes the samples of a source for some time.
func (f *Fleet) scrape(s *source, from time.Time, length time.Duration, w *scrapeWriter) {
	w.labels = s.labels
	for at := from; at.Sub(from) < length; at = at.Add(s.interval) {
		if at.Before(s.from) {
			continue
		}
		s.advance(at, f.rng)
		w.at, w.next = at.Add(s.offset).UnixMilli(), 0
		s.expose(s, w)
	}
}

// scrapeWriter collects the samples of one source by series. Each scrape must expose the same series in the same order.
type scrapeWriter struct {
	labels []string
	at     int64
	series []addressedSeries
	next   int

	bodies [audiences][]byte // of the requests that are not full yet
}

type addressedSeries struct {
	prompb.TimeSeries
	audience Audience
}

// nextSeries returns the next series of the scrape. le may be empty.
func (w *scrapeWriter) nextSeries(a Audience, name, le string) *prompb.TimeSeries {
	if w.next == len(w.series) {
		labels := []prompb.Label{{Name: "__name__", Value: name}}
		for pair := range slices.Chunk(w.labels, 2) {
			labels = append(labels, prompb.Label{Name: pair[0], Value: pair[1]})
		}
		if le != "" {
			labels = append(labels, prompb.Label{Name: "le", Value: le})
		}
		slices.SortFunc(labels, func(a, b prompb.Label) int { return cmp.Compare(a.Name, b.Name) })
		w.series = append(w.series, addressedSeries{Labels: labels, audience: a})
	}
	w.next++
	return &w.series[w.next-1].TimeSeries
}

func (w *scrapeWriter) float(a Audience, name, le string, v float64) {
	s := w.nextSeries(a, name, le)
	s.Samples = append(s.Samples, prompb.Sample{Timestamp: w.at, Value: v})
}

func (w *scrapeWriter) native(a Audience, name string, h *histogram.Histogram) {
	s := w.nextSeries(a, name, "")
	s.Histograms = append(s.Histograms, prompb.FromIntHistogram(w.at, h))
}

func (w *scrapeWriter) classic(a Audience, name string, l *latency) {
	total := int64(0)
	for i, count := range l.withinBounds() {
		le := "+Inf"
		if i < len(bounds) {
			le = strconv.FormatFloat(bounds[i], 'f', -1, 64)
		}
		total += count
		w.float(a, name+"_bucket", le, float64(total))
	}
	w.float(a, name+"_count", "", float64(total))
	w.float(a, name+"_sum", "", l.sum)
}

// endSource appends the collected series to the requests. Requests of remote write 1.0 can simply be concatenated.
func (w *scrapeWriter) endSource() error {
	for _, s := range w.series {
		encoded, err := (&prompb.WriteRequest{Timeseries: []prompb.TimeSeries{s.TimeSeries}}).Marshal()
		if err != nil {
			return err
		}
		w.bodies[s.audience] = append(w.bodies[s.audience], encoded...)
	}
	w.series = w.series[:0]
	return nil
}
