package access

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	refused        [len(reasons)]prometheus.Counter
	passwordChecks prometheus.Counter
	users          prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	m := &metrics{
		passwordChecks: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_access_password_checks_total",
			Help: "Passwords that were checked with bcrypt, because they were wrong or not cached yet.",
		}),
		users: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_access_users",
			Help: "Users in barograph.access, including the anonymous one. It is 0 without that section.",
		}),
	}
	refused := f.NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_access_refused_requests_total",
		Help: "HTTP requests that access control has refused, by reason.",
	}, []string{"reason"})
	for i, r := range reasons {
		m.refused[i] = refused.WithLabelValues(r.label)
	}
	return m
}
