package head

import (
	"cmp"
	"math"
	"slices"
	"sync"

	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxLate is the number of samples in a series' list of late samples at which they are encoded.
	maxLate = 32
	// tightLate takes its place while the buffers exceed their budget.
	tightLate = 4
	// The budget of all buffers for late samples is this much for each page, which is a small part of its memory, and at least
	// leastLateBytes.
	pageLateBytes  = 32 * pageSeries
	leastLateBytes = 4 << 20
	// sampleBytes is the memory of a sample in a list, without its histogram.
	sampleBytes = 40
	// Limits of the search for duplicates of a late sample: how many of the series' newest closed chunks are checked, and
	// how many samples are decoded for each sample or buffer.
	lookedAt      = 256
	decodedSample = 2 * chunk.MaxSamples
	decodedBuffer = 16 * chunk.MaxSamples
)

// lateBudget returns the memory of buffers for late samples beyond which they are encoded early.
func (h *Head) lateBudget() int64 {
	return max(int64(len(*h.pages.Load()))*pageLateBytes, leastLateBytes)
}

// tight reports whether the buffers for late samples exceed their budget.
func (b *batch) tight() bool {
	return b.head.metrics.lateBytes.Load()+b.tally.lateBytes > b.head.lateBudget()
}

// late adds a sample that is not newer than the last one of its series.
func (b *batch) late(p *page, j uint32, s series.Sample) frame.Reason {
	if s.T < b.oldest {
		return frame.TooOld
	}
	a := &p.mu.cells[j].open
	if plain(s) && a.Len() > 0 && s.T == a.LastT() { // The usual case: a request was retried.
		if math.Float64bits(s.V) == math.Float64bits(a.LastV()) {
			b.tally.duplicates++
			return 0
		}
		if series.Better(a.LastV(), s.V) {
			b.tally.conflicts++
			return 0
		}
	}
	if s.Kind() != series.Float {
		// Only encoding tells whether a histogram is consistent, and later would be too late.
		if err := b.builder.Append(s); err != nil {
			return frame.BadSample
		}
		b.chunks = b.builder.Close(b.chunks[:0])
	}
	p.mu.lately.set(j, true)
	switch {
	case p.lateChunk(j).takes(s):
		b.addToChunk(p, j, s)
	case len(p.lateList(j)) > 0 || !b.known(p, j, s):
		b.addToList(p, j, s)
	}

	if n := len(p.lateList(j)); n >= maxLate || n >= tightLate && b.tight() {
		b.closeList(p, j)
	}
	return 0
}

// shortList is the first memory of a list of late samples.
type shortList [tightLate]series.Sample

// shortLists keeps floats in random order from leaving garbage for every few samples.
var shortLists = sync.Pool{New: func() any { return new(shortList) }}

// addToList adds a late sample to the list of its series.
func (b *batch) addToList(p *page, j uint32, s series.Sample) {
	sd := p.needSide(j)
	if sd.late == nil {
		sd.late = shortLists.Get().(*shortList)[:0]
		b.tally.lateBytes += listBytes(sd.late)
	}
	at, found := slices.BinarySearchFunc(sd.late, s.T, func(x series.Sample, t int64) int { return cmp.Compare(x.T, t) })
	if found {
		if b.replaces(s, sd.late[at]) {
			b.tally.lateBytes += int64(s.HistogramBytes() - sd.late[at].HistogramBytes())
			sd.late[at] = owned(s)
			b.changed(s.T)
		}
		return
	}
	had := listBytes(sd.late)
	sd.late = slices.Insert(sd.late, at, owned(s))
	b.tally.lateBytes += listBytes(sd.late) - had + int64(s.HistogramBytes())
	b.added(s, sampleBytes)
}

// listBytes returns the memory of a list, without its histograms.
func listBytes(list []series.Sample) int64 { return int64(cap(list)) * sampleBytes }

// replaces counts a late sample for whose time a buffer has one, and reports whether it wins over that.
func (b *batch) replaces(s, old series.Sample) bool {
	order := series.CompareValues(s, old)
	if order == 0 {
		b.tally.duplicates++
		return false
	}
	b.tally.conflicts++
	return order > 0
}

// added counts a late sample that takes that many bytes in a buffer.
func (b *batch) added(s series.Sample, bytes int64) {
	b.changed(s.T)
	b.here.samples++
	b.here.bytes += bytes
	b.here.minT = min(b.here.minT, s.T)
	b.tally.count(s)
	b.tally.late++
}

// changed records that a late sample changes the result of selections.
func (b *batch) changed(t int64) {
	b.inserted.Mint, b.inserted.Maxt = min(b.inserted.Mint, t), max(b.inserted.Maxt, t)
}

// owned returns the sample with its own copies of histograms.
func owned(s series.Sample) series.Sample {
	switch {
	case s.H != nil:
		s.H = s.H.Copy()
	case s.FH != nil:
		s.FH = s.FH.Copy()
	}
	return s
}

// known drops a sample if a chunk has the same one or one that wins over it.
func (b *batch) known(p *page, j uint32, s series.Sample) bool {
	b.drop = append(b.drop[:0], false)
	b.search(p, j, []series.Sample{s}, decodedSample)
	return b.drop[0]
}

// search looks for late samples in the series' chunks, decoding at most that many samples, and marks those that a chunk has,
// or has a winning sample for.
func (b *batch) search(p *page, j uint32, late []series.Sample, decoded int) {
	mint, maxt := late[0].T, late[len(late)-1].T
	if from, to, ok := p.openRange(j); ok && from <= maxt && to >= mint {
		var c chunk.Chunk
		if a := &p.mu.cells[j].open; a.Len() > 0 {
			c, b.bytes = a.Raw(b.bytes[:0])
		} else {
			c, b.bytes = p.snapshot(j, b.bytes[:0])
		}
		b.searchChunk(c, late)
		decoded -= c.Samples
	}
	left := lookedAt
	for c := range p.closed(j) {
		if left == 0 || decoded <= 0 {
			break
		}
		left--
		if c.overlaps(mint, maxt) {
			one := c.stored()
			b.searchChunk(one, late)
			decoded -= one.Samples
		}
	}
}

func (b *batch) searchChunk(c chunk.Chunk, late []series.Sample) {
	b.one[0] = c
	b.it.Reset(b.one[:])
	for i, s := range late {
		if b.it.Seek(s.T) == chunkenc.ValNone {
			return
		}
		if b.drop[i] || b.it.AtT() != s.T {
			continue
		}
		switch order := series.CompareValues(b.it.Sample(), s); {
		case order == 0:
			b.drop[i] = true
			b.tally.duplicates++
		case order > 0:
			b.drop[i] = true
			b.tally.conflicts++
		}
	}
}

// closeLate turns both buffers of a series into closed chunks.
func (b *batch) closeLate(p *page, j uint32) {
	b.mergeList(p, j)
	b.closeChunk(p, j)
	b.closeList(p, j)
}

// closeList turns the list of late samples of a series into closed chunks, and frees it.
func (b *batch) closeList(p *page, j uint32) {
	if len(p.lateList(j)) > 0 {
		b.encodeLate(p, j, b.takeList(p, j), sampleBytes)
	}
}

// takeList removes and returns the list of late samples of a series, which must have one.
func (b *batch) takeList(p *page, j uint32) []series.Sample {
	late := p.lateList(j)
	p.side(j).late = nil
	b.dropIdleSide(p, j)
	b.tally.lateBytes -= listBytes(late)
	for _, s := range late {
		b.tally.lateBytes -= int64(s.HistogramBytes())
	}
	return late
}

// encodeLate encodes the samples of a buffer as closed chunks, without duplicates. Each was counted with that many bytes. It
// modifies late.
func (b *batch) encodeLate(p *page, j uint32, late []series.Sample, bytes int64) {
	n := len(late)
	b.drop = slices.Grow(b.drop[:0], n)[:n]
	clear(b.drop)
	b.search(p, j, late, decodedBuffer)
	slot := b.head.opts.SlotMillis
	for from := 0; from < n; {
		start := floorSlot(late[from].T, slot)
		to, kept := from, late[from:from]
		for ; to < n && floorSlot(late[to].T, slot) == start; to++ {
			if !b.drop[to] {
				kept = append(kept, late[to])
			}
		}
		f := b.slotStats(start)
		f.samples -= int64(to - from - len(kept))
		f.bytes -= int64(to-from) * bytes
		switch {
		case len(kept) == 0:
		case slices.ContainsFunc(kept, func(s series.Sample) bool { return !plain(s) }):
			b.encodeAny(p, j, kept, start)
		default:
			b.encodePlain(p, j, kept)
		}
		from = to
	}
}

// encodePlain makes a closed chunk from plain floats of one slot.
func (b *batch) encodePlain(p *page, j uint32, samples []series.Sample) {
	b.times, b.values = b.times[:0], b.values[:0]
	for _, s := range samples {
		b.times, b.values = append(b.times, s.T), append(b.values, s.V)
	}
	var c chunk.Chunk
	c, b.bytes = chunk.EncodeFloats(b.bytes[:0], b.times, b.values)
	b.push(p, j, c)
}

// encodeAny makes closed chunks from samples of one slot. If they follow the series' newest closed chunk and that is short, they
// are added to it, so that a tight budget does not end in chunks of tightLate samples.
func (b *batch) encodeAny(p *page, j uint32, samples []series.Sample, start int64) {
	for newest := range p.closed(j) {
		c := newest.stored()
		if !newest.flushing() && c.Enc < chunk.Decimal && c.Samples+len(samples) <= maxLate &&
			c.MinT >= start && c.MaxT < samples[0].T {
			if b.builder.Resume(c) != nil {
				b.builder = chunk.Builder{}
				break
			}
			p.dropNewest(j)
			b.slotStats(start).bytes -= int64(len(c.Data))
			b.tally.closed--
		}
		break
	}
	for _, s := range samples {
		if err := b.builder.Append(s); err != nil {
			panic(err) // The same sample could be appended when it arrived.
		}
	}
	b.chunks = b.builder.Close(b.chunks[:0])
	for _, c := range b.chunks {
		b.push(p, j, c)
	}
	p.tidy()
}

// closeIdle closes the buffers that got no late sample since the last call if the budget is tight.
func (b *batch) closeIdle(p *page, tight bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if tight {
		for j := range uint32(pageSeries) {
			if !p.mu.lately.has(j) {
				b.closeLate(p, j)
			}
		}
	}
	p.mu.lately = members{}
}
