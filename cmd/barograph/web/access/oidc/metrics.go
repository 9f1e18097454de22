package oidc

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	fetches, failures, unavailable prometheus.Counter
	keys                           prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) metrics {
	f := promauto.With(reg)
	return metrics{
		fetches: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_oidc_key_fetches_total", Help: "Attempts to fetch the keys of the identity provider.",
		}),
		failures: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_oidc_key_fetch_failures_total", Help: "Failed attempts to fetch the keys of the identity provider.",
		}),
		unavailable: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_oidc_unverifiable_tokens_total", Help: "Tokens that could not be verified because the keys were not fetched in time.",
		}),
		keys: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_oidc_keys", Help: "Keys of the identity provider that tokens are verified with.",
		}),
	}
}
