package slo

import (
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"
)

const (
	// Interval is the scrape interval, and the step of graphs.
	Interval = 30 * time.Second

	day = 24 * time.Hour
	// recentSpan is the time for which the pods of the joins exist.
	recentSpan = 2 * time.Hour
	// podsPerInstance is their number for each instance of the service.
	podsPerInstance = 150
	namespaces      = 20
)

// statuses has each status with the most requests in an interval.
var statuses = []struct {
	code string
	most int
}{{"200", 900}, {"201", 60}, {"404", 8}, {"500", 2}, {"503", 2}}

// Fleet is the series with the present state of their counters.
type Fleet struct {
	// The series of SLOs begin at Start, and all others at Recent.
	Start, Recent, End time.Time

	rng     *rand.Rand
	sources []*source
}

// source is a series or, if it has a pod, one series for each of its lives.
type source struct {
	labels []string // names and values
	pod    string
	from   time.Time
	// A life lasts for lifetime, or for ever if that is 0. The counter is reset between two lives.
	lifetime time.Duration
	// shift moves the scrapes and the ends of the lives.
	shift time.Duration
	// next returns a value from the previous one.
	next func(previous float64) float64

	life  int64
	value float64
}

// New returns a service with some instances, whose series go back for a span of time.
func New(instances int, span time.Duration, end time.Time, seed uint64) *Fleet {
	end = end.Truncate(Interval)
	f := &Fleet{Start: end.Add(-span), Recent: end.Add(-recentSpan), End: end, rng: rand.New(rand.NewPCG(seed, 0))}
	counter := func(most int) func(float64) float64 {
		return func(previous float64) float64 { return previous + float64(f.rng.IntN(most)) }
	}
	randomShift := func() time.Duration { return time.Duration(f.rng.Int64N((5 * day).Milliseconds())) * time.Millisecond }

	for i := range instances {
		target := source{labels: []string{"job", fmt.Sprint("service-", i%6), "instance", fmt.Sprintf("10.0.%d.%d:8080", i/250, i%250)}, from: f.Start, shift: randomShift()}
		f.add(target, "slo:sli_error:ratio_rate5m", func(float64) float64 { return f.rng.Float64() / 100 }, "window", "5m")

		stable, replaced := target, target
		stable.lifetime, replaced.lifetime, replaced.pod = 5*day, day, fmt.Sprint("app-", i)
		for _, status := range statuses {
			f.add(stable, "requests_total", counter(status.most), "code", status.code)
			f.add(replaced, "pod_requests_total", counter(status.most), "code", status.code)
		}
	}

	for i := range instances * podsPerInstance {
		pod := source{
			labels: []string{"cluster", "production", "namespace", fmt.Sprint("team-", i%namespaces), "uid", fmt.Sprintf("%08x-6f1c-4c2e-9b7a", f.rng.Uint32())},
			pod:    fmt.Sprint("worker-", i), from: f.Recent, lifetime: day, shift: randomShift(),
		}
		f.add(pod, "kube_pod_info", func(float64) float64 { return 1 }, "job", "kube-state-metrics", "node", fmt.Sprint("node-", i%50))
		f.add(pod, "cpu_seconds_total", counter(30), "job", "cadvisor", "container", "main")
	}
	return f
}

func (f *Fleet) add(s source, metric string, next func(float64) float64, labels ...string) {
	s.labels, s.next = slices.Concat([]string{"__name__", metric}, s.labels, labels), next
	s.life = s.lifeAt(s.from)
	f.sources = append(f.sources, &s)
}

func (s *source) lifeAt(t time.Time) int64 {
	if s.lifetime == 0 {
		return 0
	}
	return t.Add(s.shift).UnixMilli() / s.lifetime.Milliseconds()
}

// Requests yields the bodies of remote-write requests with the scrapes that are due in [from, to), the oldest first. Calls must cover
// consecutive ranges.
func (f *Fleet) Requests(from, to time.Time) iter.Seq2[[]byte, error] {
	const slot, sourcesPerRequest = 2 * time.Hour, 200
	return func(yield func([]byte, error) bool) {
		for ; from.Before(to); from = from.Add(slot) {
			for sources := range slices.Chunk(f.sources, sourcesPerRequest) {
				var request prompb.WriteRequest
				for _, s := range sources {
					request.Timeseries = s.appendSeries(request.Timeseries, from, from.Add(min(slot, to.Sub(from))))
				}
				if len(request.Timeseries) == 0 {
					continue
				}
				raw, err := request.Marshal()
				if !yield(s2.EncodeSnappy(nil, raw), err) {
					return
				}
			}
		}
	}
}

// appendSeries appends the samples of the scrapes that are due in [from, to). The series of a pod ends with a stale marker.
func (s *source) appendSeries(dst []prompb.TimeSeries, from, to time.Time) []prompb.TimeSeries {
	if from.Before(s.from) {
		return dst
	}

	var samples []prompb.Sample
	for due := from; due.Before(to); due = due.Add(Interval) {
		at := due.Add(s.shift % Interval)
		if life := s.lifeAt(at); life != s.life {
			if s.pod != "" {
				samples = append(samples, prompb.Sample{Timestamp: at.UnixMilli(), Value: math.Float64frombits(value.StaleNaN)})
				dst, samples = append(dst, s.series(samples)), nil
			}
			s.life, s.value = life, 0
		}
		s.value = s.next(s.value)
		samples = append(samples, prompb.Sample{Timestamp: at.UnixMilli(), Value: s.value})
	}
	return append(dst, s.series(samples))
}

// series returns samples with the labels of the current life.
func (s *source) series(samples []prompb.Sample) prompb.TimeSeries {
	var labels []prompb.Label
	for pair := range slices.Chunk(s.labels, 2) {
		labels = append(labels, prompb.Label{Name: pair[0], Value: pair[1]})
	}
	if s.pod != "" {
		labels = append(labels, prompb.Label{Name: "pod", Value: fmt.Sprintf("%s-%x", s.pod, s.life)})
	}
	slices.SortFunc(labels, func(a, b prompb.Label) int { return strings.Compare(a.Name, b.Name) })
	return prompb.TimeSeries{Labels: labels, Samples: samples}
}
