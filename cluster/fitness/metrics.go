package fitness

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	unfit, stall prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	return &metrics{
		unfit: promauto.With(reg).NewGauge(prometheus.GaugeOpts{
			Name: "barograph_node_unfit", Help: "1 while the disk is full or stalled or the node has yielded because its connections fail, and for a minute afterwards.",
		}),
		stall: promauto.With(reg).NewGauge(prometheus.GaugeOpts{
			Name: "barograph_node_disk_stall_seconds", Help: "Duration of the slowest pending write or sync, if that is more than a second.",
		}),
	}
}

func (m *metrics) set(own State, stall time.Duration) {
	m.stall.Set(stall.Seconds())
	if own == Fit {
		m.unfit.Set(0)
	} else {
		m.unfit.Set(1)
	}
}
