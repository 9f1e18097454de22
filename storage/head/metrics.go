package head

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// tally has the counts of one batch. They are added to the metrics once, off the hot path.
type tally struct {
	floats, histograms, late, duplicates, conflicts int64

	closed    int64 // chunks
	stored    int64 // bytes of memory that they took
	lateBytes int64 // growth of the buffers for late samples
	openBytes int64 // growth of the open chunks
	costs     int64 // growth of the series' costs
	rejected  [frame.BadSample + 1]int64

	exemplars, exemplarDuplicates int64
	exemplarsOutOfOrder           int64
	exemplarBytes                 int64 // growth of their memory
}

func (t *tally) count(s series.Sample) {
	if s.Kind() == series.Float {
		t.floats++
	} else {
		t.histograms++
	}
}

type metrics struct {
	created, removed              prometheus.Counter
	floats, histograms            prometheus.Counter
	late, duplicates, conflicts   prometheus.Counter
	rejected                      [frame.BadSample + 1]prometheus.Counter
	exemplars, exemplarDuplicates prometheus.Counter
	exemplarsEvicted              prometheus.Counter
	exemplarsOutOfOrder           prometheus.Counter
	metadataEvicted               prometheus.Counter

	spillErrors prometheus.Counter
	shortened   prometheus.Counter

	closed    atomic.Int64 // chunks
	spilled   atomic.Int64 // bytes of files
	lateBytes atomic.Int64 // memory of the buffers for late samples
	openBytes atomic.Int64 // memory of the open chunks
	costs     atomic.Int64 // sum of sides.costs
	sheets    atomic.Int64
}

func newMetrics(reg prometheus.Registerer, h *Head) *metrics {
	m := &metrics{}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: "barograph_head_" + name, Help: help})
		if reg != nil {
			reg.MustRegister(c)
		}
		return c
	}
	vector := func(name, help, label string) *prometheus.CounterVec {
		v := prometheus.NewCounterVec(
			prometheus.CounterOpts{Name: "barograph_head_" + name, Help: help}, []string{label})
		if reg != nil {
			reg.MustRegister(v)
		}
		return v
	}
	gauge := func(name, help string, f func() float64) {
		if reg != nil {
			reg.MustRegister(prometheus.NewGaugeFunc(
				prometheus.GaugeOpts{Name: "barograph_head_" + name, Help: help}, f))
		}
	}

	gauge("series", "Series in the head.", func() float64 { return float64(h.Active()) })
	gauge("chunks", "Closed chunks in the head.", func() float64 { return float64(m.closed.Load()) })
	gauge("spilled_bytes", "Size of the spill files, which hold the closed chunks that do not fit in memory until they are flushed.",
		func() float64 { return float64(m.spilled.Load()) })
	gauge("out_of_order_buffer_bytes", "Memory of the buffers in which out-of-order samples wait until they are encoded as chunks.",
		func() float64 { return float64(m.lateBytes.Load()) })
	gauge("open_chunk_bytes", "Memory of the open chunks, to which samples are appended.",
		func() float64 { return float64(m.openBytes.Load()) })
	gauge("bytes", "Memory of the series in the head, with their index, open chunks, out-of-order buffers and exemplars, but without closed chunks.",
		func() float64 { return float64(h.Memory().Total()) })
	m.shortened = counter("shortenings_total", "Times that the chunks of a page of 256 series were made shorter to save memory.")
	m.spillErrors = counter("spilled_read_errors_total", "Failed reads of spill files. The chunks are then restored from the write-ahead log.")
	gauge("max_time_seconds", "Newest timestamp ever appended; 0 before the first.", func() float64 {
		t, _ := h.MaxTime()
		return max(float64(t)/1000, 0)
	})
	m.created = counter("series_created_total", "Series created, including replay.")
	m.removed = counter("series_removed_total", "Series removed because they had no samples left.")
	samples := vector("samples_appended_total", "Samples appended, including replay.", "kind")
	m.floats, m.histograms = samples.WithLabelValues("float"), samples.WithLabelValues("histogram")
	m.late = counter("samples_out_of_order_total", "Samples appended that were not newer than the last one of their series.")
	m.duplicates = counter("samples_duplicate_total", "Samples dropped as duplicates.")
	m.conflicts = counter("samples_conflicting_total",
		"Samples with the timestamp of an existing sample and another value; one of the two is kept.")
	rejected := vector("samples_rejected_total", "Samples and exemplars rejected, by reason.", "reason")
	for reason, name := range map[frame.Reason]string{
		frame.UnknownRef: "unknown_ref", frame.TooOld: "too_old", frame.TooNew: "too_new", frame.BadSample: "bad_sample",
	} {
		m.rejected[reason] = rejected.WithLabelValues(name)
	}
	m.exemplars = counter("exemplars_appended_total", "Exemplars appended, including replay.")
	m.exemplarsOutOfOrder = counter("exemplars_out_of_order_total", "Exemplars dropped because their series has a newer one.")
	m.exemplarDuplicates = counter("exemplars_duplicate_total", "Exemplars dropped as duplicates.")
	m.exemplarsEvicted = counter("exemplars_evicted_total", "Exemplars evicted for lack of room.")
	m.metadataEvicted = counter("metadata_evicted_total", "Metadata entries evicted for lack of room.")
	return m
}

func (m *metrics) add(t *tally) {
	for _, c := range []struct {
		to prometheus.Counter
		n  int64
	}{
		{m.floats, t.floats},
		{m.histograms, t.histograms},
		{m.late, t.late},
		{m.duplicates, t.duplicates},
		{m.conflicts, t.conflicts},
		{m.exemplars, t.exemplars},
		{m.exemplarDuplicates, t.exemplarDuplicates},
		{m.exemplarsOutOfOrder, t.exemplarsOutOfOrder},
	} {
		if c.n > 0 {
			c.to.Add(float64(c.n))
		}
	}
	for reason, n := range t.rejected {
		if n > 0 {
			m.rejected[reason].Add(float64(n))
		}
	}
	m.closed.Add(t.closed)
}
