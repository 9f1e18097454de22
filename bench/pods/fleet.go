package pods

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
)

const (
	podsPerWorkload = 5
	tailMetrics     = 3 // of each pod
	histogramName   = "http_request_duration_seconds"
)

var (
	bounds = []string{"0.05", "0.1", "0.25", "0.5", "2.5", "+Inf"}
	roles  = []string{"api", "worker", "cache", "db", "gateway", "cron", "web", "queue"}
	routes = []string{"/api/v1/orders", "/api/v1/users/:id", "/healthz"}
)

// Shape has the properties of a fleet, other than its size.
type Shape struct {
	Seed       uint64
	Namespaces int
	Extra      int     // labels of each pod beyond the usual ones
	Length     int     // of the values of those labels
	Names      int     // metric names in the long tail
	Churn      float64 // share of the pods that are replaced in half an hour
	Noise      float64 // share of the gauges in the long tail that use all digits of a float
}

// ParseShape parses the name of a shape and any overrides, as in "kube,churn=0.5,extra=6". The seed chooses the shape "random".
func ParseShape(text string, seed uint64) (Shape, error) {
	rng := rand.New(rand.NewPCG(seed, 0))
	between := func(low, high float64) float64 { return math.Round(100*(low+rng.Float64()*(high-low))) / 100 }
	name, overrides, _ := strings.Cut(text, ",")
	s, known := map[string]Shape{
		"kube":   {seed, 20, 2, 16, 1500, 0.25, 0.3},
		"wordy":  {seed, 60, 10, 40, 5000, 0.1, 0.3},
		"flat":   {seed, 4, 0, 8, 50, 0.02, 0.9},
		"random": {seed, int(between(4, 80)), int(between(0, 8)), int(between(6, 48)), int(between(50, 5000)), between(0.02, 0.6), between(0, 1)},
	}[name]
	if !known {
		return s, fmt.Errorf("invalid shape %q: must be kube, wordy, flat or random", name)
	}

	fields := map[string]any{"namespaces": &s.Namespaces, "extra": &s.Extra, "length": &s.Length, "names": &s.Names, "churn": &s.Churn, "noise": &s.Noise}
	for override := range strings.FieldsFuncSeq(overrides, func(r rune) bool { return r == ',' }) {
		key, value, _ := strings.Cut(override, "=")
		if fields[key] == nil || json.Unmarshal([]byte(value), fields[key]) != nil {
			return s, fmt.Errorf("invalid override %q: must set namespaces, extra, length, names, churn or noise to a number", override)
		}
	}

	if s.Namespaces < 2 || s.Names < tailMetrics || s.Length < 1 {
		return s, fmt.Errorf("invalid shape %q: it needs at least 2 namespaces, %d names and a length of 1", text, tailMetrics)
	}
	return s, nil
}

// Namespace returns the name of the namespace with a number.
func (s Shape) Namespace(n int) string {
	n %= s.Namespaces
	return fmt.Sprintf("%s-%s%d", []string{"prod", "staging", "team"}[n%3], word(mix(s.Seed)+uint64(n), 5), n)
}

// Fleet has the pods that run during some rounds of scrapes.
type Fleet struct {
	Pods        []*Pod
	Rounds      int
	first, step int64 // milliseconds
}

// NewFleet returns a fleet in which a number of pods run at any time. Each round replaces a pod with the probability churn.
func NewFleet(shape Shape, running, rounds int, churn float64) *Fleet {
	f, rng := &Fleet{Rounds: rounds}, rand.New(rand.NewPCG(shape.Seed, 1))
	for place := range running {
		for from, generation := 0, 0; from < rounds; generation++ {
			p := newPod(shape, place, generation)
			p.From, p.Until = from, from+1
			for p.Until < rounds && rng.Float64() >= churn {
				p.Until++
			}
			f.Pods, from = append(f.Pods, p), p.Until
		}
	}
	return f
}

// Schedule sets the time of the last round, and the interval between rounds.
func (f *Fleet) Schedule(last time.Time, interval time.Duration) {
	f.step = interval.Milliseconds()
	f.first = last.UnixMilli() - int64(f.Rounds-1)*f.step
}

// At returns the time of a round in milliseconds.
func (f *Fleet) At(round int) int64 { return f.first + int64(round)*f.step }

// End returns the time of the last round in milliseconds.
func (f *Fleet) End() int64 { return f.At(f.Rounds - 1) }

// UseNativeHistograms replaces the series of each pod by a native histogram for each route, named rpc_latency_seconds.
func (f *Fleet) UseNativeHistograms() {
	for _, p := range f.Pods {
		p.Series = nil
		for _, route := range routes {
			p.add("rpc_latency_seconds", nativeHistogram, "job", p.workload, "instance", p.instance, "route", route, "code", "200")
		}
	}
}

// Pod is a process that is scraped from one round until before another.
type Pod struct {
	Name, Namespace, Role string
	Series                []Series
	From, Until           int

	workload, node, uid, instance string
	extra                         []string // names and values of labels
	seed                          uint64
}

// newPod returns one of the pods that follow each other in a place.
func newPod(shape Shape, place, generation int) *Pod {
	number := place / podsPerWorkload
	workloadSeed := mix(mix(shape.Seed) + uint64(number) + 1)
	p := &Pod{Namespace: shape.Namespace(number), Role: roles[number%len(roles)], seed: mix(mix(workloadSeed+uint64(place)) + uint64(generation))}
	p.workload, p.uid = word(workloadSeed, 6)+"-"+p.Role, word(p.seed+1, 36)
	p.Name = p.workload + "-" + word(workloadSeed+2, 9) + "-" + word(p.seed, 7)
	p.node = fmt.Sprintf("ip-10-%d-%d-17.eu-west-1.compute.internal", place/30/250, place/30%250)
	p.instance = fmt.Sprintf("10.%d.%d.%d:8080", generation%250, place/250, place%250)

	// Each extra label has more distinct values than the one before.
	for i := range uint64(max(shape.Extra, 0)) {
		p.extra = append(p.extra, "label_"+word(i, 8), word(mix(workloadSeed+i)%(3+40*i), shape.Length))
	}

	p.addKubernetesSeries()
	p.addServerSeries()
	p.add("target_info", one, "job", p.workload, "instance", p.instance, "service_version", fmt.Sprint("1.", workloadSeed%9))

	// The pods of a workload share some metrics of the long tail.
	for i := range uint64(tailMetrics) {
		n, k := (workloadSeed%uint64(shape.Names)*tailMetrics+i)%uint64(shape.Names), gauge
		if float64(mix(n)%100) < 100*shape.Noise {
			k = noisyGauge
		}
		p.add(fmt.Sprintf("app_%s_%s", word(n, 10), []string{"bytes", "ratio", "errors"}[n%3]), k, "job", p.workload, "instance", p.instance)
	}
	return p
}

func (p *Pod) addKubernetesSeries() {
	const job = "kube-state-metrics"
	p.add("kube_pod_info", one, "job", job, "uid", p.uid, "created_by_kind", "ReplicaSet", "created_by_name", p.workload, "pod_ip", p.instance)
	p.add("kube_pod_status_phase", one, "job", job, "uid", p.uid, "phase", "Running")
	for _, phase := range []string{"Pending", "Failed", "Succeeded", "Unknown"} {
		p.add("kube_pod_status_phase", zero, "job", job, "uid", p.uid, "phase", phase)
	}

	for _, container := range []string{"app", "istio-proxy"} {
		id := "/kubepods/burstable/pod" + p.uid + "/" + word(p.seed+uint64(len(container)), 64)
		pairs := []string{"job", "kubelet", "container", container, "id", id, "image", "registry.example.org/" + p.workload + ":1.4"}
		p.add("container_cpu_usage_seconds_total", floatCounter, pairs...)
		p.add("container_memory_working_set_bytes", gauge, pairs...)
	}
}

func (p *Pod) addServerSeries() {
	for _, route := range routes {
		for _, code := range []string{"200", "503"} {
			p.add("http_requests_total", counter, "job", p.workload, "instance", p.instance, "route", route, "code", code)
		}
	}

	// The buckets and the count share their seed, so that none is ever below the one before it.
	rate := 1 + float64(p.seed%1e4)/100
	for i, bound := range bounds {
		bucket := p.add(histogramName+"_bucket", counter, "job", p.workload, "instance", p.instance, "le", bound)
		bucket.seed, bucket.rate = p.seed, rate*float64(i+1)
	}
	count := p.add(histogramName+"_count", counter, "job", p.workload, "instance", p.instance)
	count.seed, count.rate = p.seed, rate*float64(len(bounds))
	p.add(histogramName+"_sum", floatCounter, "job", p.workload, "instance", p.instance)
}

// add adds a series with the labels of the pod and some more. The result is valid until the next call.
func (p *Pod) add(name string, k kind, pairs ...string) *Series {
	common := []string{"__name__", name, "cluster", "eu-1", "namespace", p.Namespace, "pod", p.Name, "node", p.node}
	seed := mix(p.seed + uint64(len(p.Series)) + 7)
	p.Series = append(p.Series, Series{labels.FromStrings(slices.Concat(common, p.extra, pairs)...), k, seed, 1 + float64(seed%1e6)/3e3})
	return &p.Series[len(p.Series)-1]
}

// Series is a series of a pod.
type Series struct {
	Labels labels.Labels
	kind   kind
	seed   uint64
	rate   float64 // scales the values
}

// kind is the way in which the values of a series change.
type kind int

const (
	zero kind = iota
	one
	counter
	floatCounter // with six decimals
	gauge        // in pages of 4096 bytes
	noisyGauge
	nativeHistogram
)

// Value returns the value of a series of floats in a round.
func (s Series) Value(round int) float64 {
	jitter := float64(mix(s.seed+uint64(round))>>11) / (1 << 53) // below 1, so counters never fall
	switch s.kind {
	case zero:
		return 0
	case one:
		return 1
	case counter:
		return math.Floor(s.rate * (float64(round+100) + jitter))
	case floatCounter:
		return math.Floor(s.rate*(float64(round+100)+jitter)*1e4) / 1e6
	case gauge:
		return 4096 * math.Floor(s.rate*100+jitter*40)
	}
	return s.rate * (1 + jitter)
}

// observations returns the counts of some buckets in a round, their total, and the sum of the observed values. The middle buckets
// grow fastest.
func observations(seed uint64, round, buckets int) (counts []uint64, total uint64, sum float64) {
	for i := range uint64(buckets) {
		rate := 1 + min(i, uint64(buckets)-i)*(seed%7+1)
		counts = append(counts, rate*uint64(round+10)+mix(seed+i+uint64(round)<<8)%rate)
		total += counts[i]
	}
	return counts, total, float64(total) * 0.1371
}

// Letters are the characters of generated names. As in Kubernetes, there are no vowels.
const Letters = "bcdfghjklmnpqrstvwxz2456789"

func word(seed uint64, length int) string {
	text := make([]byte, length)
	for i := range text {
		text[i] = Letters[mix(seed+uint64(i)*0x9e3779b97f4a7c15)%uint64(len(Letters))]
	}
	return string(text)
}

// mix is the finalizer of SplitMix64, which turns similar numbers into unrelated ones.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
