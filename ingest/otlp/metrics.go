package otlp

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	warnings         *prometheus.CounterVec
	labelCacheMisses prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	m := &metrics{warnings: promauto.With(reg).NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_otlp_warnings_total",
		Help: "Irregularities in metrics received by OTLP that were stored anyway.",
	}, []string{"warning"})}
	for _, w := range []warning{emptyMetric, collision, sumOfNothing, infinite, overlap, overwritten} {
		m.warnings.WithLabelValues(string(w))
	}

	m.labelCacheMisses = promauto.With(reg).NewCounter(prometheus.CounterOpts{
		Name: "barograph_otlp_label_cache_misses_total",
		Help: "Deltas whose labels had to be built to look for collisions, because their series was new or did not fit into the cache.",
	})
	return m
}

// observeCollisions counts the deltas that were lost.
func (m *metrics) observeCollisions(n int) {
	if n > 0 {
		m.warnings.WithLabelValues(string(overwritten)).Add(float64(n))
	}
}

// observe counts all other warnings of a request.
func (m *metrics) observe(d *decoder) {
	if d.overlapping > 0 {
		m.warnings.WithLabelValues(string(overlap)).Add(float64(d.overlapping))
	}
	for _, w := range d.warnings {
		m.warnings.WithLabelValues(string(w.of)).Add(float64(w.count))
	}
}
