package head

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/barograph-db/barograph/storage/index"
	"github.com/barograph-db/barograph/storage/series"
)

// noTime means no sample: it is before every timestamp.
const noTime = math.MinInt64

// Head has the newest samples. See the package documentation.
type Head struct {
	opts    Options
	metrics *metrics

	index     *index.Mem
	directory directory
	// pages by number. A page is never moved or removed. The list is replaced only while holding creation.
	pages atomic.Pointer[[]*page]

	creation struct {
		sync.Mutex
		next uint32                     // lowest index that was never used
		free []uint32                   // indexes to be reused
		seen map[series.Fingerprint]int // index in the current call of the first series with that fingerprint
	}
	// generation of the next series to be created.
	generation atomic.Uint32

	slots       slots
	budget      budget
	spiller     spiller
	restorer    restorer
	maxTime     atomic.Int64
	outOfOrder  atomic.Int64 // see OutOfOrder
	lateLookups lookupBudget
	collisions  [watchedSeries]collisionWatch
	exemplars   exemplars
	metadata    metadata

	flushing sync.Mutex // held from StartFlush to the flush's end

	// only, if not nil, has the series that a replay defines. The samples of others are skipped.
	only map[series.Fingerprint]bool
}

// New returns an empty head. It panics on options that Validate rejects.
func New(opts Options) *Head {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		panic("head: " + err.Error())
	}
	h := &Head{opts: opts, index: index.NewMem()}
	h.pages.Store(&[]*page{})
	h.creation.seen = map[series.Fingerprint]int{}
	h.generation.Store(1)
	h.maxTime.Store(noTime)
	h.slots.init(opts.SlotMillis)
	h.budget.room.Store(opts.Bytes)
	h.spiller.room.Store(opts.Spill.Bytes)
	h.spiller.due = make(chan struct{}, 1)
	h.exemplars.init(opts.MaxExemplars)
	h.metadata.init(opts.MaxMetadata)
	h.metrics = newMetrics(opts.Registerer, h)
	h.metadata.evicted = h.metrics.metadataEvicted.Inc
	return h
}

// page returns the page of an index, nil if there is none.
func (h *Head) page(index uint32) *page {
	if pages := *h.pages.Load(); int(index/pageSeries) < len(pages) {
		return pages[index/pageSeries]
	}
	return nil
}

// Active is the number of series.
func (h *Head) Active() int { return h.directory.len() }

// LabelBytes returns the size of the labels of all series, and their size if each series had its own copy.
func (h *Head) LabelBytes() (stored, expanded int64) { return h.index.LabelBytes() }

// MaxTime is the newest timestamp ever appended; ok is false before the first.
func (h *Head) MaxTime() (t int64, ok bool) {
	t = h.maxTime.Load()
	return t, t != noTime
}

// OldestSample returns the oldest timestamp in the head, including samples being flushed, or math.MaxInt64 if there is
// none. It may be too old by less than a slot.
func (h *Head) OldestSample() int64 { return h.slots.oldest() }

// BytesBefore returns the approximate size of the samples in slots that end at t or before, without open chunks and samples
// being flushed.
func (h *Head) BytesBefore(t int64) int64 { return h.slots.bytesBefore(t) }

// SlotSamples returns the number of samples in each slot that has any, by its start, without samples being flushed.
func (h *Head) SlotSamples() map[int64]int64 { return h.slots.counts() }

// Stats has figures about the head.
type Stats struct {
	Series  int
	Chunks  int64 // closed ones
	Samples int64 // without those being flushed
	// MinTime and MaxTime of the samples; MinTime is above MaxTime if there are none.
	MinTime, MaxTime int64
}

// Stats returns figures about the head.
func (h *Head) Stats() Stats {
	return Stats{
		Series: h.Active(), Chunks: h.metrics.closed.Load(), Samples: h.slots.samples(),
		MinTime: h.OldestSample(), MaxTime: h.maxTime.Load(),
	}
}

// IndexStats returns figures about the index, with the largest limit entries of each kind.
func (h *Head) IndexStats(limit int) index.Stats { return h.index.Stats(limit) }

// matching returns the index as a source that calls take(0) from time to time to check for cancellation.
func (h *Head) matching(take func(int64) error) index.Source {
	if take == nil {
		return h.index
	}
	return index.Guard(h.index, func() error { return take(0) })
}

// floorSlot returns the start of the slot of t. Slots are aligned to the epoch.
func floorSlot(t, slot int64) int64 {
	r := t % slot
	if r < 0 {
		r += slot
	}
	if t < noTime+r {
		return noTime
	}
	return t - r
}
