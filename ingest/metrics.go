package ingest

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/storage/base/metricvalue"
)

type metrics struct {
	written   [4]prometheus.Counter // in the order of Counts
	left      [4]prometheus.Counter // deduplicated, in the order of Counts
	rejected  [numReasons]prometheus.Counter
	hits      prometheus.Counter
	misses    prometheus.Counter
	evictions prometheus.Counter
	unknown   prometheus.Counter
	entries   prometheus.Gauge

	superseded prometheus.Counter
	rejections *prometheus.CounterVec // the parent of rejected
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	written := f.NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_ingest_written_total",
		Help: "Items written to the storage, by kind.",
	}, []string{"kind"})
	rejected := f.NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_ingest_rejected_samples_total",
		Help: "Samples, histograms, exemplars, metadata and empty series that were rejected, by reason.",
	}, []string{"reason"})
	left := f.NewCounterVec(prometheus.CounterOpts{
		Name: "barograph_ingest_deduplicated_total",
		Help: "Items not stored because they came from a standby replica of an HA pair, by kind.",
	}, []string{"kind"})
	m := &metrics{
		rejections: rejected,
		hits: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_ingest_cache_hits_total",
			Help: "Series in write requests that were found by the hash of their labels.",
		}),
		misses: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_ingest_cache_misses_total",
			Help: "Series in write requests whose labels had to be parsed.",
		}),
		evictions: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_ingest_cache_evictions_total",
			Help: "Series evicted from the cache of label hashes because they were idle or room was needed.",
		}),
		unknown: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_ingest_lost_references_total",
			Help: "Samples with a cached reference to a series that the storage had removed; the series is looked up again.",
		}),
		superseded: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_ingest_superseded_samples_total",
			Help: "Generated samples (stale markers, and zeros at start timestamps) that were dropped because their series has a newer sample.",
		}),
		entries: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_ingest_cache_entries",
			Help: "Series in the cache of label hashes.",
		}),
	}
	for i, kind := range []string{"sample", "histogram", "exemplar", "metadata"} {
		m.written[i], m.left[i] = written.WithLabelValues(kind), left.WithLabelValues(kind)
	}
	for r := range Reasons {
		m.rejected[r] = rejected.WithLabelValues(r.Name())
	}
	return m
}

func (m *metrics) observe(res *Result) {
	addKinds(&m.written, res.Written)
	addKinds(&m.left, res.Deduplicated)
	for _, r := range res.Rejections {
		m.rejected[r.Reason].Add(float64(r.Counts.Total() + r.Series))
	}
}

func addKinds(to *[4]prometheus.Counter, c Counts) {
	for i, n := range [...]int{c.Samples, c.Histograms, c.Exemplars, c.Metadata} {
		if n > 0 {
			to[i].Add(float64(n))
		}
	}
}

// Rejections counts the items that were rejected, by the name of the Reason.
func (w *Writer) Rejections() map[string]float64 { return metricvalue.ByLabel(w.metrics.rejections) }
