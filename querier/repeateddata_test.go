package querier_test

import (
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/barograph-db/barograph/storage/series"
)

// serviceInterval is the scrape interval of a service, in milliseconds. A window of downsampled data has several samples.
const serviceInterval = 120_000

// service produces the samples that SLO rules read, as time goes by.
type service struct {
	rng       *rand.Rand
	instances []*serviceInstance
}

// serviceInstance has the state of one target.
type serviceInstance struct {
	number        int
	phase, jitter int64
	// requests is reset a few times a week, and restarts all the time, as by a crash loop.
	requests, restarts, podRequests float64
	generation                      int
	// switchAt is when its latency changes from a float to a histogram.
	switchAt int64
}

func newService(rng *rand.Rand, start int64) *service {
	s := &service{rng: rng}
	for number := range 4 + rng.IntN(5) {
		s.instances = append(s.instances, &serviceInstance{
			number: number, phase: rng.Int64N(2) * rng.Int64N(serviceInterval/2), jitter: rng.Int64N(2) * 5000,
			switchAt: start + rng.Int64N(20*wholeDay),
		})
	}
	return s
}

// scrape returns the samples of all scrapes that are due in [from, to), which are multiples of the interval.
func (s *service) scrape(from, to int64) []workloadSeries {
	var all []workloadSeries
	places := map[string]int{}
	for _, in := range s.instances {
		for due := from; due < to; due += serviceInterval {
			t := due + in.phase + s.rng.Int64N(in.jitter+1)
			s.scrapeInstance(in, t, func(sample series.Sample, pairs ...string) {
				ls := series.FromStrings(append(pairs, "g", string(rune('a'+in.number%3)), "i", fmt.Sprint(in.number))...)
				place, known := places[string(ls)]
				if !known {
					place, places[string(ls)] = len(all), len(all)
					all = append(all, workloadSeries{labels: ls})
				}
				sample.T = t
				all[place].samples = append(all[place].samples, sample)
			})
		}
	}
	return all
}

func (s *service) scrapeInstance(in *serviceInstance, t int64, emit func(series.Sample, ...string)) {
	const scrapesPerDay = int(wholeDay / serviceInterval)
	oneIn := func(n int) bool { return s.rng.IntN(n) == 0 }
	float := func(metric string, v float64, more ...string) {
		emit(series.Sample{V: v}, append([]string{"__name__", metric}, more...)...)
	}

	if oneIn(scrapesPerDay) { // The scrape has failed.
		float("requests_total", staleMarker)
		float("ratio", staleMarker)
		return
	}
	if oneIn(2 * scrapesPerDay) {
		in.requests = 0
	}
	if oneIn(scrapesPerDay >> (2 * (in.number % 4))) {
		in.restarts = 0
	}
	in.requests += float64(s.rng.IntN(1000)) / 10
	in.restarts += float64(1 + s.rng.IntN(5))
	float("requests_total", in.requests)
	float("restarts_total", in.restarts)

	ratio := s.rng.Float64() / 100
	if in.number%4 == 1 && oneIn(2*scrapesPerDay) {
		ratio = []float64{math.NaN(), math.Inf(1), math.Inf(-1), math.MaxFloat64, -math.MaxFloat64, 1e200, -1e200}[s.rng.IntN(7)]
	}
	float("ratio", ratio)
	float("level", float64(s.rng.IntN(3)-1)/10)

	// The pod is replaced daily. Sometimes the information about the old one remains for a scrape.
	pod := []string{"pod", fmt.Sprint("web-", in.number, "-", in.generation)}
	if oneIn(scrapesPerDay) {
		float("pod_requests_total", staleMarker, pod...)
		if oneIn(2) {
			float("pod_info", staleMarker, pod...)
		}
		in.generation, in.podRequests = in.generation+1, 0
		return
	}
	in.podRequests += float64(s.rng.IntN(100))
	float("pod_requests_total", in.podRequests, pod...)
	float("pod_info", 1, pod...)

	switch {
	case in.number == 0:
		emit(series.Sample{V: float64(s.rng.IntN(9)), ST: t - serviceInterval}, "__name__", "events_total", series.TemporalityLabel, series.Delta)
	case in.number < 3:
		float("events_total", in.requests)
	}
	switch {
	case in.number < 2 && t >= in.switchAt:
		emit(series.Sample{FH: nativeOf(float64((t-in.switchAt)/serviceInterval), false)}, "__name__", "latency")
	case in.number < 3:
		float("latency", in.requests)
	}
}
