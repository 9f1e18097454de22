package repair

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	compared, differing prometheus.Counter
	samples, bytes      prometheus.Counter
	failures, closed    prometheus.Counter
	answered, digesting prometheus.Counter
	reused              prometheus.Counter
}

func newMetrics(reg prometheus.Registerer, passed, gaps func() float64) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "barograph_repair_" + name, Help: help})
	}
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_repair_last_pass_seconds",
		Help: "Longest time since any data of this node was last compared with the other replicas; +Inf while some data has never been compared.",
	}, passed)
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_repair_gaps",
		Help: "Gaps of this node that are still to be repaired, including those reported by nodes that dropped hints for it.",
	}, gaps)
	return &metrics{
		compared:  counter("compared_total", "Comparisons with another replica, each of one time range of one shard."),
		differing: counter("differing_total", "Comparisons of a shard's time range in which another replica had different samples."),
		samples:   counter("samples_total", "Missing samples copied from other replicas."),
		bytes:     counter("bytes_total", "Encoded bytes copied from other replicas by anti-entropy repair."),
		failures:  counter("failures_total", "Comparisons and copies that failed; they are retried."),
		closed:    counter("closed_gaps_total", "Gaps of this node closed by repair."),
		answered:  counter("answered_total", "Checksums (digests) sent to other nodes for repair, one for each shard and time range."),
		reused:    counter("reused_checks_total", "Time ranges of shards that a replica did not read again, because this node had recently found all replicas equal."),
		digesting: counter("digest_seconds_total", "Time spent computing digests, for this node and for others."),
	}
}
