package fanout

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	hedges  *prometheus.CounterVec
	instead prometheus.Counter
	missing prometheus.Counter
	replans *prometheus.CounterVec

	delegated *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	return &metrics{
		replans: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_fanout_replans_total",
			Help: "Queries that were planned again, by reason or result: a node had a newer placement (done), a node lacks samples (gap), the newer " +
				"placement could not be fetched (failed), too many retries (refused).",
		}, []string{"result"}),
		hedges: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_fanout_hedges_total",
			Help: "Hedged requests to other nodes because one was slow, by result: sent, answered first (won), or not sent because too many were in " +
				"progress (refused).",
		}, []string{"result"}),
		delegated: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_fanout_delegated_parts_total",
			Help: "Parts of queries delegated to a replica to be merged with other replicas because of gaps, by result: merged, failed, or " +
				"abandoned because it was slow (slow).",
		}, []string{"result"}),
		instead: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_fanout_replaced_parts_total",
			Help: "Parts of queries that were retried on other nodes because one had failed.",
		}),
		missing: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_fanout_missing_parts_total",
			Help: "Parts of queries that no node could answer.",
		}),
	}
}
