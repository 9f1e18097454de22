package wal

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/storage/base/metricvalue"
)

type metrics struct {
	bytes       prometheus.Counter
	records     prometheus.Counter
	syncs       prometheus.Histogram
	segments    prometheus.Gauge
	size        prometheus.Gauge
	buffered    prometheus.Gauge
	waiting     prometheus.Gauge
	blocked     prometheus.Counter
	truncated   prometheus.Counter
	corruptions prometheus.Counter
	lost        prometheus.Counter
	full        prometheus.Gauge
	failed      prometheus.Gauge
	checkpoints prometheus.Histogram
}

func newMetrics(reg prometheus.Registerer) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: "barograph_wal_" + name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Name: "barograph_wal_" + name, Help: help})
	}
	seconds := func(name, help string, min, max float64, n int) prometheus.Histogram {
		return prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "barograph_wal_" + name, Help: help,
			Buckets: prometheus.ExponentialBucketsRange(min, max, n),
		})
	}
	m := &metrics{
		bytes:       counter("appended_bytes_total", "Bytes written to WAL segments, including headers."),
		records:     counter("appended_records_total", "Records written to WAL segments."),
		syncs:       seconds("fsync_seconds", "Duration of WAL syncs.", 50e-6, 10, 12),
		segments:    gauge("segments", "WAL segments that a replay would read."),
		size:        gauge("size_bytes", "Size of the WAL segments that a replay would read."),
		buffered:    gauge("buffered_bytes", "Bytes of WAL records waiting for the disk."),
		waiting:     gauge("waiting", "Calls waiting for a WAL record to be durable."),
		blocked:     counter("blocked_appends_total", "Appends that had to wait because the WAL buffer was full."),
		truncated:   counter("truncated_bytes_total", "Bytes of a torn record cut from the end of the WAL at start."),
		corruptions: counter("corruptions_total", "Unreadable ranges in WAL segments and checkpoints, and missing files."),
		lost:        counter("corrupted_bytes_total", "Unreadable bytes found in WAL segments and checkpoints."),
		full:        gauge("full", "1 while the WAL accepts no records because the disk is full."),
		failed:      gauge("failed", "1 after a failed WAL write or sync, until a restart."),
		checkpoints: seconds("checkpoint_seconds", "Duration of WAL checkpoints.", 1e-3, 100, 11),
	}
	if reg != nil {
		reg.MustRegister(m.bytes, m.records, m.syncs, m.segments, m.size, m.buffered, m.waiting, m.blocked,
			m.truncated, m.corruptions, m.lost, m.full, m.failed, m.checkpoints)
	}
	return m
}

// Health reports whether the disk is full and whether a write or a sync has failed, and counts the unreadable ranges and files.
func (w *WAL) Health() (full, failed bool, corruptions float64) {
	return metricvalue.Of(w.metrics.full) != 0, metricvalue.Of(w.metrics.failed) != 0, metricvalue.Of(w.metrics.corruptions)
}
