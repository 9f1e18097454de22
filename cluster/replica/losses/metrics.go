package losses

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct{ losses, failures prometheus.Counter }

func newMetrics(reg prometheus.Registerer) metrics {
	return metrics{
		losses: promauto.With(reg).NewCounter(prometheus.CounterOpts{
			Name: "barograph_repair_losses_total",
			Help: "Times that this node has found its write-ahead log, its store or its whole volume to be missing, corrupt or outdated after a start.",
		}),
		failures: promauto.With(reg).NewCounter(prometheus.CounterOpts{
			Name: "barograph_repair_stamp_failures_total",
			Help: "Failed attempts to exchange or save the stamps by which nodes detect a volume that was rolled back.",
		}),
	}
}
