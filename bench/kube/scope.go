package kube

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// scope has the labels and the schedule that the series of a target or of an object share.
type scope struct {
	schedule
	cluster *Cluster
	labels  map[string]string
}

// metrics maps the names of metrics to their values.
type metrics map[string]signal

// target returns the scope of a new scrape target with pairs of label names and values.
func (c *Cluster) target(pairs ...string) scope {
	s := scope{
		lifetime: c.recent(), stride: 1, offset: c.random.Int64N(intervalMillis),
		cluster: c,
		labels:  map[string]string{"cluster": c.Examples["cluster"], "prometheus": "monitoring/k8s"},
	}
	return s.label(pairs...)
}

// label returns a copy of the scope with further pairs of label names and values.
func (s scope) label(pairs ...string) scope {
	s.labels = maps.Clone(s.labels)
	for pair := range slices.Chunk(pairs, 2) {
		s.labels[pair[0]] = pair[1]
	}
	return s
}

// withHistory returns a copy of the scope whose series begin at the start of the data.
func (s scope) withHistory() scope {
	s.first = scrapeAt(s.cluster.Start)
	return s
}

// export adds a series for each metric.
func (s scope) export(all metrics) {
	var encoded []byte
	for _, name := range slices.Sorted(maps.Keys(s.labels)) {
		encoded = appendLabel(encoded, name, s.labels[name])
	}

	c := s.cluster
	for _, name := range slices.Sorted(maps.Keys(all)) {
		c.series = append(c.series, series{schedule: s.schedule, name: name, labels: encoded, seed: c.random.Uint64(), value: all[name]})
	}
}

// exportAlike adds a series for each of several metrics with the same kind of values.
func (s scope) exportAlike(value signal, names ...string) {
	all := metrics{}
	for _, name := range names {
		all[name] = value
	}
	s.export(all)
}

// exportState adds a series with the value 1 for the current state, and one with the value 0 for each other state.
func (s scope) exportState(metric, label, current string, others ...string) {
	s.label(label, current).export(metrics{metric: fixed(1)})
	for _, state := range others {
		s.label(label, state).export(metrics{metric: fixed(0)})
	}
}

// histogram describes a classic histogram of durations.
type histogram struct {
	name      string
	bounds    []float64
	perSecond float64
	objective float64 // If it is not 0, the bucket with this bound and the count have history.
}

var defaultBounds = []float64{0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, math.Inf(1)}

// exportLatencies adds histograms with the default buckets.
func (s scope) exportLatencies(names ...string) {
	for _, name := range names {
		s.exportHistogram(histogram{name: name, bounds: defaultBounds, perSecond: 0.3})
	}
}

func (s scope) exportHistogram(h histogram) {
	// All series derive from one count, so that the buckets are cumulative.
	seed := s.cluster.random.Uint64()
	count := events(h.perSecond)
	median := 0.02 * magnitude(seed)

	for _, bound := range h.bounds {
		bucket := s.label("le", formatBound(bound))
		if bound == h.objective {
			bucket = bucket.withHistory()
		}
		slower := median * median / (median*median + bound*bound) // A log-logistic distribution.
		bucket.export(metrics{h.name + "_bucket": func(_ uint64, n int64) float64 { return math.Ceil(count(seed, n) * (1 - slower)) }})
	}

	s.export(metrics{h.name + "_sum": func(_ uint64, n int64) float64 { return count(seed, n) * median }})
	if h.objective != 0 {
		s = s.withHistory()
	}
	s.export(metrics{h.name + "_count": func(_ uint64, n int64) float64 { return count(seed, n) }})
}

// formatBound returns the le label as Prometheus 3 normalizes it.
func formatBound(bound float64) string {
	text := strconv.FormatFloat(bound, 'f', -1, 64)
	if math.IsInf(bound, 1) || strings.Contains(text, ".") {
		return text
	}
	return text + ".0"
}
