package move

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	bytes, samples, shards prometheus.Counter
	failures, anew         prometheus.Counter
	filling, left          prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "barograph_move_" + name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return f.NewGauge(prometheus.GaugeOpts{Name: "barograph_move_" + name, Help: help})
	}
	return &metrics{
		bytes:    counter("bytes_total", "Encoded bytes of samples copied from other nodes for moved shards."),
		samples:  counter("samples_total", "Samples copied from other nodes for moved shards."),
		shards:   counter("shards_total", "Shards whose copy to this node was completed."),
		failures: counter("failures_total", "Failures to copy a time range of a shard, or to update the placement afterwards; both are retried."),
		anew:     counter("restarts_total", "Copies that started over because they may have missed a write."),
		filling:  gauge("filling_shards", "Shards being copied to this node."),
		left:     gauge("left_days", "Days of samples still to be copied for the shards that are moving to this node."),
	}
}
