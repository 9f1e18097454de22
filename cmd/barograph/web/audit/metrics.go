package audit

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	actions    *prometheus.CounterVec
	suppressed prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	m := &metrics{
		actions: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_audit_actions_total",
			Help: "Audited requests and signals, by outcome.",
		}, []string{"outcome"}),
		suppressed: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_audit_suppressed_records_total",
			Help: "Unsuccessful requests that the audit log only counted, because there were too many.",
		}),
	}
	for _, outcome := range []string{succeeded, denied, rejected, failed} {
		m.actions.WithLabelValues(outcome)
	}
	return m
}
