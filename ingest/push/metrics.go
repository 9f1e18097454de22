package push

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/storage/base/metricvalue"
)

// The limits, as the configuration file names them.
const (
	tooManyGroups = "max_groups"
	tooManySeries = "max_series"
	tooManyBytes  = "max_bytes"
)

type metrics struct {
	refused  map[string]prometheus.Counter // the children of refusals
	refusals *prometheus.CounterVec
	repeats  prometheus.Counter
	failures prometheus.Counter
	expired  prometheus.Counter

	unconfirmed prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, g *Gateway) *metrics {
	f := promauto.With(reg)
	refused := f.NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_push_refused_total",
		Help: "Pushes rejected by a limit, by its key under barograph.push.",
	}, []string{"limit"})
	m := &metrics{
		refused: map[string]prometheus.Counter{}, refusals: refused,
		repeats: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_push_repeated_samples_total",
			Help: "Samples stored again for idle pushed groups, and stale markers.",
		}),
		failures: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_push_repeat_failures_total",
			Help: "Failures to store pushed series again; retried after a second.",
		}),
		unconfirmed: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_push_postponed_repeats_total",
			Help: "Times that repeats of idle groups were postponed because the other nodes had not confirmed that this node owns them.",
		}),
		expired: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_push_expired_groups_total",
			Help: "Pushed groups that expired because of barograph.push.ttl.",
		}),
	}
	for _, l := range []string{tooManyGroups, tooManySeries, tooManyBytes} {
		m.refused[l] = refused.WithLabelValues(l)
	}
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_push_groups",
		Help: "Pushed groups that the node stores again at each interval until they are replaced, deleted or expire.",
	}, func() float64 {
		g.mu.RLock()
		defer g.mu.RUnlock()
		return float64(len(g.mu.groups))
	})
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_push_list_bytes",
		Help: "Size of the series lists of all pushed groups; limited by barograph.push.max_bytes.",
	}, func() float64 { return float64(g.opts.Lists.Bytes()) })
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_push_max_groups",
		Help: "Limit on barograph_push_groups: barograph.push.max_groups.",
	}, func() float64 {
		groups, _ := g.Usage()
		return float64(groups.Limit)
	})
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_push_max_list_bytes",
		Help: "Limit on barograph_push_list_bytes: barograph.push.max_bytes, or the cluster's ceiling if that is lower.",
	}, func() float64 {
		_, bytes := g.Usage()
		return float64(bytes.Limit)
	})
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_push_overlapping_series",
		Help: "Series that are in more than one of the node's pushed groups. Only the newest push of each is stored again.",
	}, func() float64 { return float64(g.groupOpts.Overlaps.Count()) })
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_push_waiting_requests",
		Help: "Pushes of new or changed groups that are waiting for admission.",
	}, func() float64 { return float64(g.waiting.Load()) })
	return m
}

// Refusals counts the pushes that a limit has rejected, by its key under barograph.push.
func (g *Gateway) Refusals() map[string]float64 { return metricvalue.ByLabel(g.metrics.refusals) }
