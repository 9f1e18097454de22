package trust

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// metrics of a Store. Those that do not apply are nil.
type metrics struct {
	own, authority prometheus.Gauge
	keys           prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer, tls bool) *metrics {
	f := promauto.With(reg)
	expiry := f.NewGaugeVec(prometheus.GaugeOpts{
		Name: "barograph_trust_certificate_expiry_timestamp_seconds",
		Help: "Expiry time of the certificate presented to other nodes, and the earliest of the CA certificates that it depends on; absent without certificates.",
	}, []string{"certificate"})
	m := &metrics{keys: f.NewGauge(prometheus.GaugeOpts{
		Name: "barograph_trust_gossip_keys",
		Help: "Gossip encryption keys in use; 0 means that gossip is not encrypted.",
	})}
	if tls {
		m.own, m.authority = expiry.WithLabelValues("own"), expiry.WithLabelValues("authority")
	}
	return m
}

func (m *metrics) set(to *material) {
	m.keys.Set(float64(len(to.keys)))
	if m.own != nil {
		own, authority := to.ends()
		m.own.Set(float64(own.Unix()))
		m.authority.Set(float64(authority.Unix()))
	}
}
