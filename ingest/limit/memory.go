package limit

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/ingest"
)

const (
	// floatSeriesBytes is the memory of a series of plain floats with short chunks, in the head and in the caches of the write path.
	floatSeriesBytes = 400
	// ordinaryLabelBytes is how much memory the labels of a series may take on average before they are counted besides.
	ordinaryLabelBytes = 150
)

// MemoryUse is what the series of a node take, in bytes.
type MemoryUse struct {
	// Series is their number.
	Series int
	// Labels is the memory of their labels and index.
	Labels int64
	// Costs is the sum of their chunk.ShortCost.
	Costs int64
	// Used is all that they take now, of which spilling and flushing free a part.
	Used int64
	// LongLabels is what counts against MemoryOptions.LabelBytes.
	LongLabels int64
}

// needed returns the memory that the series take even with the shortest chunks.
func (u MemoryUse) needed() int64 {
	series := int64(u.Series)
	return series*floatSeriesBytes + max(u.Labels-series*ordinaryLabelBytes, 0) + u.Costs
}

// MemoryOptions are those of a SeriesMemory.
type MemoryOptions struct {
	// Use returns what the series take. It is called for each request with new series.
	Use func() MemoryUse
	// Bytes is the memory for series. It is only exported: the Limiter's SeriesBytes decides, which an explicit limit on the
	// number of series turns off.
	Bytes int64
	// LabelBytes is the memory for labels, beyond which long ones are rejected.
	LabelBytes int64
	// Registerer takes the metrics; may be nil.
	Registerer prometheus.Registerer
}

// SeriesMemory admits new series as long as the node has memory for them. It implements ingest.MemoryGuard.
//
// The rejection is permanent if the series would not fit even with the shortest chunks. It is temporary if only the requests in
// progress are in the way, or what the head has yet to close, spill or flush.
type SeriesMemory struct {
	limiter *Limiter
	opts    MemoryOptions

	mu struct {
		sync.Mutex
		pending int64 // costs of admitted series that the head may not know yet
		// The start and the end of a period in which series were rejected temporarily, at least once every shortFor.
		pressedSince, pressedLast time.Time
	}
}

// NewSeriesMemory returns a SeriesMemory that follows the options of a Limiter.
func NewSeriesMemory(l *Limiter, opts MemoryOptions) *SeriesMemory {
	gauge := func(name, help string, value func() int64) {
		promauto.With(opts.Registerer).NewGaugeFunc(prometheus.GaugeOpts{Name: "barograph_limit_" + name, Help: help},
			func() float64 { return float64(value()) })
	}
	gauge("series_memory_bytes", "Memory for active series. Unless limits.active_series is set, new series are rejected if they need more.",
		func() int64 { return opts.Bytes })
	gauge("series_memory_needed_bytes", "Memory that the active series need even with the shortest chunks, by their kinds, buckets and labels.",
		func() int64 { return opts.Use().needed() })
	gauge("label_memory_bytes", "Memory for the labels of active series, beyond which new series with more than 1 KiB of labels are rejected.",
		func() int64 { return opts.LabelBytes })
	gauge("label_memory_used_bytes", "Memory of the labels of active series.", func() int64 { return opts.Use().LongLabels })
	return &SeriesMemory{limiter: l, opts: opts}
}

// Usage is how much of a limit is in use.
type Usage struct{ Used, Limit int64 }

// Usage returns the bytes that the series need, and those of their long labels, each with the memory for them.
func (m *SeriesMemory) Usage() (series, labels Usage) {
	use := m.opts.Use()
	return Usage{use.needed(), m.opts.Bytes}, Usage{use.LongLabels, m.opts.LabelBytes}
}

// LabelRoom returns how many more bytes of long labels fit.
func (m *SeriesMemory) LabelRoom() int64 { return m.opts.LabelBytes - m.opts.Use().LongLabels }

// Admit implements ingest.MemoryGuard.
func (m *SeriesMemory) Admit(costs []int) (admitted int, why ingest.Reason) {
	limit := m.limiter.Options().SeriesBytes

	// The use is read under the lock, so that a cost is never missed while it moves from pending to the head.
	m.mu.Lock()
	defer m.mu.Unlock()
	admitted = len(costs)
	if limit > 0 {
		admitted, why = admit(costs, m.opts.Use(), m.mu.pending, limit)
	}
	for _, cost := range costs[:admitted] {
		m.mu.pending += int64(cost)
	}

	// A sender that retries without end would send nothing else.
	if why == ingest.MemoryPressure && m.pressedForLongLocked(time.Now()) {
		why = ingest.TooManySeries
	}
	if why == ingest.TooManySeries {
		m.limiter.metrics.refused[ActiveSeries].Add(float64(len(costs) - admitted))
	}
	return admitted, why
}

// admit returns how many new series fit into limit, and the reason if not all do.
func admit(costs []int, use MemoryUse, pending, limit int64) (admitted int, why ingest.Reason) {
	// The head frees memory in steps, and lets it grow a little between them.
	overfull := use.Used > limit+limit/8
	room := limit - use.needed()
	for _, cost := range costs {
		room -= floatSeriesBytes + int64(cost)
		switch {
		case room < 0:
			return admitted, ingest.TooManySeries
		case room < pending || overfull:
			return admitted, ingest.MemoryPressure
		}
		admitted++
	}
	return admitted, 0
}

// pressedForLongLocked records a temporary rejection, and reports whether those have gone on for more than shortFor.
func (m *SeriesMemory) pressedForLongLocked(now time.Time) bool {
	if now.Sub(m.mu.pressedLast) > shortFor {
		m.mu.pressedSince = now
	}
	m.mu.pressedLast = now
	return now.Sub(m.mu.pressedSince) > shortFor
}

// Release implements ingest.MemoryGuard.
func (m *SeriesMemory) Release(cost int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.pending -= int64(cost)
}
