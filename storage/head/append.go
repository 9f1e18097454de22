package head

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Append appends the samples, exemplars and metadata of f. It returns what was rejected, in order, numbering exemplars after
// histograms. Definitions of series are ignored. Nothing of f is kept.
func (h *Head) Append(f *frame.Frame) []frame.Rejected {
	b := h.newBatch(f)
	b.isLive = !f.Hint
	if window := h.opts.OutOfOrderWindow; window >= 0 {
		if newest := h.maxTime.Load(); newest > noTime+window {
			b.oldest = newest - window
		}
	}
	if h.opts.Changes != nil {
		b.findLateMetrics()
	}
	order := b.byPage(f.Refs)
	b.floats(order)
	b.histograms()
	b.exemplars(h.alive)
	if b.tally.late > 0 && !f.Hint {
		h.outOfOrder.Add(b.tally.late)
	}
	rejected := b.finish()
	h.metadata.put(f.Metadata)
	return rejected
}

// OutOfOrder returns how many samples Append has stored behind the last one of their series, apart from hints.
func (h *Head) OutOfOrder() int64 { return h.outOfOrder.Load() }

// batch is the state of one call of Append or of a replay: the current slot, the counts so far, and scratch space. Batches
// are reused.
type batch struct {
	head   *Head
	frame  *frame.Frame
	keep   func(t int64) bool // selects the chunks of a checkpoint by time; nil selects all
	oldest int64              // late samples before this are rejected
	hasty  bool               // Full chunks are left for Shrink, and their memory is reused.
	aside  bool               // Closed chunks are about to be flushed, which encodes them.

	spillFailed bool

	// isLive is set if the samples come from their sender. now is zero until a late one needs it.
	isLive bool
	now    time.Time

	// The slot of the current sample. start > end before the first.
	start, end int64
	here       *slotStats
	quick      int64 // samples in that slot that took the fast path and are not counted below yet
	changes    map[int64]*slotStats

	maxTime  int64
	minTime  int64       // of samples that were newer than the last of their series
	inserted series.Span // time range of the others that changed something
	tally    tally
	rejected []frame.Rejected

	lateMetrics changes.Late

	order, spare []uint32
	scattered    bool   // Samples of a page are not adjacent in the frame.
	sum          uint32 // Keeps the compiler from removing the reads of warm.
	bytes        []byte
	chunks       []chunk.Chunk
	drop         []bool
	one          [1]chunk.Chunk
	it           chunk.Iterator
	builder      chunk.Builder
	lateReader
}

var batches = sync.Pool{New: func() any { return &batch{changes: map[int64]*slotStats{}} }}

func (h *Head) newBatch(f *frame.Frame) *batch {
	b := batches.Get().(*batch)
	b.head, b.frame = h, f
	b.isLive, b.now = false, time.Time{}
	b.lateMetrics.Metrics = b.lateMetrics.Metrics[:0]
	b.oldest, b.maxTime, b.minTime = math.MinInt64, noTime, math.MaxInt64
	b.inserted = series.Span{Mint: math.MaxInt64, Maxt: math.MinInt64}
	b.start, b.end, b.scattered, b.hasty, b.aside, b.spillFailed = 0, noTime, false, false, false, false
	return b
}

// finish adds the batch's counts to those of the head and releases the batch.
func (b *batch) finish() []frame.Rejected {
	h := b.head
	b.keepBudget()
	b.settle()
	if len(b.changes) > 0 {
		h.slots.apply(b.changes, b.aside)
		clear(b.changes)
	}
	for t := h.maxTime.Load(); b.maxTime > t && !h.maxTime.CompareAndSwap(t, b.maxTime); {
		t = h.maxTime.Load()
	}
	if h.opts.Changes != nil {
		b.tell(h.opts.Changes)
	}
	h.metrics.add(&b.tally)
	h.spiller.took(b.tally.stored)
	rejected := b.rejected
	slices.SortFunc(rejected, func(x, y frame.Rejected) int { return cmp.Compare(x.Index, y.Index) })
	b.tally, b.rejected, b.head, b.frame, b.keep, b.here = tally{}, nil, nil, nil, nil, nil
	b.one[0] = chunk.Chunk{}
	b.it.Reset(nil)
	clear(b.chunks[:cap(b.chunks)]) // Chunks are not scratch space: others refer to their bytes.
	batches.Put(b)
	return rejected
}

// tell records the changed times in the log.
func (b *batch) tell(log *changes.Log) {
	switch {
	case b.minTime > b.maxTime && b.inserted.Mint > b.inserted.Maxt:
	case len(b.lateMetrics.Metrics) > 0:
		log.AddLate(b.lateMetrics, series.Span{Mint: b.minTime, Maxt: b.maxTime}, b.inserted)
	case b.inserted.Mint > b.inserted.Maxt:
		log.Add(series.Span{Mint: b.minTime, Maxt: b.maxTime})
	default:
		log.Add(series.Span{Mint: b.minTime, Maxt: b.maxTime}, b.inserted)
	}
}

func (b *batch) byPage(refs []series.Ref) []uint32 {
	b.order, b.spare, b.scattered = byPage(b.order, b.spare, refs, len(*b.head.pages.Load()))
	return b.order
}

func (b *batch) reject(index int, reason frame.Reason) {
	b.rejected = append(b.rejected, frame.Rejected{Index: index, Reason: reason})
	b.tally.rejected[reason]++
}

// floats appends the float samples at these positions of the frame. If they are scattered over the pages, each one causes
// cache misses; reading ahead lets the processor wait for many of them at once.
func (b *batch) floats(order []uint32) {
	if !b.scattered {
		b.runs(order)
		return
	}
	for len(order) > 0 {
		n := min(len(order), warmed)
		b.warm(order[:n])
		b.runs(order[:n])
		order = order[n:]
	}
}

// warmed is the number of samples read ahead: enough to use the memory's parallelism, and few enough to stay in the first
// cache.
const warmed = 64

// warm reads the cache lines of each sample: that of its page's lock, and both of its cell. The second also has the next cell's gate.
func (b *batch) warm(order []uint32) {
	pages := *b.head.pages.Load()
	sum := uint32(0)

	// The frame comes first, since the addresses of the cells depend on it.
	f := b.frame
	var indexes [warmed]uint32
	for at, i := range order {
		indexes[at] = f.Refs[i].Index()
		sum += uint32(f.Times[i]) + uint32(math.Float64bits(f.Values[i]))
	}
	for _, n := range indexes[:len(order)] {
		if page := n / pageSeries; int(page) < len(pages) && pages[page] != nil {
			p := pages[page]
			sum += uint32(p.early) + p.mu.cells[n%pageSeries].gate.Load() + p.mu.cells[(n+1)%pageSeries].gate.Load()
		}
	}
	b.sum = sum
}

// runs appends the samples with one lock of the page for each run.
func (b *batch) runs(order []uint32) {
	refs := b.frame.Refs
	for len(order) > 0 {
		number := refs[order[0]].Index() / pageSeries
		n := 1
		for n < len(order) && refs[order[n]].Index()/pageSeries == number {
			n++
		}
		if p := b.head.page(number * pageSeries); p != nil {
			p.mu.Lock()
			b.run(p, order[:n])
			p.mu.Unlock()
			b.checkGrowth()
		} else {
			for _, i := range order[:n] {
				b.reject(int(i), frame.UnknownRef)
			}
		}
		order = order[n:]
	}
}

// run appends float samples whose series are in p. The if branch is the fast path, and its condition has all the
// requirements for it.
func (b *batch) run(p *page, order []uint32) {
	refs, times, values, starts := b.frame.Refs, b.frame.Times, b.frame.Values, b.frame.Starts
	for at := 0; at < len(order); at++ {
		i := order[at]
		ref, t := refs[i], times[i]
		j := ref.Index() % pageSeries
		c := &p.mu.cells[j]
		a := &c.open
		if last := a.LastT(); c.gate.Load() == ref.Generation() && t > last && last >= b.start && t < b.end &&
			uint(a.Len()-1) < uint(p.full(j)-1) && (len(starts) == 0 || starts[i] == 0) {
			if end := at + longRun - 1; end < len(order) && refs[order[end]] == ref && len(starts) == 0 {
				at += b.series(p, j, order[at:]) - 1
				continue
			}
			if grown := a.AppendUpTo(t, values[i], int(p.length)); grown != 0 {
				b.tally.openBytes += int64(grown)
			}
			b.quick++
			b.maxTime, b.minTime = max(b.maxTime, t), min(b.minTime, t)
			continue
		}
		s := series.Sample{T: t, V: values[i]}
		if len(starts) > 0 {
			s.ST = starts[i]
		}
		if reason := b.put(p, ref, s); reason != 0 {
			b.reject(int(i), reason)
		}
	}
}

// longRun is the number of samples of a series from which they are appended together.
const longRun = 4

// series appends the first sample, which can take the fast path, and those of its series that follow it in the frame and can
// take it too. It returns their number. Such frames come from a backlog or an import, whose chunks may be flushed before a query
// reads them. So full ones are left for Shrink.
func (b *batch) series(p *page, j uint32, order []uint32) int {
	a := &p.mu.cells[j].open
	f, first, n := b.frame, int(order[0]), 1
	order = order[:min(len(order), p.full(j)-a.Len())]
	for ref := f.Refs[first]; n < len(order) && int(order[n]) == first+n && f.Refs[first+n] == ref; {
		n++
	}
	had := a.Allocated()
	n = a.AppendRunUpTo(f.Times[first:first+n], f.Values[first:first+n], b.end, int(p.length))
	b.tally.openBytes += int64(a.Allocated() - had)
	b.quick, b.hasty = b.quick+int64(n), true
	b.maxTime, b.minTime = max(b.maxTime, a.LastT()), min(b.minTime, f.Times[first])
	return n
}

func (b *batch) histograms() {
	for i := range b.frame.Histograms {
		b.histogram(i)
	}
}

func (b *batch) histogram(i int) {
	hs := &b.frame.Histograms[i]
	reason := frame.UnknownRef
	if p := b.head.page(hs.Ref.Index()); p != nil {
		p.mu.Lock()
		reason = b.put(p, hs.Ref, series.Sample{T: hs.T, ST: hs.ST, H: hs.H, FH: hs.FH})
		p.mu.Unlock()
		b.checkGrowth()
	}
	if reason != 0 {
		b.reject(len(b.frame.Refs)+i, reason)
	}
}
