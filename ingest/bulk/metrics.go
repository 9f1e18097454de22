package bulk

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type handlerMetrics struct {
	accepted prometheus.Counter
	rejected *prometheus.CounterVec
}

func newHandlerMetrics(reg prometheus.Registerer) *handlerMetrics {
	f := promauto.With(reg)
	m := &handlerMetrics{
		accepted: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_bulk_samples_total",
			Help: "Samples accepted as encoded chunks, from imports and restores, including those that were already stored.",
		}),
		rejected: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_bulk_rejected_samples_total",
			Help: "Samples in encoded chunks that were rejected, by reason.",
		}, []string{"reason"}),
	}
	for _, why := range rejectionReasons {
		m.rejected.WithLabelValues(why.Name())
	}
	return m
}

func (m *handlerMetrics) observe(r *Result) {
	m.accepted.Add(float64(r.Samples))
	for _, why := range rejectionReasons {
		if rej := r.rejection(why.ID()); rej != nil {
			m.rejected.WithLabelValues(why.Name()).Add(float64(rej.Samples))
		}
	}
}

type clusterMetrics struct{ missed, retries prometheus.Counter }

func newClusterMetrics(reg prometheus.Registerer) *clusterMetrics {
	f := promauto.With(reg)
	return &clusterMetrics{
		missed: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_bulk_missed_total",
			Help: "Times that a replica missed an acknowledged import of chunks. It has a gap until repair has copied the samples.",
		}),
		retries: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_bulk_retries_total",
			Help: "Imports of chunks that were repeated because a replica knew of a newer placement or deletion.",
		}),
	}
}
