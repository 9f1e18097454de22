package ruler

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/metricvalue"
)

// groupLabel is the label for the name of a group, as in Prometheus.
const groupLabel = "rule_group"

type metrics struct {
	mu     sync.Mutex
	groups map[rules.Key]*groupMetrics

	evaluations  *prometheus.CounterVec
	failures     *prometheus.CounterVec
	iterations   *prometheus.CounterVec
	missed       *prometheus.CounterVec
	interval     *prometheus.GaugeVec
	lastAt       *prometheus.GaugeVec
	lastDuration *prometheus.GaugeVec
	lastRules    *prometheus.GaugeVec
	lastSamples  *prometheus.GaugeVec
	rules        *prometheus.GaugeVec
	duration     prometheus.Histogram
	took         prometheus.Histogram
	lateness     prometheus.Histogram

	seriesBytes prometheus.Gauge
	seriesLimit prometheus.Gauge
	retries     prometheus.Counter
	proposals   *prometheus.CounterVec
	batch       prometheus.Histogram
	assignments prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{groupLabel})
	}
	gauge := func(name, help string) *prometheus.GaugeVec {
		return f.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{groupLabel})
	}
	histogram := func(name, help string, buckets []float64) prometheus.Histogram {
		return f.NewHistogram(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets})
	}
	return &metrics{
		groups:      map[rules.Key]*groupMetrics{},
		evaluations: counter("barograph_rule_evaluations_total", "Rule evaluations on this node."),
		failures:    counter("barograph_rule_evaluation_failures_total", "Rule evaluations on this node that failed after all retries."),
		iterations:  counter("barograph_rule_group_iterations_total", "Scheduled evaluations of the group on this node, including skipped ones."),
		missed: counter("barograph_rule_group_iterations_missed_total",
			"Skipped evaluations: the group takes longer than its interval, or no node could evaluate it for longer than --rules.catch-up."),
		interval:     gauge("barograph_rule_group_interval_seconds", "Interval of a rule group that this node evaluates."),
		lastAt:       gauge("barograph_rule_group_last_evaluation_timestamp_seconds", "Timestamp of the group's last evaluation on this node."),
		lastDuration: gauge("barograph_rule_group_last_duration_seconds", "Duration of the group's last evaluation."),
		lastRules: gauge("barograph_rule_group_last_rule_duration_sum_seconds",
			"Total duration of all rules in the group's last evaluation, without writing the results."),
		lastSamples: gauge("barograph_rule_group_last_evaluation_samples", "Samples returned by the group's last evaluation."),
		rules:       gauge("barograph_rule_group_rules", "Rules of a group that this node evaluates."),
		duration: histogram("barograph_rule_evaluation_duration_seconds", "Duration of rule evaluations.",
			prometheus.ExponentialBuckets(0.001, 4, 9)),
		took: histogram("barograph_rule_group_duration_seconds", "Duration of rule group evaluations, including writing the results.",
			prometheus.ExponentialBuckets(0.001, 4, 9)),
		lateness: histogram("barograph_rule_group_lateness_seconds", "Delay of group evaluations. An evaluation is due 8 s after its timestamp, when "+
			"samples have arrived.",
			[]float64{0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 1800}),
		seriesBytes: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_rule_series_bytes",
			Help: "Memory for the series of the recording rules that this node evaluates.",
		}),
		seriesLimit: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_rule_series_limit_bytes",
			Help: "Limit of barograph_rule_series_bytes. A recording rule that would exceed it fails.",
		}),
		retries: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_rule_evaluation_retries_total",
			Help: "Retries of rule evaluations after a temporary error, such as unreachable shards.",
		}),
		proposals: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_rule_proposals_total",
			Help: "Raft proposals with evaluation results, by outcome: agreed, or failed and retried.",
		}, []string{"outcome"}),
		batch: histogram("barograph_rule_proposal_evaluations", "Group evaluations in one Raft proposal.", prometheus.ExponentialBuckets(1, 4, 6)),
		assignments: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_rule_assignments_total",
			Help: "Times this node, as the leader, assigned rule groups to nodes.",
		}),
	}
}

// groupMetrics are the metrics of one group.
type groupMetrics struct {
	evaluations, failures, iterations, missed                     prometheus.Counter
	interval, lastAt, lastDuration, lastRules, lastSamples, rules prometheus.Gauge
}

// group returns the metrics of a group; after forget they start at 0.
func (m *metrics) group(key rules.Key) *groupMetrics {
	m.mu.Lock()
	defer m.mu.Unlock()
	g := m.groups[key]
	if g == nil {
		name := key.String()
		g = &groupMetrics{
			evaluations: m.evaluations.WithLabelValues(name), failures: m.failures.WithLabelValues(name),
			iterations: m.iterations.WithLabelValues(name), missed: m.missed.WithLabelValues(name),
			interval: m.interval.WithLabelValues(name), lastAt: m.lastAt.WithLabelValues(name),
			lastDuration: m.lastDuration.WithLabelValues(name), lastRules: m.lastRules.WithLabelValues(name),
			lastSamples: m.lastSamples.WithLabelValues(name), rules: m.rules.WithLabelValues(name),
		}
		m.groups[key] = g
	}
	return g
}

// forget removes the metrics of a group.
func (m *metrics) forget(key rules.Key) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.groups, key)
	group := key.String()
	for _, c := range []*prometheus.CounterVec{m.evaluations, m.failures, m.iterations, m.missed} {
		c.DeleteLabelValues(group)
	}
	for _, g := range []*prometheus.GaugeVec{m.interval, m.lastAt, m.lastDuration, m.lastRules, m.lastSamples, m.rules} {
		g.DeleteLabelValues(group)
	}
}

// MissedIterations counts the skipped evaluations of each group that this node evaluates.
func (r *Ruler) MissedIterations() map[string]float64 { return metricvalue.ByLabel(r.metrics.missed) }
