package site

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// metrics are those of an active site.
type metrics struct {
	shareFailures, fillFailures prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, s *Site) *metrics {
	f := promauto.With(reg)
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_site_missing_seconds",
		Help: "Total length of the time ranges that this active site still has to copy from the other one.",
	}, func() float64 { return s.cursor().Site.Pair.Missing().Seconds() })

	return &metrics{
		shareFailures: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_site_share_failures_total",
			Help: "Failed attempts of this active site to take over the silences, rule groups and deletions of the other one.",
		}),
		fillFailures: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_site_fill_failures_total",
			Help: "Failed attempts of this active site to copy missing samples from the other one.",
		}),
	}
}
