package querier_test

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// workload is an hour of a small Kubernetes cluster. Its pods come, go and move between nodes, and are now and then on
// two nodes at once. The label g stands for the cluster or region.
//
// All values are integers, so that their sums do not depend on the order of series, and many are tied.
type workload struct {
	rng    *rand.Rand
	series []workloadSeries
}

type workloadSeries struct {
	labels  series.Labels
	samples []series.Sample
}

const (
	workloadMillis   = 3_600_000
	workloadInterval = 30_000
)

// podLife is the time that a pod spends on one node.
type podLife struct {
	from, to int64
	labels   []string
}

// newWorkload returns a workload whose pods stay on a node for up to about maxLife milliseconds.
func newWorkload(seed uint64, maxLife int64) *workload {
	w := &workload{rng: rand.New(rand.NewPCG(seed, 3))}
	overlaps := seed%3 == 0
	for pod := range 6 + w.rng.IntN(20) {
		from := w.rng.Int64N(workloadInterval)
		for life := 0; from < workloadMillis; life++ {
			to := min(from+2*workloadInterval+w.rng.Int64N(maxLife), workloadMillis)
			w.addPod(podLife{from: from, to: to, labels: []string{
				"g", string(rune('a' + pod%3)), "namespace", fmt.Sprint("team-", pod%4), "pod", fmt.Sprint("web-", pod),
				"uid", fmt.Sprint(pod, "-", life),
			}})

			from = to + workloadInterval*(1+w.rng.Int64N(20))
			if overlaps && to < workloadMillis && w.rng.IntN(4) == 0 {
				from = to - workloadInterval
			}
		}
	}
	return w
}

func (w *workload) addPod(p podLife) {
	one := func(s *series.Sample) { s.V = 1 }
	gauge := func(s *series.Sample) { s.V = float64(w.rng.IntN(4)) }
	w.add(p, "pod_info", one, "node", fmt.Sprint("node-", w.rng.IntN(4)))
	w.add(p, "pod_ready", func(s *series.Sample) { s.V = float64(min(w.rng.IntN(6), 1)) })
	for _, container := range []string{"app", "proxy"}[:1+w.rng.IntN(2)] {
		w.add(p, "container_memory", gauge, "container", container)
		w.add(p, "container_cpu_total", w.counter(100), "container", container)
	}

	// A bucket grows faster than the one below it on average, but not always.
	for i, le := range []string{"0.1", []string{"1", "1.0"}[w.rng.IntN(2)], "5", "+Inf"} {
		w.add(p, "latency_bucket", w.counter(10<<i), "le", le)
	}
	count := w.counter(10)
	w.add(p, "latency", func(s *series.Sample) {
		count(s)
		s.V, s.FH = 0, nativeOf(s.V, false)
	})
	w.add(p, "events_total", func(s *series.Sample) {
		gauge(s)
		s.ST = s.T - workloadInterval
	}, series.TemporalityLabel, series.Delta)
}

// counter returns the values of a counter that grows by less than some amount with each sample.
func (w *workload) counter(growth int) func(*series.Sample) {
	v := 0.0
	return func(s *series.Sample) {
		v += float64(w.rng.IntN(growth))
		s.V = v
	}
}

// add adds a series of a pod. As with cAdvisor, those of containers have irregular timestamps and no stale marker.
func (w *workload) add(p podLife, metric string, value func(*series.Sample), more ...string) {
	ofContainer := slices.Contains(more, "container")
	var samples []series.Sample
	for t := p.from; t < p.to; t += workloadInterval {
		s := series.Sample{T: t}
		if ofContainer {
			s.T += w.rng.Int64N(workloadInterval / 2)
		}
		value(&s)
		samples = append(samples, s)
	}

	ls := series.FromStrings(slices.Concat([]string{"__name__", metric}, p.labels, more)...)
	if p.to < workloadMillis && !ofContainer && !ls.IsDelta() && samples[0].FH == nil {
		samples = append(samples, series.Sample{T: p.to, V: staleMarker})
	}
	w.series = append(w.series, workloadSeries{labels: ls, samples: samples})
}
