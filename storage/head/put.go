package head

import (
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// enter makes the slot of t the current one.
func (b *batch) enter(t int64) {
	if b.start <= t && t < b.end {
		return
	}
	b.settle()
	slot := b.head.opts.SlotMillis
	b.start = floorSlot(t, slot)
	b.end = b.start + slot
	if b.end < b.start {
		b.end = 1<<63 - 1
	}
	b.here = b.slotStats(b.start)
}

// settle counts the samples that took the fast path since enter.
func (b *batch) settle() {
	if b.quick > 0 {
		b.here.samples += b.quick
		b.tally.floats += b.quick
		b.quick = 0
	}
}

// slotStats returns the pending change to a slot's figures.
func (b *batch) slotStats(start int64) *slotStats {
	f := b.changes[start]
	if f == nil {
		f = newSlotStats()
		b.changes[start] = f
	}
	return f
}

// put is the slow path, for any sample. p is locked.
func (b *batch) put(p *page, ref series.Ref, s series.Sample) frame.Reason {
	j := ref.Index() % pageSeries
	if gen := p.mu.cells[j].gen; gen != ref.Generation() || gen == 0 {
		return frame.UnknownRef
	}
	b.enter(s.T)
	var reason frame.Reason
	if s.T > p.lastT(j) {
		had := p.openBytes(j)
		reason = b.inOrder(p, j, s)
		if grown := p.openBytes(j) - had; grown != 0 {
			b.tally.openBytes += grown
			b.raiseCost(p, j)
		}
	} else {
		if b.isLive && s.T >= b.oldest {
			b.watchCollision(p, ref, s)
		}
		reason = b.late(p, j, s)
	}
	if reason == 0 {
		b.maxTime = max(b.maxTime, s.T)
	}
	return reason
}

// plain reports whether an XOR chunk can hold the sample.
func plain(s series.Sample) bool { return s.H == nil && s.FH == nil && s.ST == 0 }

// inOrder appends a sample to the open chunk, or to a new one if necessary.
func (b *batch) inOrder(p *page, j uint32, s series.Sample) frame.Reason {
	a := &p.mu.cells[j].open
	first, last, ok := p.openRange(j)
	switch n := p.openLen(j); {
	case ok && last < b.start:
		b.closeOpen(p, j, true)
	case a.Len() > 0 && !plain(s):
		b.closeOpen(p, j, false)
	case n >= p.full(j):
		// A chunk that can take the rest of the slot stays open, since the last one is closed without being encoded.
		p.mu.staggered.set(j, true)
		if step := (last - first) / int64(n-1); int64(int(p.length)-n)*step < b.end-s.T {
			b.closeOpen(p, j, false)
		}
	}
	if builder := p.builder(j); plain(s) && builder == nil {
		a.AppendUpTo(s.T, s.V, int(p.length))
	} else {
		if builder == nil {
			builder = p.needBuilder(j)
		}
		if err := builder.Append(s); err != nil {
			return frame.BadSample
		}
		a.SetLastT(s.T)
		b.pushTaken(p, j)
	}
	b.minTime = min(b.minTime, s.T)
	p.setGate(j)
	b.here.samples++
	b.here.minT = min(b.here.minT, s.T)
	b.tally.count(s)
	return 0
}

// pushTaken adds the chunks that the builder has closed.
func (b *batch) pushTaken(p *page, j uint32) {
	sd := p.side(j)
	if sd == nil || sd.builder == nil {
		return
	}
	b.chunks = sd.builder.Take(b.chunks[:0])
	for _, c := range b.chunks {
		b.push(p, j, c)
	}
}

// closeOpen closes the open chunk of either kind, and re-encodes it in less space if it stays for long. The last one of a slot
// is not encoded: its flush will soon do that. The caller counts the change of p.openBytes.
func (b *batch) closeOpen(p *page, j uint32, last bool) {
	full := !last && p.openLen(j) >= leastFull
	forShrink := full && b.hasty
	p.mu.large = p.mu.large || forShrink
	if last {
		p.mu.staggered.set(j, false)
	}
	if a := &p.mu.cells[j].open; a.Len() > 0 {
		var c chunk.Chunk
		if last || forShrink {
			c, b.bytes = a.Raw(b.bytes[:0])
			a.Reset()
		} else {
			c, b.bytes = a.Close(b.bytes[:0])
		}
		if b.aside { // The series may be gone.
			a.Free()
		}
		b.push(p, j, c)
	}
	if builder := p.builder(j); builder != nil {
		b.chunks = builder.Close(b.chunks[:0])
		for _, c := range b.chunks {
			if full && !forShrink {
				c = chunk.Shrink(c)
			}
			b.push(p, j, c)
		}
	}
	p.setGate(j)
}

// push adds a copy of a closed chunk to a series.
func (b *batch) push(p *page, j uint32, c chunk.Chunk) {
	p.addClosed(j, c)
	b.slotStats(floorSlot(c.MinT, b.head.opts.SlotMillis)).bytes += int64(len(c.Data))
	b.tally.closed++
	b.tally.stored += int64(len(c.Data)) + tailBytes
}
