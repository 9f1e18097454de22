package notify

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/storage/base/metricvalue"
)

// maxLabels limits the values of the label alertmanager; further Alertmanagers share one.
const (
	maxLabels  = 100
	otherLabel = "other"
)

// Reasons for dropping alerts.
const (
	dropFull    = "full"    // the queue is full
	dropExpired = "expired" // they are too old
	dropRefused = "refused" // Alertmanager rejected them
	dropRemoved = "removed" // the Alertmanager was removed, or the node is shutting down
)

type metrics struct {
	sent, errors, dropped *prometheus.CounterVec
	length                *prometheus.GaugeVec
	latency               *prometheus.HistogramVec
	discovered, ignored   prometheus.Gauge
	unaddressed           prometheus.Counter

	mu struct {
		sync.Mutex
		users map[string]int // number of users of each label value
	}
}

func newMetrics(reg prometheus.Registerer, capacity int) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string, more ...string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, append([]string{"alertmanager"}, more...))
	}
	gauge := func(name, help string) prometheus.Gauge {
		return f.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
	}
	m := &metrics{
		sent:   counter("barograph_notifications_sent_total", "Alerts that the Alertmanager accepted."),
		errors: counter("barograph_notifications_errors_total", "Alerts that could not be sent to the Alertmanager. Most are retried."),
		dropped: counter("barograph_notifications_dropped_total",
			"Alerts dropped, by reason: the queue was full, they expired while the Alertmanager was unavailable, it rejected them, or it was removed.", "reason"),
		length: f.NewGaugeVec(prometheus.GaugeOpts{
			Name: "barograph_notifications_queue_length",
			Help: "Queued alerts for the Alertmanager.",
		}, []string{"alertmanager"}),
		latency: f.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "barograph_notifications_latency_seconds",
			Help:    "Time the Alertmanager took to accept alerts.",
			Buckets: prometheus.ExponentialBuckets(0.001, 4, 8),
		}, []string{"alertmanager"}),
		discovered: gauge("barograph_notifications_alertmanagers_discovered", "Alertmanagers that alerts are sent to."),
		ignored:    gauge("barograph_notifications_alertmanagers_ignored", "Discovered Alertmanagers beyond the limit, which get no alerts."),
		unaddressed: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_notifications_unaddressed_total",
			Help: "Alerts lost because Alertmanagers are configured, but discovery found none.",
		}),
	}
	gauge("barograph_notifications_queue_capacity", "Maximum number of queued alerts for each Alertmanager.").Set(float64(capacity))
	m.mu.users = map[string]int{}
	return m
}

// senderMetrics are the metrics of one Alertmanager.
type senderMetrics struct {
	all          *metrics
	label        string
	sent, errors prometheus.Counter
	dropped      map[string]prometheus.Counter // by reason
	length       prometheus.Gauge
	latency      prometheus.Observer
}

// of returns the metrics of an Alertmanager. They exist until end is called.
func (m *metrics) of(url string) *senderMetrics {
	m.mu.Lock()
	defer m.mu.Unlock()
	label := url
	if m.mu.users[label] == 0 && len(m.mu.users) >= maxLabels {
		label = otherLabel
	}
	m.mu.users[label]++
	s := &senderMetrics{
		all: m, label: label, sent: m.sent.WithLabelValues(label), errors: m.errors.WithLabelValues(label),
		dropped: map[string]prometheus.Counter{}, length: m.length.WithLabelValues(label), latency: m.latency.WithLabelValues(label),
	}
	for _, reason := range []string{dropFull, dropExpired, dropRefused, dropRemoved} {
		s.dropped[reason] = m.dropped.WithLabelValues(label, reason)
	}
	return s
}

// end removes the metrics, unless another Alertmanager shares them.
func (s *senderMetrics) end() {
	m := s.all
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.users[s.label]--; m.mu.users[s.label] > 0 {
		return
	}
	delete(m.mu.users, s.label)
	m.sent.DeleteLabelValues(s.label)
	m.errors.DeleteLabelValues(s.label)
	m.dropped.DeletePartialMatch(prometheus.Labels{"alertmanager": s.label})
	m.length.DeleteLabelValues(s.label)
	m.latency.DeleteLabelValues(s.label)
}

// Deliveries counts the alerts that were accepted, and those that could not be sent, by the URL of the Alertmanager.
func (n *Notifier) Deliveries() (sent, failed map[string]float64) {
	return metricvalue.ByLabel(n.metrics.sent), metricvalue.ByLabel(n.metrics.errors)
}

// Unaddressed counts the alerts that were lost because discovery had found no Alertmanager.
func (n *Notifier) Unaddressed() float64 { return metricvalue.Of(n.metrics.unaddressed) }
