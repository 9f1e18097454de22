package outbox

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/storage/base/metricvalue"
)

type metrics struct {
	bytes     prometheus.Gauge
	kept      prometheus.Counter
	delivered prometheus.Counter
	givenUp   prometheus.Counter
	refused   prometheus.Counter
	damaged   prometheus.Counter
	waiting   prometheus.Gauge
}

func newMetrics() *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "barograph_outbox_" + name, Help: help})
	}
	return &metrics{
		bytes: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_outbox_bytes", Help: "Size of the hints (hinted handoff) that are stored on disk for nodes that were unavailable.",
		}),
		kept:      counter("samples_total", "Samples stored as hints for nodes that were unavailable."),
		delivered: counter("delivered_samples_total", "Samples delivered by hinted handoff."),
		givenUp:   counter("given_up_bytes_total", "Bytes of hints dropped because the outbox for a peer or the disk was full. Anti-entropy repair restores those samples."),
		refused:   counter("refused_samples_total", "Samples that could not be stored as hints because of a full disk or a disk error."),
		damaged:   counter("damaged_segments_total", "Corrupt outbox segments."),
		waiting: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_outbox_waiting", Help: "1 while the outbox is paused because the disk is full.",
		}),
	}
}

// register registers the metrics, including the number of peers and whether the disk is full.
func (m *metrics) register(reg prometheus.Registerer, peers, full func() float64) {
	reg.MustRegister(m.bytes, m.kept, m.delivered, m.givenUp, m.refused, m.damaged, m.waiting, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_outbox_peers", Help: "Nodes for which this node has undelivered or dropped hints.",
	}, peers), prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_outbox_full", Help: "1 while the disk is nearly full, so that no hints are stored and writes that need them are rejected.",
	}, full))
}

// Health is the state of an Outbox from which a node detects its problems.
type Health struct {
	// Full is set while no hints are stored for lack of space, and Paused while a write waits for space.
	Full, Paused bool
	// DroppedBytes counts the bytes of the hints that were given up.
	DroppedBytes float64
}

// Health checks the free space, and returns the current state.
func (o *Outbox) Health() Health {
	return Health{Full: o.isFull() != 0, Paused: metricvalue.Of(o.metrics.waiting) != 0, DroppedBytes: metricvalue.Of(o.metrics.givenUp)}
}
