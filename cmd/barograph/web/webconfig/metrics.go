package webconfig

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	expiry                                 prometheus.Gauge
	failedHandshakes, plainHTTP, withdrawn prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	return &metrics{
		expiry: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_http_certificate_expiry_timestamp_seconds",
			Help: "Earliest expiry time in the certificate chain of the HTTP ports; 0 without TLS.",
		}),
		failedHandshakes: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_http_tls_handshake_failures_total",
			Help: "Failed TLS handshakes on the HTTP ports. Connections that send nothing, such as TCP probes, are not counted.",
		}),
		plainHTTP: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_http_plain_requests_total", Help: "Plain HTTP requests that were rejected with 503 because the port serves TLS.",
		}),
		withdrawn: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_http_connections_withdrawn_total",
			Help: "HTTP connections closed because the client's certificate expired, or the settings for client certificates changed.",
		}),
	}
}
