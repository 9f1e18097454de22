package sender

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/ingest/remotewrite/sender/client"
)

const destinationLabel = "destination"

// metrics has series only for the destinations that can be used.
type metrics struct {
	sender          *Sender
	lag, outOfOrder *prometheus.Desc

	sent, retried, dropped, bytes, failed, expired, failedHandovers *prometheus.CounterVec
	duration                                                        *prometheus.HistogramVec
}

// counts are the metrics of one destination.
type counts struct {
	sent, retried, bytes, failed, expired, failedHandovers                              prometheus.Counter
	rejected, repeated, unconfirmed, overtaken, relabelled, tooOld, unsupported, deltas prometheus.Counter
	duration                                                                            prometheus.Observer
}

func newMetrics(reg prometheus.Registerer, s *Sender) *metrics {
	const prefix = "barograph_remote_write_"
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: prefix + name, Help: help}, append(labels, destinationLabel))
	}
	m := &metrics{
		sender: s,
		outOfOrder: prometheus.NewDesc(prefix+"out_of_order_appends_total", "Samples that were written to this node out of order, and so may not "+
			"have been forwarded. Each replica counts them.", []string{destinationLabel}, nil),
		lag: prometheus.NewDesc(prefix+"lag_seconds", "Time for which the oldest sample that is due has been waiting. All nodes report the cluster's.",
			[]string{destinationLabel}, nil),
		sent:    counter("sent_samples_total", "Samples that the receiver has accepted from this node."),
		retried: counter("retried_samples_total", "Samples in requests that this node has retried."),
		dropped: counter("dropped_samples_total", "Samples that this node has given up on: rejected by the receiver, rejected as repeats, "+
			"unconfirmed, behind a sample from the future, dropped by relabeling, older than sample_age_limit, deltas, or native histograms that are not enabled.", "reason"),
		bytes:           counter("sent_bytes_total", "Compressed bytes in this node's requests."),
		failed:          counter("failed_requests_total", "Requests of this node that have failed."),
		expired:         counter("expired_seconds_total", "Length of the due time ranges that the retention dropped before they were sent. The leader counts them."),
		failedHandovers: counter("failed_handovers_total", "Failures to exchange the last sent timestamps with another node. Samples may be repeated then."),
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: prefix + "request_duration_seconds", Help: "Duration of this node's requests to the receiver.",
			Buckets: []float64{.005, .025, .1, .5, 2.5, 10, 30},
		}, []string{destinationLabel}),
	}
	if reg != nil {
		reg.MustRegister(m)
	}
	return m
}

func (m *metrics) vectors() []*prometheus.MetricVec {
	return []*prometheus.MetricVec{
		m.sent.MetricVec, m.retried.MetricVec, m.dropped.MetricVec, m.bytes.MetricVec, m.failed.MetricVec, m.expired.MetricVec, m.duration.MetricVec,
		m.failedHandovers.MetricVec,
	}
}

func (m *metrics) of(id string) *counts {
	dropped := func(reason string) prometheus.Counter { return m.dropped.WithLabelValues(reason, id) }
	return &counts{
		sent: m.sent.WithLabelValues(id), retried: m.retried.WithLabelValues(id), bytes: m.bytes.WithLabelValues(id),
		failed: m.failed.WithLabelValues(id), expired: m.expired.WithLabelValues(id), duration: m.duration.WithLabelValues(id),
		rejected: dropped("rejected"), repeated: dropped("repeated"), relabelled: dropped("relabelled"),
		overtaken: dropped("out_of_order"), tooOld: dropped("too_old"), unsupported: dropped("histogram"), deltas: dropped("delta"),
		unconfirmed: dropped("unconfirmed"), failedHandovers: m.failedHandovers.WithLabelValues(id),
	}
}

func (m *metrics) forget(id string) {
	for _, v := range m.vectors() {
		v.DeletePartialMatch(prometheus.Labels{destinationLabel: id})
	}
}

func (c *counts) attempted(a client.Attempt) {
	c.bytes.Add(float64(a.Bytes))
	c.duration.Observe(a.Duration.Seconds())
	if a.Retry {
		c.retried.Add(float64(a.Samples))
	}
	if a.Err != nil {
		c.failed.Inc()
	}
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(out chan<- *prometheus.Desc) {
	out <- m.lag
	out <- m.outOfOrder
	for _, v := range m.vectors() {
		v.Describe(out)
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(out chan<- prometheus.Metric) {
	for _, d := range m.sender.destinations() {
		if d.Err == nil {
			appends := m.sender.opts.OutOfOrder() - d.outOfOrderBase
			out <- prometheus.MustNewConstMetric(m.outOfOrder, prometheus.CounterValue, float64(appends), d.ID)
		}
	}
	for _, s := range m.sender.Status() {
		if s.State != Unusable {
			out <- prometheus.MustNewConstMetric(m.lag, prometheus.GaugeValue, s.Lag.Seconds(), s.ID)
		}
	}
	for _, v := range m.vectors() {
		v.Collect(out)
	}
}
