package server

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/storage/base/metricvalue"
)

// Metrics counts the connections and the memory for requests of all Servers of a node.
type Metrics struct {
	open, limit     prometheus.Gauge
	opened, refused prometheus.Counter

	memory, memoryLimit, waiting *prometheus.GaugeVec
	gaveWay                      *prometheus.CounterVec
}

// budgetMetrics are the metrics of one Budget.
type budgetMetrics struct {
	used, limit, waiting prometheus.Gauge
	full, stalled        prometheus.Counter
}

func (m *Metrics) budget(part string) budgetMetrics {
	return budgetMetrics{
		used: m.memory.WithLabelValues(part), limit: m.memoryLimit.WithLabelValues(part), waiting: m.waiting.WithLabelValues(part),
		full: m.gaveWay.WithLabelValues(part, "full"), stalled: m.gaveWay.WithLabelValues(part, "stalled"),
	}
}

// NewMetrics registers the metrics.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	f := promauto.With(reg)
	byPart := func(name, help string) *prometheus.GaugeVec {
		return f.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{"part"})
	}
	return &Metrics{
		open:   f.NewGauge(prometheus.GaugeOpts{Name: "barograph_http_connections", Help: "Open HTTP connections."}),
		limit:  f.NewGauge(prometheus.GaugeOpts{Name: "barograph_http_connections_limit", Help: "Maximum number of open HTTP connections."}),
		opened: f.NewCounter(prometheus.CounterOpts{Name: "barograph_http_connections_opened_total", Help: "HTTP connections accepted."}),
		refused: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_http_connections_refused_total", Help: "HTTP connections closed at once because the limit was reached.",
		}),

		memory:      byPart("barograph_http_request_memory_bytes", "Memory reserved for large requests, by part: heads, or bodies other than those of writes."),
		memoryLimit: byPart("barograph_http_request_memory_limit_bytes", "Limit of barograph_http_request_memory_bytes."),
		waiting:     byPart("barograph_http_request_memory_waiting", "Requests that are waiting for memory for their heads or bodies."),
		gaveWay: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_http_request_memory_refused_total",
			Help: "Requests refused for lack of memory for heads or bodies, by reason: full, or stalled while others were waiting.",
		}, []string{"part", "reason"}),
	}
}

// RefusedConnections counts the connections that were closed because the limit was reached.
func (m *Metrics) RefusedConnections() float64 { return metricvalue.Of(m.refused) }
