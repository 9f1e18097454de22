package block

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/storage/base/metricvalue"
)

type metrics struct {
	cacheBytes    prometheus.Gauge
	cacheHits     prometheus.Counter
	cacheMisses   prometheus.Counter
	cacheEvicted  prometheus.Counter
	selects       prometheus.Counter
	selectedRows  prometheus.Counter
	selectedBytes prometheus.Counter
	corruptions   prometheus.Counter

	all []prometheus.Collector
}

func newMetrics(reg prometheus.Registerer) *metrics {
	m := &metrics{}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: "barograph_block_" + name, Help: help})
		m.all = append(m.all, c)
		return c
	}
	m.cacheBytes = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "barograph_block_index_cache_bytes",
		Help: "Memory of cached index rows of parts.",
	})
	m.all = append(m.all, m.cacheBytes)
	m.cacheHits = counter("index_cache_hits_total", "Lookups of index rows that were served from the cache.")
	m.cacheMisses = counter("index_cache_misses_total", "Lookups of index rows that had to read the disk.")
	m.cacheEvicted = counter("index_cache_evicted_total", "Index rows evicted from the cache for lack of room.")
	m.selects = counter("selects_total", "Selections of series from a part.")
	m.selectedRows = counter("selected_rows_total", "Chunk rows read by selections.")
	m.selectedBytes = counter("selected_chunk_bytes_total", "Bytes of encoded samples returned by selections.")
	m.corruptions = counter("corruptions_total", "Reads that found corrupt data in a part.")
	if reg != nil {
		reg.MustRegister(m.all...)
	}
	return m
}

func (m *metrics) unregister(reg prometheus.Registerer) {
	if reg == nil {
		return
	}
	for _, c := range m.all {
		reg.Unregister(c)
	}
}

// Corruptions counts the reads that have found corrupt data in a part that uses the cache.
func (c *Cache) Corruptions() float64 { return metricvalue.Of(c.metrics.corruptions) }
