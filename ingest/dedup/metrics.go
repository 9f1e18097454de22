package dedup

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	elections *prometheus.CounterVec
	left      *prometheus.CounterVec
	failed    prometheus.Counter
	without   prometheus.Counter
	recycled  prometheus.Counter
	again     prometheus.Counter
	givenUp   prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, e *Elections) *metrics {
	f := promauto.With(reg)
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_dedup_pairs",
		Help: "HA pairs with an elected replica.",
	}, func() float64 { return float64(e.table.len()) })
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_dedup_origins",
		Help: "Replicas of HA pairs in the cache.",
	}, func() float64 { return float64(e.origins.len()) })
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_dedup_kept_bytes",
		Help: "Bytes of buffered requests of standby replicas.",
	}, func() float64 { return float64(e.kept.size()) })
	return &metrics{
		elections: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_dedup_elections_total",
			Help: "Changes of the elected replica of HA pairs, by cluster, or by USER/CLUSTER for a scoped user. Only the first 100 of each kind have a label value of their own.",
		}, []string{"cluster"}),
		left: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_dedup_left_out_samples_total",
			Help: "Samples and histograms of standby replicas that were not stored, by cluster, or by USER/CLUSTER for a scoped user. Only the first 100 of each kind have a label value of their own.",
		}, []string{"cluster"}),
		failed: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_dedup_failed_proposals_total",
			Help: "Proposals about HA pairs that got no quorum in time.",
		}),
		without: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_dedup_unconfirmed_total",
			Help: "Batches accepted from an elected replica that had been silent, without a quorum to confirm that it is still elected.",
		}),
		recycled: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_dedup_forgotten_origins_total",
			Help: "Replicas of HA pairs evicted because the cache was full; the labels of their series are parsed again.",
		}),
		again: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_dedup_kept_written_total",
			Help: "Buffered requests of standby replicas that were written after a failover, or to fill a gap of the elected replica.",
		}),
		givenUp: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_dedup_kept_given_up_total",
			Help: "Buffered requests of standby replicas that were dropped for lack of room, because they were too old, or because their user was removed.",
		}),
	}
}
