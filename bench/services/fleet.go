package services

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// Interval is the scrape interval, and the step of graphs.
	Interval = 15 * time.Second
	// Span is the time for which all series exist: a graph, and an hour before it for its longest range.
	Span = 2 * time.Hour
	// History is the time for which the series of SLOs exist.
	History = 7 * 24 * time.Hour
	// sloInterval is their scrape interval.
	sloInterval = time.Minute
)

var (
	serviceNames = []string{"accounts", "cart", "catalog", "checkout", "payments", "search"}
	routes       = []string{"/v1/get", "/v1/list", "/v1/create", "/v1/update"}

	// statuses has each status with its requests per second on a route of a pod.
	statuses = []struct {
		code      string
		perSecond float64
	}{{"200", 20}, {"404", 1}, {"500", 0.1}}
)

// Fleet is the services with the present state of their counters.
type Fleet struct {
	// The series of SLOs begin at Start, and all others at Recent.
	Start, Recent, End time.Time

	rng     *rand.Rand
	sources []*source
}

// source is one histogram, with the series that expose it.
type source struct {
	labels  []string // names and values
	expose  func(*source, *scrapeWriter)
	offset  time.Duration // of a scrape in its interval
	from    time.Time
	restart time.Time // zero if there is none
	latency
}

// New returns services with some pods each.
func New(pods int, end time.Time, seed uint64) *Fleet {
	end = end.Truncate(Interval)
	f := &Fleet{Start: end.Add(-History), Recent: end.Add(-Span), End: end, rng: rand.New(rand.NewPCG(seed, 0))}
	for _, service := range serviceNames {
		for _, status := range statuses {
			f.sources = append(f.sources, &source{
				labels: []string{"service", service, "status", status.code}, expose: (*source).exposeSLO, from: f.Start,
				latency: newLatency(10*status.perSecond, 0.08, sloInterval),
			})
		}
		for pod := range pods {
			f.addPod(service, pod)
		}
	}
	return f
}

func (f *Fleet) addPod(service string, number int) {
	const restartsOneIn = 8
	pod := source{
		labels: []string{"job", "shop/" + service, "instance", fmt.Sprintf("%s-6c9f7d8b5d-%05d", service, number)},
		offset: time.Duration(f.rng.Int64N(Interval.Milliseconds())) * time.Millisecond, from: f.Recent,
	}
	if number%restartsOneIn == 0 {
		pod.restart = f.End.Add(-time.Duration(f.rng.Int64N(int64(time.Hour))))
	}

	info := pod
	info.labels = slices.Concat(pod.labels, []string{
		"cloud_availability_zone", fmt.Sprint("eu-west-1", string(rune('a'+number%3))), "service_version", fmt.Sprint("2.14.", number%2),
		"k8s_node_name", fmt.Sprintf("ip-10-0-1-%d.eu-west-1.compute.internal", f.rng.IntN(20)),
	})
	info.expose, info.interval = (*source).exposeInfo, Interval
	f.sources = append(f.sources, &info)

	for i, route := range routes {
		for _, status := range statuses {
			requests := pod
			requests.labels = slices.Concat(pod.labels, []string{"service", service, "route", route, "status", status.code})
			requests.expose = (*source).exposeRequests
			requests.latency = newLatency(status.perSecond*(0.5+f.rng.Float64()), 0.03*float64(i+1), Interval)
			f.sources = append(f.sources, &requests)
		}
	}
}

// advance counts the requests up to a scrape.
func (s *source) advance(at time.Time, rng *rand.Rand) {
	if !s.restart.IsZero() && !at.Before(s.restart) {
		s.restart = time.Time{}
		s.reset()
	}
	s.observe(rng)
}

func (s *source) exposeRequests(w *scrapeWriter) {
	w.classic(all, "http_duration_seconds", &s.latency)
	w.native(all, "rpc_duration_seconds", s.exponential())
	w.native(WithCustomBuckets, "db_duration_seconds", s.custom())
	w.classic(WithoutCustomBuckets, "db_duration_seconds", &s.latency)
}

func (s *source) exposeSLO(w *scrapeWriter) {
	h := s.exponential()
	w.float(all, "gateway_requests_total", "", float64(h.Count))
	w.native(all, "gateway_duration_seconds", h)
}

func (s *source) exposeInfo(w *scrapeWriter) { w.float(all, "target_info", "", 1) }
