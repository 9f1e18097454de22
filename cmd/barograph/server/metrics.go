package server

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// Metrics counts the connections of all Servers of a node.
type Metrics struct {
	open, limit     prometheus.Gauge
	opened, refused prometheus.Counter
}

// NewMetrics registers the metrics.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	f := promauto.With(reg)
	return &Metrics{
		open:   f.NewGauge(prometheus.GaugeOpts{Name: "barograph_http_connections", Help: "Open HTTP connections."}),
		limit:  f.NewGauge(prometheus.GaugeOpts{Name: "barograph_http_connections_limit", Help: "Maximum number of open HTTP connections."}),
		opened: f.NewCounter(prometheus.CounterOpts{Name: "barograph_http_connections_opened_total", Help: "HTTP connections accepted."}),
		refused: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_http_connections_refused_total", Help: "HTTP connections closed at once because the limit was reached.",
		}),
	}
}
