package cluster

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// collector computes metrics from the state of the cluster at each scrape.
type collector struct {
	cluster *Cluster
	gauges  []gauge
}

type gauge struct {
	desc  *prometheus.Desc
	value func(*Status) int
}

var clockDesc = prometheus.NewDesc("barograph_cluster_clock_ahead_seconds",
	"How far this node's clock is ahead of the clocks of most live nodes.", nil, nil)

func newCollector(c *Cluster) *collector {
	one := func(name, help string, value func(*Status) int) gauge {
		return gauge{prometheus.NewDesc("barograph_cluster_"+name, help, nil, nil), value}
	}
	return &collector{cluster: c, gauges: []gauge{
		one("epoch", "Epoch of the current placement; 0 if there is none.", func(s *Status) int { return int(s.Epoch) }),
		one("moving_shards", "Shards with a replica that is being moved to another node.", func(s *Status) int { return s.Moving }),
		one("waiting_shards", "Shards with a replica whose move has not started yet.", func(s *Status) int { return s.Waiting }),
		one("thin_shards", "Under-replicated shards: those with fewer live replicas than the replication factor.", func(s *Status) int { return s.Thin }),
		one("unwritable_shards", "Shards with too few live replicas: writes to them fail.", func(s *Status) int { return s.Unwritable }),
		one("unreadable_shards", "Shards with too few live replicas: queries of their newest samples fail.", func(s *Status) int { return s.Unreadable }),
	}}
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(out chan<- *prometheus.Desc) {
	for _, g := range c.gauges {
		out <- g.desc
	}
	out <- clockDesc
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	var s Status
	if p := c.cluster.Placement(); p != nil {
		c.cluster.outlook(p).shards(&s)
	}
	for _, g := range c.gauges {
		out <- prometheus.MustNewConstMetric(g.desc, prometheus.GaugeValue, float64(g.value(&s)))
	}
	ahead, _ := c.cluster.clocks()
	out <- prometheus.MustNewConstMetric(clockDesc, prometheus.GaugeValue, ahead[c.cluster.Self()].Seconds())
}

func newCatchUps(reg prometheus.Registerer) *prometheus.CounterVec {
	return promauto.With(reg).NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_cluster_catch_ups_total",
		Help: "Times this node had to fetch a newer placement that another node was already using, by result: done in time, or failed.",
	}, []string{"result"})
}
