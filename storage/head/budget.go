package head

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/barograph-db/barograph/storage/chunk"
)

const (
	// reportedGrowth is how much memory a batch may take before it checks the budget. In one frame all series may reserve
	// their full chunks.
	reportedGrowth = 64 << 10
	// reportedClosed is the same for closed chunks, and their limit. A single histogram may close one of many times its size.
	reportedClosed = 1 << 20
	// maxSeriesBytes is more than a new series takes besides the text of its labels, unless it has many unique ones.
	maxSeriesBytes = 512
	// cheapChunkBytes is the mean size of a page's open chunks up to which shorter ones would save nothing.
	cheapChunkBytes = 32
)

// budget keeps the head within Options.Bytes.
type budget struct {
	// room is how much the head may grow before its memory is compared with the budget again.
	room atomic.Int64

	mu struct {
		sync.Mutex
		// The pages whose buffers for late samples, and whose builders, were closed the longest ago.
		nextLate, nextBuilders int
	}
}

// checkGrowth is keepBudget for calls in the middle of a batch.
func (b *batch) checkGrowth() {
	if b.tally.openBytes+b.tally.lateBytes > reportedGrowth {
		b.keepBudget()
	}
	if b.tally.stored > reportedClosed {
		b.helpSpill()
	}
}

// keepBudget adds the memory that the batch has taken to the head's, and frees some if that exceeds the budget. The batch
// does this itself, so that writers can't outrun it. It must be called without a page's lock.
func (b *batch) keepBudget() {
	h := b.head
	b.reportGrowth()
	if h.opts.Bytes == 0 || h.budget.room.Load() >= 0 {
		return
	}

	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	room, limit := h.budget.room.Load(), h.opts.Bytes
	if room >= 0 { // Another batch has done it.
		return
	}

	// A sixteenth more is freed than necessary, so that the pages are not searched for every buffer that grows.
	memory := h.Memory()
	used := memory.Total()
	if used > limit {
		late := memory.Late
		if late > limit/4 {
			freed := b.freeInTurn(&h.budget.mu.nextLate, late-limit/8, b.closeLate)
			used, late = used-freed, late-freed
		}
		used -= b.freeOpen(used - (limit - limit/16))

		// Histograms may have far more buckets, or far larger ones, than they had when they were admitted.
		if excess := used - late - limit; excess > limit/16 {
			used -= b.freeInTurn(&h.budget.mu.nextBuilders, excess, b.closeBuilder)
		}
	}
	freed := -b.reportGrowth()

	// If the head still exceeds the budget, the next attempt waits for some growth too.
	h.budget.room.Add(max(limit-used, limit/32) - room - freed)
}

// reportGrowth moves the batch's counts of memory to the head, and returns their sum.
func (b *batch) reportGrowth() int64 {
	t, h := &b.tally, b.head
	if t.costs != 0 {
		h.metrics.costs.Add(t.costs)
	}
	grown := t.openBytes + t.lateBytes + t.exemplarBytes
	if t.openBytes|t.lateBytes|t.exemplarBytes != 0 {
		h.metrics.openBytes.Add(t.openBytes)
		h.metrics.lateBytes.Add(t.lateBytes)
		h.budget.room.Add(-grown)
	}
	t.openBytes, t.lateBytes, t.exemplarBytes, t.costs = 0, 0, 0, 0
	return grown
}

// freeInTurn calls free for the series of one page after the other, beginning with page *next, until it has freed the wanted bytes.
func (b *batch) freeInTurn(next *int, wanted int64, free func(p *page, j uint32)) (freed int64) {
	pages, had := *b.head.pages.Load(), b.tally.lateBytes+b.tally.openBytes
	for range pages {
		if freed >= wanted {
			break
		}
		*next %= len(pages)
		if p := pages[*next]; p != nil {
			p.mu.Lock()
			for j := range uint32(pageSeries) {
				free(p, j)
			}
			p.mu.Unlock()
		}
		*next++
		freed = had - b.tally.lateBytes - b.tally.openBytes
	}
	return freed
}

// closeBuilder is the last resort: it closes the open chunk of a builder although that is shorter than chunk.ShortSamples. One
// with a single sample stays, since the next one would take as much.
func (b *batch) closeBuilder(p *page, j uint32) {
	if builder := p.builder(j); builder != nil && builder.Len() > 1 {
		had := p.openBytes(j)
		b.closeOpen(p, j, false)
		b.tally.openBytes += p.openBytes(j) - had
	}
}

// freeOpen shortens the chunks of the pages that take the most memory, until it has freed the wanted bytes or none can be
// shortened.
func (b *batch) freeOpen(wanted int64) (freed int64) {
	had := b.tally.openBytes
	for freed < wanted {
		candidates := b.head.shortenable()
		if len(candidates) == 0 {
			break
		}
		for _, c := range candidates {
			if freed >= wanted {
				break
			}
			b.shorten(c.page)
			freed = had - b.tally.openBytes
		}
	}
	return freed
}

// candidate is a page that could be shortened, with the memory of its open chunks.
type candidate struct {
	page  *page
	bytes int64
}

// shortenable returns the pages in which shorter chunks would save memory, the largest first.
func (h *Head) shortenable() (all []candidate) {
	for _, p := range *h.pages.Load() {
		if p == nil {
			continue
		}
		var series, bytes int64
		p.mu.Lock()
		if p.length > chunk.ShortSamples {
			for j := range uint32(pageSeries) {
				series += int64(min(p.mu.cells[j].gen, 1))
				bytes += p.openBytes(j)
			}
		}
		p.mu.Unlock()
		if bytes > series*cheapChunkBytes {
			all = append(all, candidate{p, bytes})
		}
	}
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Compare(b.bytes, a.bytes) })
	return all
}

// shorten halves the length of a page's chunks.
func (b *batch) shorten(p *page) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.setLength(int(p.length) / 2)
	for j := range uint32(pageSeries) {
		had := p.openBytes(j)
		b.fitLength(p, j)
		b.tally.openBytes += p.openBytes(j) - had
	}
	b.head.metrics.shortened.Inc()
}

// fitLength closes the open chunk of a series if it is too long for its page, and frees the memory that was reserved for a
// longer one. The caller counts the change of p.openBytes.
func (b *batch) fitLength(p *page, j uint32) {
	if p.openLen(j) >= int(p.length) {
		b.closeOpen(p, j, false)
	}
	p.mu.cells[j].open.Trim()
}

// lengthen doubles the length of shortened chunks if twice their memory fits into the budget.
func (h *Head) lengthen() {
	if m := h.Memory(); m.Total()+m.Open > h.opts.Bytes {
		return
	}
	for _, p := range *h.pages.Load() {
		if p != nil {
			p.mu.Lock()
			p.setLength(2 * int(p.length))
			p.mu.Unlock()
		}
	}
}
