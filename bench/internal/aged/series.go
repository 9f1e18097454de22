package aged

import (
	"crypto/sha256"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	seriesPerPod   = 3
	podsPerService = 4
	podsPerMachine = 30
	namespaces     = 20
	// chunkSamples is the length of the chunks of a flush, at the usual interval.
	chunkSamples = 480
)

type kind int

const (
	counter kind = iota
	gauge
	info
	latencies
)

// source is a series, without its chunks.
type source struct {
	chunk.Series
	kind kind
	life series.Span
	// machine decides when in each interval the series is scraped.
	machine int
}

// with returns a series of the same target.
func (s source) with(k kind, name string, pairs []string) source {
	s.kind = k
	s.Labels = series.FromStrings(slices.Concat(pairs, []string{"__name__", name, "cluster", "prod"})...)
	s.Fingerprint = s.Labels.Fingerprint()
	return s
}

// sources returns the series that live in a period.
func (h History) sources(period series.Span) (all []source) {
	for i := range h.Lasting {
		target := source{life: series.Span{Mint: h.Span().Mint, Maxt: math.MaxInt64}, machine: i / 2}
		pairs := []string{"job", "node-exporter", "instance", fmt.Sprintf("worker-%d:9100", target.machine)}
		if i%2 == 0 {
			all = append(all, target.with(counter, "node_cpu_seconds_total", pairs))
		} else {
			all = append(all, target.with(gauge, h.gaugeName(i), pairs))
		}
	}

	// Pods start at times that are spread over the day, so those of the previous day may still be running.
	interval := h.Interval.Milliseconds()
	for midnight := max(period.Mint-dayMillis, h.Span().Mint); midnight <= period.Maxt; midnight += dayMillis {
		for pod := range h.Pods {
			start := midnight + int64(pod)*(dayMillis/interval)/int64(h.Pods)*interval
			life := series.Span{Mint: start, Maxt: start + h.PodLife.Milliseconds() - 1}
			if life.Overlaps(period) {
				all = append(all, h.podSources(pod, life)...)
			}
		}
	}
	return all
}

// gaugeName returns the metric of a lasting gauge. The sizes of the metrics follow Zipf's law.
func (h History) gaugeName(i int) string {
	const name = "node_memory_MemAvailable_bytes"
	if rank := int(math.Pow(float64(max(h.Metrics, 0)+1), float64(i)/float64(h.Lasting))); rank > 1 {
		return fmt.Sprint(name, "_", rank)
	}
	return name
}

// PodAt returns the name of a pod that starts at a midnight (UTC).
func (h History) PodAt(midnight int64) string {
	return string(h.podSources(0, series.Span{Mint: midnight})[0].Labels.Get("pod"))
}

func (h History) podSources(pod int, life series.Span) []source {
	generation := int(life.Mint / dayMillis)
	target := source{life: life, machine: (pod + generation) % (h.Pods/podsPerMachine + 1)}

	service := fmt.Sprint("service-", pod/podsPerService)
	replicaSet := service + "-" + hash(service, generation)[:10]
	id := hash(h.Seed, pod, generation)
	uid := id[:8] + "-" + id[8:12] + "-" + id[12:16] + "-" + id[16:20] + "-" + id[20:32]
	containerID := hash(id)

	// A suffix that is all random would give some pods the same name, on which joins fail.
	name := fmt.Sprintf("%s-%s%d", replicaSet, id[32:36], pod%podsPerService)

	common := []string{
		"namespace", fmt.Sprint("team-", pod/podsPerService%namespaces), "pod", name,
		"node", fmt.Sprintf("worker-%d.compute.example", target.machine),
	}
	state := slices.Concat(common, []string{
		"job", "kube-state-metrics", "uid", uid, "created_by_kind", "ReplicaSet", "created_by_name", replicaSet,
		"priority_class", fmt.Sprint("class-", pod%3),
	})
	container := slices.Concat(common, []string{
		"job", "kubelet", "metrics_path", "/metrics/cadvisor", "instance", fmt.Sprintf("worker-%d:10250", target.machine),
		"name", containerID, "container", "main", "image", fmt.Sprintf("images.example/%s:1.%d", service, generation/7),
		"id", "/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod" + uid + ".slice/cri-containerd-" + containerID + ".scope",
	})
	third := target.with(gauge, "container_memory_working_set_bytes", container)
	if h.Histograms {
		third = target.with(latencies, "http_request_duration_seconds", common)
	}
	return []source{
		target.with(info, "kube_pod_info", state),
		target.with(counter, "container_cpu_usage_seconds_total", container),
		third,
	}
}

func hash(of ...any) string { return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendln(nil, of...))) }

// samples calls emit with the samples that a series has in a period, at most limit at a time. The last one of its life is a
// stale marker. emit may not keep the slices.
func (h History) samples(s source, period series.Span, limit int, emit func(times []int64, values []float64)) {
	const phases = 50
	interval := h.Interval.Milliseconds()
	span := s.life.Intersect(period)

	// Scrapes are spread over the last minute of each interval, so that selectors at whole intervals find sparse samples too.
	spread := min(h.Interval, time.Minute).Milliseconds()
	first := series.Aligned(span.Mint, interval).Mint + interval - spread + int64(1+s.machine%phases)*spread/(phases+1)
	if first < span.Mint {
		first += interval
	}

	var random rand.PCG
	size := min(int64(limit), (span.Maxt-span.Mint)/interval+1)
	times, values := make([]int64, 0, size), make([]float64, 0, size)
	for t := first; t <= span.Maxt; t += interval {
		// Each day has its own seed, so that the values do not depend on the division into periods.
		if t == first || t%dayMillis < interval {
			random.Seed(h.Seed^uint64(s.Fingerprint), uint64(t))
		}

		v := s.valueAt(t, interval, random.Uint64())
		if t+interval > s.life.Maxt {
			v = math.Float64frombits(value.StaleNaN)
		}
		times, values = append(times, t), append(values, v)

		if len(times) == limit || t+interval > span.Maxt {
			emit(times, values)
			times, values = times[:0], values[:0]
		}
	}
}

// chunks returns the samples that a series has in a period.
func (h History) chunks(s source, period series.Span) (chunks []chunk.Chunk) {
	if s.kind == latencies {
		return h.histogramChunks(s, period)
	}
	h.samples(s, period, chunkSamples, func(times []int64, values []float64) {
		c, _ := chunk.EncodeFloats(nil, times, values)
		chunks = append(chunks, c)
	})
	return chunks
}

// valueAt does not depend on earlier values, so that periods can be generated in any order.
func (s source) valueAt(t, interval int64, random uint64) float64 {
	switch s.kind {
	case counter:
		// It uses a twentieth of a core. The noise is less than the increase in an interval, so it never falls.
		usedMillis := (t - s.life.Mint + int64(random%uint64(interval/4))) / 20
		return float64(usedMillis) / 1000
	case gauge:
		const pageBytes = 4096
		return float64(1<<30 + random%128*pageBytes)
	default:
		return 1
	}
}
