package scrape

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/storage/base/metricvalue"
)

// Reasons for losing scraped samples.
const (
	lostFull    = "full"    // the buffer was full
	lostRefused = "refused" // the storage rejected them permanently
	lostStopped = "stopped" // the node was stopped
)

// Limits that make scrapes fail, by configuration key.
const (
	limitBody    = "body_size_limit"
	limitSamples = "sample_limit"
	limitLabels  = "label_limit"
	limitBuckets = "native_histogram_bucket_limit"
	limitTargets = "target_limit"
	limitMemory  = "memory" // It has no key, and follows from the node's memory.
)

type metrics struct {
	targets, targetLimit, discovered *prometheus.GaugeVec
	syncs                            prometheus.Histogram
	syncFailures                     *prometheus.CounterVec

	scrapes                      *prometheus.CounterVec // by result
	exceeded                     *prometheus.CounterVec
	samples, duplicates          prometheus.Counter
	outOfOrder, memoryWaits      prometheus.Counter
	duration, delay              prometheus.Histogram
	skipped                      prometheus.Counter
	waitingBytes, waitingSamples prometheus.Gauge
	lost                         *prometheus.CounterVec
}

func newMetrics(reg prometheus.Registerer, o *Options) *metrics {
	f := promauto.With(reg)
	counter := func(name, help string) prometheus.Counter {
		return f.NewCounter(prometheus.CounterOpts{Name: "barograph_scrape_" + name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return f.NewGauge(prometheus.GaugeOpts{Name: "barograph_scrape_" + name, Help: help})
	}
	histogram := func(name, help string, buckets []float64) prometheus.Histogram {
		return f.NewHistogram(prometheus.HistogramOpts{
			Name: "barograph_scrape_" + name, Help: help, Buckets: buckets,
			NativeHistogramBucketFactor: 1.1, NativeHistogramMaxBucketNumber: 100, NativeHistogramMinResetDuration: time.Hour,
		})
	}
	byJob := func(name, help string) *prometheus.GaugeVec {
		return f.NewGaugeVec(prometheus.GaugeOpts{Name: "barograph_scrape_pool_" + name, Help: help}, []string{"scrape_job"})
	}
	m := &metrics{
		targets:     byJob("targets", "Scraped targets of the job, on all nodes."),
		targetLimit: byJob("target_limit", "The job's target_limit; 0 if there is none."),
		discovered:  byJob("discovered_targets", "Discovered targets of the job, before relabeling."),
		syncs:       histogram("sync_duration_seconds", "Time to build a job's targets from what discovery found.", []float64{.01, .1, 1, 10}),
		syncFailures: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_scrape_pool_sync_failed_total",
			Help: "Discovered targets that are invalid, such as those without an address.",
		}, []string{"scrape_job"}),
		scrapes: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_scrape_scrapes_total", Help: "Scrapes by result: up or down, as in the series up.",
		}, []string{"result"}),
		exceeded: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_scrape_exceeded_limit_total", Help: "Scrapes that failed because of a limit, by the limit's configuration key, or memory.",
		}, []string{"limit"}),
		samples:     counter("samples_total", "Scraped samples after relabeling."),
		duplicates:  counter("samples_duplicate_total", "Samples dropped because the target exposed the same series twice."),
		outOfOrder:  counter("samples_out_of_order_total", "Samples dropped because the target had exposed a newer timestamp for their series."),
		memoryWaits: counter("memory_waits_total", "Times that a scrape waited for memory that other scrapes were using."),
		duration:    histogram("duration_seconds", "Duration of scrapes, from the request to the parsed samples.", []float64{.01, .1, 1, 10}),
		delay: histogram("delay_seconds", "Delay between the scheduled and the actual start of scrapes. It grows when the node is overloaded or "+
			"targets take longer than their interval.",
			[]float64{.01, .1, 1, 10}),
		skipped:        counter("skipped_total", "Scrapes skipped because the previous one took too long."),
		waitingBytes:   gauge("backlog_bytes", "Memory of scraped samples waiting to be stored."),
		waitingSamples: gauge("backlog_samples", "Scraped samples waiting to be stored."),
		lost: f.NewCounterVec(prometheus.CounterOpts{
			Name: "barograph_scrape_samples_lost_total",
			Help: "Scraped samples that were not stored, by reason: the buffer was full, the storage rejected them (refused), or the node shut down (stopped).",
		}, []string{"reason"}),
	}
	gauge("backlog_limit_bytes", "Memory limit for scraped samples waiting to be stored. Beyond it the oldest are dropped.").Set(float64(o.BacklogBytes))
	for _, reason := range []string{lostFull, lostRefused, lostStopped} {
		m.lost.WithLabelValues(reason)
	}
	for _, limit := range []string{limitBody, limitSamples, limitLabels, limitBuckets, limitTargets, limitMemory} {
		m.exceeded.WithLabelValues(limit)
	}
	for _, result := range []string{"up", "down"} {
		m.scrapes.WithLabelValues(result)
	}
	return m
}

// observe exports the memory that targets keep.
func (m *memory) observe(reg prometheus.Registerer) {
	promauto.With(reg).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_scrape_targets_memory_bytes",
		Help: "Estimated memory for the series of this node's targets between scrapes. Large targets fail beyond half of the node's memory.",
	}, func() float64 { return float64(m.kept.Load()) })
}

// forget removes the metrics of a job.
func (m *metrics) forget(job string) {
	m.targets.DeleteLabelValues(job)
	m.targetLimit.DeleteLabelValues(job)
	m.discovered.DeleteLabelValues(job)
	m.syncFailures.DeleteLabelValues(job)
}

// Scrapes counts the scrapes that have succeeded, and those that have failed.
func (s *Scraper) Scrapes() (up, down float64) {
	results := metricvalue.ByLabel(s.metrics.scrapes)
	return results["up"], results["down"]
}
