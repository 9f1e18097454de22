package forward

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	stored, moved, failed prometheus.Counter
	bytes, hedges, probes prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, suspects func() float64) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "barograph_forward_" + name, Help: help})
	}
	requests := f.NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_forward_requests_total",
		Help: "Writes forwarded to a coordinator, by outcome: stored, moved (it is no longer a replica) or failed. The last two are retried on another replica.",
	}, []string{"outcome"})
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_forward_suspect_coordinators",
		Help: "Coordinators that this node avoids because a forwarded write failed or was late.",
	}, suspects)
	return &metrics{
		stored: requests.WithLabelValues("stored"), moved: requests.WithLabelValues("moved"), failed: requests.WithLabelValues("failed"),
		bytes:  counter("sent_bytes_total", "Bytes forwarded to coordinators."),
		hedges: counter("hedges_total", "Forwarded writes that were also sent to another replica because the coordinator was late."),
		probes: counter("probes_total", "Copies of writes sent to a suspect coordinator to find out whether it has recovered."),
	}
}
