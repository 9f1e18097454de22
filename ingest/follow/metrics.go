package follow

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/ingest"
)

type metrics struct {
	rounds   *prometheus.CounterVec
	samples  prometheus.Counter
	received prometheus.Counter
	rejected *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer, s *State) *metrics {
	f := promauto.With(reg)
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_follow_lag_seconds",
		Help: "How far the newest samples of this copy are behind its region. NaN before it has any.",
	}, func() float64 { return lag(s.Cursor(), time.Now()) })
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_follow_owed_seconds",
		Help: "Length of the times for which this copy still has to read samples of its region.",
	}, func() float64 { return s.Cursor().Lacks().Seconds() })
	m := &metrics{
		rounds: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_follow_rounds_total",
			Help: "Questions to the region for its changes, by result.",
		}, []string{"result"}),
		samples: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_follow_samples_total",
			Help: "Samples received from the region and stored. Samples that are received again count again.",
		}),
		received: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_follow_received_bytes_total",
			Help: "Bytes received from the region.",
		}),
		rejected: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_follow_rejected_samples_total",
			Help: "Samples of the region that this copy does not store, by the reason.",
		}, []string{"reason"}),
	}
	for r := range ingest.Reasons { // So rate sees the first ones, too.
		m.rejected.WithLabelValues(r.Name())
	}
	return m
}
