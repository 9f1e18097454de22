package summaries

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	bytes                          prometheus.Gauge
	hits, misses, refused, evicted prometheus.Counter
	bypassed                       prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	return &metrics{
		bytes: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_summaries_bytes",
			Help: "Memory of the cached summaries for long windows.",
		}),
		hits: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_summaries_hits_total",
			Help: "Parts whose summaries a selection found in the cache.",
		}),
		misses: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_summaries_misses_total",
			Help: "Parts that a selection had to read and summarize.",
		}),
		refused: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_summaries_refused_total",
			Help: "Summarized parts that were not cached, because the cache was full.",
		}),
		evicted: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_summaries_evicted_total",
			Help: "Parts whose summaries were evicted, because they were no longer used or the part was replaced.",
		}),
		bypassed: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_summaries_bypassed_total",
			Help: "Series in whole parts whose samples were read instead of a summary, for example because of late samples or deletions.",
		}),
	}
}
