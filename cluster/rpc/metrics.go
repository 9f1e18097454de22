package rpc

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// limit is the kind of a limit that was reached.
type limit int

const (
	limitStreams limit = iota
	limitRequests
	limitConns
	limitPeerConns
	limitMessage
	limitRaw
	numLimits
)

type metrics struct {
	links     [2][numClasses]prometheus.Gauge    // by side
	raws      [2]prometheus.Counter              // by side
	refusals  [2][numRefusals]prometheus.Counter // by side
	failed    [2]prometheus.Counter              // handshakes, by side
	dials     prometheus.Counter
	dialFails prometheus.Counter
	backoffs  prometheus.Counter
	lost      [numLosses]prometheus.Counter
	limits    [numLimits]prometheus.Counter
	received  prometheus.Counter
	sent      prometheus.Counter
	panics    prometheus.Counter
	running   prometheus.Gauge
	requests  *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "barograph_rpc_" + name, Help: help})
	}
	counters := func(name, help string, labels ...string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: "barograph_rpc_" + name, Help: help}, labels)
	}
	m := &metrics{
		dials:     counter("dials_total", "Connection attempts to other nodes."),
		dialFails: counter("dial_failures_total", "Failed connection attempts to other nodes."),
		backoffs:  counter("backoff_rejections_total", "Requests that failed immediately because the last connection attempt to their peer had failed."),
		received:  counter("received_bytes_total", "Bytes received from other nodes."),
		sent:      counter("sent_bytes_total", "Bytes sent to other nodes."),
		panics:    counter("panics_total", "Panics in RPC handlers."),
		running: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_rpc_running_requests",
			Help: "Requests from other nodes that are in progress.",
		}),
		requests: counters("requests_total", "Finished requests, by this node's side, method and code.",
			"side", "method", "code"),
	}
	links := f.NewGaugeVec(prometheus.GaugeOpts{
		Name: "barograph_rpc_connections",
		Help: "Connections with other nodes that carry requests, by side (who dialled) and class.",
	}, []string{"side", "class"})
	refusals := counters("refused_connections_total", "Connections that one of the nodes rejected, by this node's side and reason.", "side", "reason")
	failed := counters("failed_handshakes_total", "Handshakes that failed or timed out, by this node's side.", "side")
	lost := counters("lost_connections_total", "Connections lost, by reason.", "reason")
	limits := counters("limit_rejections_total", "Requests and connections rejected by a limit.", "limit")
	raws := counters("raw_connections_total", "Connections handed over to another protocol, such as Raft's, by this node's side.", "side")
	for side, name := range sideNames {
		m.raws[side] = raws.WithLabelValues(name)
		for c := range numClasses {
			m.links[side][c] = links.WithLabelValues(name, c.String())
		}
		for r := refusedVersion; r < numRefusals; r++ {
			m.refusals[side][r] = refusals.WithLabelValues(name, r.String())
		}
		m.failed[side] = failed.WithLabelValues(name)
	}
	for why := lostSilent; why < numLosses; why++ {
		m.lost[why] = lost.WithLabelValues(lossNames[why])
	}
	for i, name := range [numLimits]string{"streams", "requests", "connections", "peer_connections", "message_bytes", "raw_connections"} {
		m.limits[i] = limits.WithLabelValues(name)
	}
	return m
}

// refused counts a refusal. Newer versions may have other reasons.
func (m *metrics) refused(s side, r refusal) {
	if r > welcome && r < numRefusals {
		m.refusals[s][r].Inc()
	} else {
		m.failed[s].Inc()
	}
}

// ended counts a request and its result.
func (m *metrics) ended(s side, method string, code Code) {
	m.requests.WithLabelValues(sideNames[s], method, code.String()).Inc()
}
