package storage

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

type metrics struct {
	reg          prometheus.Registerer
	refused      prometheus.Counter
	undecodable  prometheus.Counter
	lost         prometheus.Counter
	corruptions  prometheus.Counter
	unprocessed  prometheus.Counter
	retained     prometheus.Counter
	expiredBytes prometheus.Counter
	imported     prometheus.Counter
	full         prometheus.Gauge
	free         prometheus.Gauge
	waiting      prometheus.Gauge
	flushes      prometheus.Histogram
	seals        prometheus.Counter
	sealTime     prometheus.Histogram
	sealedBytes  *prometheus.CounterVec
	folds        prometheus.Counter
	foldTime     prometheus.Histogram
	foldedBytes  *prometheus.CounterVec
	ignored      prometheus.Counter
	displaced    prometheus.Counter
	mergeWait    prometheus.Counter
	abandoned    *prometheus.CounterVec
	failures     *prometheus.CounterVec

	dropped, droppedBytes, rewrittenBytes prometheus.Counter
}

func newMetrics(reg prometheus.Registerer) *metrics {
	f := promauto.With(reg)
	m := &metrics{
		reg: reg,
		refused: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_refused_writes_total",
			Help: "Frames and new series rejected because the disk is nearly full.",
		}),
		undecodable: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_undecodable_records_total",
			Help: "WAL records with a valid checksum that could not be decoded during replay.",
		}),
		lost: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_lost_records_total",
			Help: "Intact WAL records that could not be replayed because they depend on corrupt ones.",
		}),
		corruptions: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_corruptions_total",
			Help: "Reads that failed because a part is corrupt.",
		}),
		unprocessed: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_unprocessed_series_total",
			Help: "Times that a flush, a seal, a downsampling or a deletion could not process a series, and kept it as it is.",
		}),
		expiredBytes: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_expired_bytes_total",
			Help: "Disk space freed by rewriting parts without the samples that retention rules have expired.",
		}),
		retained: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_retained_parts_total",
			Help: "Parts deleted by retention.",
		}),
		imported: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_imported_samples_total",
			Help: "Samples stored directly in parts by shard moves, repairs, imports and restores.",
		}),
		full: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_storage_full",
			Help: "1 while writes are rejected because the disk is nearly full.",
		}),
		free: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_storage_free_bytes",
			Help: "Free space on the disk of the data directory.",
		}),
		waiting: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_storage_waiting",
			Help: "1 while Pebble is paused because the disk is full.",
		}),
		flushes: f.NewHistogram(prometheus.HistogramOpts{
			Name:    "barograph_storage_flush_seconds",
			Help:    "Duration of head flushes.",
			Buckets: prometheus.ExponentialBuckets(0.01, 4, 8),
		}),
		seals: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_seals_total",
			Help: "Days sealed, including repeated seals for late samples.",
		}),
		sealTime: f.NewHistogram(prometheus.HistogramOpts{
			Name:    "barograph_storage_seal_seconds",
			Help:    "Duration of sealing a day.",
			Buckets: prometheus.ExponentialBuckets(0.01, 4, 10),
		}),
		sealedBytes: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_storage_sealed_bytes_total",
			Help: "Size of the parts that sealing read (in) and wrote (out).",
		}, []string{"direction"}),
		folds: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_folds_total",
			Help: "Days and months downsampled, including repeated runs for late samples.",
		}),
		foldTime: f.NewHistogram(prometheus.HistogramOpts{
			Name:    "barograph_storage_fold_seconds",
			Help:    "Duration of downsampling a day or a month.",
			Buckets: prometheus.ExponentialBuckets(0.01, 4, 10),
		}),
		foldedBytes: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_storage_folded_bytes_total",
			Help: "Size of the parts that downsampling read (in) and wrote (out).",
		}, []string{"direction"}),
		ignored: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_downsampling_ignored_samples_total",
			Help: "Samples left out by downsampling because they overlap a window with at least as many samples, including resent ones.",
		}),
		displaced: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_downsampling_displaced_samples_total",
			Help: "Samples left out by downsampling because they overlap a window, and that do not look like a repeat of its samples.",
		}),
		dropped: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_dropped_shards_total",
			Help: "Shards dropped because other nodes hold them.",
		}),
		droppedBytes: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_dropped_bytes_total",
			Help: "Disk space reclaimed from dropped shards, not counting space that was freed when a day was sealed.",
		}),
		rewrittenBytes: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_dropped_rewritten_bytes_total",
			Help: "Size of the parts rewritten to reclaim the space of dropped shards.",
		}),
		mergeWait: f.NewCounter(prometheus.CounterOpts{
			Name: "barograph_storage_merge_wait_seconds_total",
			Help: "Time for which shard moves and imports have paused because too many parts were waiting to be merged.",
		}),
		abandoned: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_storage_abandoned_rewrites_total",
			Help: "Seals, downsamplings, merges and cleanups that gave way to other work and must begin again.",
		}, []string{"reason"}),
		failures: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_storage_background_failures_total",
			Help: "Background tasks that failed and are retried: flushes, checkpoints, seals, downsampling (fold), drops and reclaims.",
		}, []string{"what"}),
	}
	for _, reason := range []abandonReason{inputRemoved, shardsDropped, samplesCorrected, sizeExceeded, spaceNeeded} {
		m.abandoned.WithLabelValues(string(reason))
	}
	return m
}

func (m *metrics) sealed(i SealInfo) {
	m.seals.Inc()
	m.sealTime.Observe(i.Duration.Seconds())
	m.sealedBytes.WithLabelValues("in").Add(float64(i.BytesIn))
	m.sealedBytes.WithLabelValues("out").Add(float64(i.BytesOut))
}

func (m *metrics) folded(i SealInfo) {
	m.folds.Inc()
	m.ignored.Add(float64(i.Ignored))
	m.displaced.Add(float64(i.Displaced))
	m.foldTime.Observe(i.Duration.Seconds())
	m.foldedBytes.WithLabelValues("in").Add(float64(i.BytesIn))
	m.foldedBytes.WithLabelValues("out").Add(float64(i.BytesOut))
}

func (m *metrics) reclaimed(i DropInfo) {
	m.droppedBytes.Add(float64(i.Freed))
	m.rewrittenBytes.Add(float64(i.Written))
}

// observe registers the metrics that are read from db on demand.
func (m *metrics) observe(db *DB) {
	f := promauto.With(m.reg)
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_storage_parts",
		Help: "Parts on disk.",
	}, func() float64 { return float64(len(db.parts.snapshot())) })
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_storage_parts_bytes",
		Help: "Size of the parts on disk.",
	}, func() float64 {
		total := int64(0)
		for _, p := range db.parts.snapshot() {
			total += p.bytes()
		}
		return float64(total)
	})
}
