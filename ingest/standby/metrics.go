package standby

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

	mirrorFailures prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, s *State) *metrics {
	f := promauto.With(reg)
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_follow_lag_seconds",
		Help: "Replication lag: how far the newest samples of this standby are behind its region. NaN until it has received samples.",
	}, func() float64 { return lag(s.Cursor(), time.Now()) })
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_follow_owed_seconds",
		Help: "Replication backlog: the total length of the time ranges that this standby still has to read from its region.",
	}, func() float64 { return s.Cursor().BacklogLength().Seconds() })
	m := &metrics{
		rounds: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_follow_rounds_total",
			Help: "Polls of the region for changes, by result.",
		}, []string{"result"}),
		samples: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_follow_samples_total",
			Help: "Samples that this standby has received from its region and stored, including repeated ones.",
		}),
		received: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_follow_received_bytes_total",
			Help: "Bytes that this standby has received from its region.",
		}),
		rejected: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_follow_rejected_samples_total",
			Help: "Samples from the region that this standby rejected, by reason.",
		}, []string{"reason"}),
		mirrorFailures: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_follow_catalog_failures_total",
			Help: "Failed attempts of this standby to replicate the rule groups and pushed groups of its region.",
		}),
	}
	for r := range ingest.Reasons { // So rate sees the first ones, too.
		m.rejected.WithLabelValues(r.Name())
	}
	return m
}
