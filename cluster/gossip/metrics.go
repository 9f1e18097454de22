package gossip

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/storage/base/metricvalue"
)

type metrics struct {
	members     [numStates]prometheus.Gauge
	packets     traffic
	streams     prometheus.Counter
	streamBytes traffic
	facts       prometheus.Gauge
	refused     prometheus.Counter
	joins       [2]prometheus.Counter // By result: failed, succeeded.
	unresolved  prometheus.Counter
	strangers   prometheus.Counter
	conflicts   prometheus.Counter

	keyMismatches prometheus.Counter
	falseDeaths   prometheus.Counter
}

// traffic counts messages and bytes by direction: received, sent. Streams have no messages.
type traffic struct {
	messages, bytes [2]prometheus.Counter
}

func (t *traffic) in(n int)  { t.count(0, n) }
func (t *traffic) out(n int) { t.count(1, n) }

func (t *traffic) count(direction, n int) {
	if c := t.messages[direction]; c != nil {
		c.Inc()
	}
	t.bytes[direction].Add(float64(n))
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	vec := func(name, help string, labels ...string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: "barograph_gossip_" + name, Help: help}, labels)
	}
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "barograph_gossip_" + name, Help: help})
	}
	members := f.NewGaugeVec(prometheus.GaugeOpts{
		Name: "barograph_gossip_members",
		Help: "Nodes of the cluster that this node knows, including itself, by state.",
	}, []string{"state"})
	packets := vec("packets_total", "Gossip packets (UDP), by direction.", "direction")
	bytes := vec("bytes_total", "Gossip traffic in bytes without headers, by transport and direction.", "over", "direction")
	joins := vec("joins_total", "Attempts to exchange state with a join address or a former member, by result.", "result")
	m := &metrics{
		streams: counter("streams_total", "Gossip streams (TCP) dialled or accepted."),
		facts: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_gossip_fact_bytes",
			Help: "Size of the gossip state: the keys and values that all nodes have published.",
		}),
		refused:     counter("refused_facts_total", "Published keys and values that were rejected because they were malformed or too large."),
		unresolved:  counter("unresolved_addresses_total", "Failed DNS lookups of join addresses."),
		strangers:   counter("refused_members_total", "Announcements of nodes that were rejected because they were malformed or there are too many nodes."),
		conflicts:   counter("identity_conflicts_total", "Announcements of a node ID from a second address."),
		falseDeaths: counter("false_deaths_total", "Times a node was declared dead and refuted it within seconds. The usual causes are CPU starvation and packet loss."),
		keyMismatches: counter("key_mismatches_total",
			"Gossip packets and streams with another encryption key, or with a key on one side only."),
		joins: [2]prometheus.Counter{joins.WithLabelValues("failed"), joins.WithLabelValues("done")},
	}
	for s := range m.members {
		m.members[s] = members.WithLabelValues(State(s).String())
	}
	for i, direction := range []string{"received", "sent"} {
		m.packets.messages[i] = packets.WithLabelValues(direction)
		m.packets.bytes[i] = bytes.WithLabelValues("packets", direction)
		m.streamBytes.bytes[i] = bytes.WithLabelValues("streams", direction)
	}
	return m
}

func observeExtension(reg prometheus.Registerer, e *extension) {
	promauto.With(reg).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_gossip_probe_extension_seconds",
		Help: "Extra time that this node waits for the response to a probe. It grows with the number of nodes, recent delays and false deaths.",
	}, func() float64 { return e.at(time.Now()).Seconds() })
}

// KeyMismatches counts the messages that could not be decrypted, or were not encrypted.
func (p *Pool) KeyMismatches() float64 { return metricvalue.Of(p.metrics.keyMismatches) }
