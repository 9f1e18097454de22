package stream

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// senderMetrics are the metrics of all senders, by peer.
type senderMetrics struct {
	frames      *prometheus.CounterVec
	samples     *prometheus.CounterVec
	bytes       *prometheus.CounterVec
	definitions *prometheus.CounterVec
	again       *prometheus.CounterVec
	opens       *prometheus.CounterVec
	pending     *prometheus.GaugeVec
	pendingSize *prometheus.GaugeVec
	up          *prometheus.GaugeVec
}

// Results of frames.
const (
	resultTaken   = "taken"
	resultRefused = "refused"     // by the peer
	resultFull    = "queue_full"  // immediately
	resultDown    = "down"        // immediately, or when the stream broke
	resultSlow    = "slow"        // immediately, since others are pending for too long
	resultTimeout = "timeout"     // no answer
	resultLarge   = "too_large"   //
	resultTries   = "tries"       // it failed repeatedly
	resultClosed  = "sender_ends" //
)

var results = []string{
	resultTaken, resultRefused, resultFull, resultDown, resultSlow, resultTimeout, resultLarge, resultTries, resultClosed,
}

func newSenderMetrics(reg prometheus.Registerer) *senderMetrics {
	f := promauto.With(reg)
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return f.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, append([]string{"peer"}, labels...))
	}
	gauge := func(name, help string) *prometheus.GaugeVec {
		return f.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, []string{"peer"})
	}
	return &senderMetrics{
		frames: counter("barograph_stream_frames_total",
			"Frames sent to a peer, by result.", "result"),
		samples: counter("barograph_stream_sent_samples_total",
			"Samples sent to a peer, including repeated ones."),
		bytes: counter("barograph_stream_sent_bytes_total",
			"Bytes sent to a peer."),
		definitions: counter("barograph_stream_sent_series_total",
			"Label sets sent to a peer. Each is sent once per stream, and again if the peer has removed the series."),
		again: counter("barograph_stream_repeated_frames_total",
			"Frames sent again because a stream broke or the peer did not know a series."),
		opens: counter("barograph_stream_opens_total",
			"Attempts to open a write stream to a peer, by result.", "result"),
		pending: gauge("barograph_stream_pending_frames",
			"Frames that the peer has not acknowledged yet."),
		pendingSize: gauge("barograph_stream_pending_bytes",
			"Memory used by frames that the peer has not acknowledged yet."),
		up: gauge("barograph_stream_up",
			"1 while the write stream to the peer is open."),
	}
}

// peerMetrics are the metrics of one peer.
type peerMetrics struct {
	of   *senderMetrics
	peer string

	frames                             map[string]prometheus.Counter
	samples, bytes, definitions, again prometheus.Counter
	opened, unopened                   prometheus.Counter
	pending, pendingSize, up           prometheus.Gauge
}

func (m *senderMetrics) peer(peer string) *peerMetrics {
	p := &peerMetrics{
		of: m, peer: peer, frames: make(map[string]prometheus.Counter, len(results)),
		samples: m.samples.WithLabelValues(peer), bytes: m.bytes.WithLabelValues(peer),
		definitions: m.definitions.WithLabelValues(peer), again: m.again.WithLabelValues(peer),
		opened: m.opens.WithLabelValues(peer, "ok"), unopened: m.opens.WithLabelValues(peer, "failed"),
		pending: m.pending.WithLabelValues(peer), pendingSize: m.pendingSize.WithLabelValues(peer),
		up: m.up.WithLabelValues(peer),
	}
	for _, r := range results {
		p.frames[r] = m.frames.WithLabelValues(peer, r)
	}
	return p
}

// forget removes the metrics of the peer.
func (p *peerMetrics) forget() {
	labels := prometheus.Labels{"peer": p.peer}
	for _, v := range []*prometheus.CounterVec{
		p.of.frames, p.of.samples, p.of.bytes, p.of.definitions, p.of.again, p.of.opens,
	} {
		v.DeletePartialMatch(labels)
	}
	for _, v := range []*prometheus.GaugeVec{p.of.pending, p.of.pendingSize, p.of.up} {
		v.DeletePartialMatch(labels)
	}
}

type receiverMetrics struct {
	taken, refused prometheus.Counter
	samples        prometheus.Counter
	bytes          prometheus.Counter
	definitions    prometheus.Counter
	unknown        prometheus.Counter
	waits          prometheus.Counter
	turnedAway     prometheus.Counter
	broken         prometheus.Counter
	streams        prometheus.Gauge
	inFlight       prometheus.Gauge
}

func newReceiverMetrics(reg prometheus.Registerer) *receiverMetrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	frames := f.NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_stream_received_frames_total",
		Help: "Frames received from other nodes, by the storage's result.",
	}, []string{"result"})
	return &receiverMetrics{
		taken:   frames.WithLabelValues(resultTaken),
		refused: frames.WithLabelValues(resultRefused),
		samples: counter("barograph_stream_received_samples_total",
			"Samples received from other nodes, including repeated ones."),
		bytes: counter("barograph_stream_received_bytes_total",
			"Bytes received on write streams from other nodes."),
		definitions: counter("barograph_stream_received_series_total",
			"Series defined on write streams from other nodes."),
		unknown: counter("barograph_stream_unknown_samples_total",
			"Samples received for series that are undefined on the stream or removed from the storage; the sender repeats them with labels."),
		waits: counter("barograph_stream_full_total",
			"Times reading a stream was paused because too many of its frames were being appended."),
		turnedAway: counter("barograph_stream_turned_away_total",
			"Write streams rejected because the sending node had too many open."),
		broken: counter("barograph_stream_broken_total",
			"Write streams from other nodes that broke."),
		streams: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_stream_received_streams",
			Help: "Open write streams from other nodes.",
		}),
		inFlight: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_stream_in_flight_frames",
			Help: "Frames from other nodes that are being appended.",
		}),
	}
}
