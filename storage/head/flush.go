package head

import (
	"fmt"
	"math"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Flush has the samples being flushed. They stay in the head until Done.
type Flush struct {
	head   *Head
	before int64
}

// StartFlush selects all samples of the slots before a time, including late ones, and closes their open chunks. The time is
// the start of a slot, or math.MaxInt64 for all slots. It waits for the end of a flush in progress. Call Done or Abort
// afterwards.
func (h *Head) StartFlush(before int64) *Flush {
	if before != math.MaxInt64 && floorSlot(before, h.opts.SlotMillis) != before {
		panic(fmt.Sprintf("head: flush before %d, which is within a slot", before))
	}
	h.flushing.Lock()
	h.slots.beginFlush()
	b := h.newBatch(&frame.Frame{})
	b.aside = true
	defer b.finish()
	for _, p := range *h.pages.Load() {
		if h.opts.Interrupted() != nil { // Series fails then.
			break
		}
		if p == nil {
			continue
		}
		p.mu.Lock()
		for j := range uint32(pageSeries) {
			if p.mu.cells[j].gen != 0 {
				b.setAside(p, j, before)
			}
		}
		for _, s := range p.mu.sheets {
			if s.span.Mint < before {
				s.flushing = true
				b.countSheet(s, -1)
			}
		}
		p.mu.Unlock()
		b.helpSpill()
	}
	return &Flush{head: h, before: before}
}

func (b *batch) setAside(p *page, j uint32, before int64) {
	b.renewCost(p, j)
	if first, _, ok := p.openRange(j); ok && first < before {
		had := p.openBytes(j)
		b.closeOpen(p, j, true)
		b.tally.openBytes += p.openBytes(j) - had
	}
	if before > noTime && p.hasLate(j, noTime, before-1) {
		b.closeLate(p, j)
	}
	b.dropIdleSide(p, j)
	for c := range p.closed(j) {
		if c.minT() < before {
			c.setFlushing(true)
			b.count(c.stored(), -1)
		}
	}
}

// count adds a closed chunk to the figures of its slot, or subtracts it.
func (b *batch) count(c chunk.Chunk, sign int64) {
	b.countSamples(c.MinT, sign*int64(c.Samples), sign*int64(len(c.Data)))
}

// countSheet is count for all chunks of a sheet.
func (b *batch) countSheet(s *sheet, sign int64) {
	b.countSamples(s.span.Mint, sign*s.samples, sign*s.bytes)
}

func (b *batch) countSamples(mint, samples, bytes int64) {
	f := b.slotStats(floorSlot(mint, b.head.opts.SlotMillis))
	f.samples += samples
	f.bytes += bytes
	if samples > 0 {
		f.minT = min(f.minT, mint)
	} else if b.aside {
		f.flushedMinT = min(f.flushedMinT, mint)
	}
}

// Series calls fn for each series of the shards, nil meaning all, with samples to be flushed. Chunks are sorted by start,
// each is within one slot, and they may be of encoding Raw. The series is valid during the call. Series stops at the first
// error.
//
// With several functions, each runs in a goroutine of its own, and gets some of the series.
func (f *Flush) Series(shards *series.ShardSet, fns ...func(chunk.Series) error) error {
	var nextPage atomic.Int64
	var workers errgroup.Group
	for _, fn := range fns {
		workers.Go(func() error {
			defer nextPage.Store(maxSeries / pageSeries) // After an error, the others take no further page.
			return f.takePages(&nextPage, shards, fn)
		})
	}
	return workers.Wait()
}

// takePages calls fn for the series of one page after the other, until none is left.
func (f *Flush) takePages(next *atomic.Int64, shards *series.ShardSet, fn func(chunk.Series) error) error {
	sel := everything
	sel.Shards = shards
	g := f.head.newGather(sel)
	g.onlyFlushing = true

	var chunks []chunk.Chunk
	pages := *f.head.pages.Load()
	for number := next.Add(1) - 1; number < int64(len(pages)); number = next.Add(1) - 1 {
		err := f.head.opts.Interrupted()
		if err != nil {
			return err
		}
		if pages[number] == nil {
			continue
		}

		g.found = g.found[:0]
		g.reuse()
		if chunks, err = g.flushed(chunks[:0], pages[number], uint32(number)*pageSeries); err != nil {
			return err
		}
		for _, s := range g.found {
			if err := fn(s); err != nil {
				return err
			}
		}
	}
	return nil
}

// flushed collects the series to be flushed of a page, and appends their chunks; first is the page's first index.
func (g *gather) flushed(chunks []chunk.Chunk, p *page, first uint32) ([]chunk.Chunk, error) {
	labels, err := g.lock(p, wholePage[:])
	if err != nil {
		return chunks, err
	}
	defer labels.Close()
	defer p.mu.Unlock()
	for j := range uint32(pageSeries) {
		fp := p.mu.fps[j]
		if !g.sel.Shards.Has(fp) {
			continue
		}
		n := len(chunks)
		for c := range p.closed(j) {
			if c.flushing() {
				chunks = append(chunks, c.stored())
			}
		}
		for _, c := range g.spilled(j) {
			chunks = append(chunks, c)
		}
		if len(chunks) == n {
			continue
		}
		sortByMinT(chunks[n:])
		g.room(512)
		from := len(g.arena)
		g.arena = labels.AppendLabels(g.arena, first+j)
		g.found = append(g.found, chunk.Series{
			Fingerprint: fp, Labels: g.arena[from:len(g.arena):len(g.arena)], Chunks: chunks[n:len(chunks):len(chunks)],
		})
	}
	return chunks, nil
}

// Done drops the flushed samples.
func (f *Flush) Done() {
	f.head.slots.raiseFloor(f.before)
	f.end((*batch).dropAside)
}

// Abort leaves the samples to a later flush.
func (f *Flush) Abort() { f.end((*batch).putBack) }

func (f *Flush) end(each func(*batch, *page) []*spillFile) {
	h := f.head
	b := h.newBatch(&frame.Frame{})
	h.eachPage(func(p *page) []*spillFile { return each(b, p) })
	b.finish()
	h.slots.endFlush()
	h.spiller.endFile() // It may have nothing else.
	h.flushing.Unlock()
}

func (b *batch) dropAside(p *page) []*spillFile {
	p.keepClosed(func(c closed) bool {
		if c.flushing() {
			b.tally.closed--
		}
		return !c.flushing()
	})
	return p.dropSheets(nil, func(s *sheet) bool {
		if s.flushing {
			b.tally.closed -= s.chunks
		}
		return s.flushing
	})
}

func (b *batch) putBack(p *page) []*spillFile {
	for j := range uint32(pageSeries) {
		for c := range p.closed(j) {
			if c.flushing() {
				c.setFlushing(false)
				b.count(c.stored(), 1)
			}
		}
	}
	for _, s := range p.mu.sheets {
		if s.flushing {
			s.flushing = false
			b.countSheet(s, 1)
		}
	}
	return nil
}
