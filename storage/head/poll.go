package head

import (
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Poller reads the newest samples of all series again and again, for one client. It does what Select does without its costly
// steps: it does not sort, copies no labels that the client has, and hands over one page after the other in the same memory.
// It must not be used concurrently.
type Poller struct {
	head  *Head
	pages []polledPage

	found  []polled
	labels []byte // of found
	times  []int64
	values []float64
	padded []byte
}

// polled is a series that was found in a page.
type polled struct {
	ref series.Ref
	chunk.Series
	from, to int // in times and values, if there are no chunks
}

// Visit is called with a series and its samples: chunks, or else times and values. There may be some samples outside of the range.
type Visit = func(ref series.Ref, s chunk.Series, times []int64, values []float64) error

// polledPage is what a Poller remembers of a page.
type polledPage struct {
	closed closedTimes
	tails  *[pageSeries]chunk.Tail // nil before the first poll
}

// pollOverlap is how much earlier than the end of a range the next one may begin, in ms: changes are known by 10 seconds.
const pollOverlap = 20_000

// closedTimes remembers how new the closed chunks of a page are, so that they need not be read while there are no others.
type closedTimes struct {
	slab        *byte // the first one; other slabs replace it when chunks are dropped
	slabs, used int   // their number, and the length of the last one
	maxt        int64
}

// NewPoller returns a Poller.
func (h *Head) NewPoller() *Poller { return &Poller{head: h} }

// Poll calls visit with each series of some shards that has samples in the time range, in the order of references. The series has
// labels unless known reports its reference. All that visit gets is valid during the call.
func (p *Poller) Poll(shards *series.ShardSet, mint, maxt int64, known func(series.Ref) bool, visit Visit) error {
	pages := *p.head.pages.Load()
	for len(p.pages) < len(pages) {
		p.pages = append(p.pages, polledPage{tails: &[pageSeries]chunk.Tail{}})
	}
	g := p.head.newGather(series.Selector{Mint: mint, Maxt: maxt, Shards: shards})
	var chunks []chunk.Chunk
	for number, at := range pages {
		if at == nil {
			continue
		}
		p.found, p.labels, p.times, p.values = p.found[:0], p.labels[:0], p.times[:0], p.values[:0]
		g.reuse()
		var err error
		if chunks, err = p.page(g, uint32(number), at, chunks[:0], known); err != nil {
			return err
		}
		for _, s := range p.found {
			if err := visit(s.ref, s.Series, p.times[s.from:s.to], p.values[s.from:s.to]); err != nil {
				return err
			}
		}
	}
	return nil
}

// page finds the series of a page.
func (p *Poller) page(g *gather, number uint32, at *page, chunks []chunk.Chunk, known func(series.Ref) bool) ([]chunk.Chunk, error) {
	mint, maxt := g.sel.Mint, g.sel.Maxt
	labels, err := g.lock(at, wholePage[:])
	if err != nil {
		return chunks, err
	}
	defer labels.Close()
	defer at.mu.Unlock()
	before := &p.pages[number]
	onlyOpen := before.closed.renew(at) < mint && len(g.loaded) == 0
	for j := range uint32(pageSeries) {
		cell, fp := &at.mu.cells[j], at.mu.fps[j]
		if !g.sel.Shards.Has(fp) || cell.gen == 0 { // In this order, a poll of a few shards does not load the other cells.
			continue
		}
		s := polled{ref: series.MakeRef(number*pageSeries+j, cell.gen), Fingerprint: fp, from: len(p.times), to: len(p.times)}
		if onlyOpen && at.side(j) == nil && !at.lateChunk(j).overlaps(mint, maxt) {
			if cell.open.Len() == 0 || cell.open.LastT() < mint || cell.open.MinT() > maxt {
				continue
			}
			next := min(maxt, cell.open.LastT()) - pollOverlap
			p.times, p.values, p.padded = before.tails[j].Newest(p.times, p.values, &cell.open, mint, next, p.padded)
			s.to = len(p.times)
		} else {
			from := len(chunks)
			if chunks = g.appendChunks(chunks, at, j); len(chunks) == from {
				continue
			}
			s.Chunks = chunks[from:len(chunks):len(chunks)]
		}
		if !known(s.ref) {
			start := len(p.labels)
			p.labels = labels.AppendLabels(p.labels, s.ref.Index())
			s.Labels = p.labels[start:len(p.labels):len(p.labels)]
		}
		p.found = append(p.found, s)
	}
	return chunks, nil
}

// renew returns the time of the newest sample in the page's closed chunks, or of a later one that was dropped.
func (c *closedTimes) renew(p *page) int64 {
	list := p.mu.slabs.list
	if len(list) == 0 {
		*c = closedTimes{maxt: noTime}
		return c.maxt
	}
	now := closedTimes{slab: &list[0][0], slabs: len(list), used: len(list[len(list)-1]), maxt: noTime}
	if c.slab == now.slab && c.slabs == now.slabs && c.used == now.used {
		return c.maxt
	}
	for j := range uint32(pageSeries) {
		for at := range p.closed(j) {
			now.maxt = max(now.maxt, at.maxT())
		}
	}
	*c = now
	return c.maxt
}
