package storage

import (
	"sync/atomic"

	"github.com/barograph-db/barograph/storage/base/metricvalue"
	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/head"
	"github.com/barograph-db/barograph/storage/wal"
)

// Health is the state of a DB from which a node detects its problems. The counters begin when the DB is opened.
type Health struct {
	// Full is set while writes are rejected for lack of space, and Paused while Pebble waits for space.
	Full, Paused bool
	// LogFailed is set after a failed write or sync of the write-ahead log.
	LogFailed    bool
	ActiveSeries int
	// Corruptions counts the corrupt data that was found in parts and in the write-ahead log.
	Corruptions float64
	// Displaced counts the samples that downsampling has left out, and Unprocessed the series that a job has kept as they are.
	Displaced, Unprocessed float64
	// Failures counts the failures of background tasks, by task.
	Failures map[string]float64
}

// Probe reads the health of the DB that has it in its Options. It works before Open returns, since Open may wait for space, and
// the replay takes long. The zero value is ready for concurrent use.
type Probe struct {
	metrics atomic.Pointer[metrics]
	cache   atomic.Pointer[block.Cache]
	head    atomic.Pointer[head.Head]
	wal     atomic.Pointer[wal.WAL]
}

// Health returns the health of those parts of the DB that are open.
func (p *Probe) Health() (h Health) {
	if m := p.metrics.Load(); m != nil {
		h = Health{
			Full: metricvalue.Of(m.full) != 0, Paused: metricvalue.Of(m.waiting) != 0, Corruptions: metricvalue.Of(m.corruptions),
			Displaced: metricvalue.Of(m.displaced), Unprocessed: metricvalue.Of(m.unprocessed), Failures: metricvalue.ByLabel(m.failures),
		}
	}
	if cache := p.cache.Load(); cache != nil {
		h.Corruptions += cache.Corruptions()
	}
	if head := p.head.Load(); head != nil {
		h.ActiveSeries = head.Active()
	}
	if w := p.wal.Load(); w != nil {
		full, failed, corruptions := w.Health()
		h.Full, h.LogFailed, h.Corruptions = h.Full || full, failed, h.Corruptions+corruptions
	}
	return h
}
