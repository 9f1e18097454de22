package head

import (
	"math"
	"slices"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// While the buffers for late samples exceed their budget, a late chunk is closed when it has tightSamples and more than
	// tightBytes of data. It then takes about a quarter of the memory of the series' open chunk.
	tightSamples = chunk.MaxSamples / 4
	tightBytes   = 32
	// lateChunkBytes is the memory of a late chunk without its data.
	lateChunkBytes = 72
	// lateFloatBytes is the size of a sample in a late chunk, as the figures of slots have it.
	lateFloatBytes = 1
)

// A lateChunk is a second open chunk of a series, for late floats with the same start timestamp. Unlike other chunks it may extend
// over several slots. open is nil or has samples.
type lateChunk struct {
	open  *chunk.Open
	start int64
}

// lateChunks has those of a page.
type lateChunks struct {
	open   [pageSeries]*chunk.Open
	starts *[pageSeries]int64 // nil while all are zero
	used   int
}

func (p *page) lateChunk(j uint32) (c lateChunk) {
	if l := p.mu.late; l != nil {
		if c.open = l.open[j]; l.starts != nil {
			c.start = l.starts[j]
		}
	}
	return c
}

// addLateChunk gives a series a late chunk. It has none.
func (p *page) addLateChunk(j uint32, c lateChunk) {
	if p.mu.late == nil {
		p.mu.late = &lateChunks{}
	}
	l := p.mu.late
	if c.start != 0 && l.starts == nil {
		l.starts = new([pageSeries]int64)
	}
	if l.open[j] = c.open; l.starts != nil {
		l.starts[j] = c.start
	}
	l.used++
}

// takeLateChunk removes and returns the late chunk of a series, if any.
func (p *page) takeLateChunk(j uint32) lateChunk {
	c := p.lateChunk(j)
	if l := p.mu.late; c.open != nil {
		l.open[j] = nil
		if l.used--; l.used == 0 {
			p.mu.late = nil
		}
	}
	return c
}

// takes reports whether the sample can be added.
func (c lateChunk) takes(s series.Sample) bool {
	if s.Kind() != series.Float {
		return false
	}
	return c.open == nil || s.ST == c.start && uint64(max(c.open.LastT(), s.T)-min(c.open.MinT(), s.T)) <= math.MaxUint32
}

// overlaps reports whether the chunk may have samples in a time range.
func (c lateChunk) overlaps(mint, maxt int64) bool {
	return c.open != nil && c.open.MinT() <= maxt && c.open.LastT() >= mint
}

// lateReader is scratch space for decoding late chunks.
type lateReader struct {
	times   []int64
	values  []float64
	samples []series.Sample
}

// read returns the samples of a chunk, which are valid until the next call.
func (r *lateReader) read(c lateChunk) []series.Sample {
	r.times, r.values = c.open.Samples(r.times[:0], r.values[:0])
	r.samples = r.samples[:0]
	for i, t := range r.times {
		r.samples = append(r.samples, series.Sample{T: t, ST: c.start, V: r.values[i]})
	}
	return r.samples
}

// addToChunk adds a sample to the late chunk of its series, which takes it.
func (b *batch) addToChunk(p *page, j uint32, s series.Sample) {
	c := p.lateChunk(j)
	if c.open == nil {
		if b.known(p, j, s) {
			return
		}
		c = lateChunk{open: &chunk.Open{}, start: s.ST}
		p.addLateChunk(j, c)
		b.tally.lateBytes += lateChunkBytes
	}

	o := c.open
	if o.Len() == 0 || s.T > o.LastT() {
		had := o.Allocated()
		o.AppendShort(s.T, s.V)
		b.tally.lateBytes += int64(o.Allocated() - had)
		b.added(s, lateFloatBytes)
	} else if len(p.lateList(j)) > 0 || !b.knownToChunk(c, s) {
		// An earlier sample requires writing the chunk anew, so a few of them wait for that together.
		b.addToList(p, j, s)
		if len(p.lateList(j)) >= tightLate {
			b.mergeList(p, j)
		}
	}

	if o.Len() >= chunk.MaxSamples || o.Len() >= tightSamples && o.Allocated() > tightBytes && b.tight() {
		b.closeChunk(p, j)
	}
}

// knownToChunk drops a sample if a late chunk has the same one or one that wins over it. Resent samples come in runs, so it is enough
// to check until one is new.
func (b *batch) knownToChunk(c lateChunk, s series.Sample) bool {
	var raw chunk.Chunk
	raw, b.bytes = c.open.Raw(b.bytes[:0])

	s.ST = 0 // It is that of the chunk, whose encoding has none.
	b.drop = append(b.drop[:0], false)
	b.searchChunk(raw, []series.Sample{s})
	return b.drop[0]
}

// mergeList moves the list of late samples of a series into its late chunk, if that takes all of them.
func (b *batch) mergeList(p *page, j uint32) {
	c, list := p.lateChunk(j), p.lateList(j)
	if c.open == nil || len(list) == 0 || c.open.Len()+len(list) > chunk.MaxSamples {
		return
	}
	span := uint64(max(c.open.LastT(), list[len(list)-1].T) - min(c.open.MinT(), list[0].T))
	if span > math.MaxUint32 || slices.ContainsFunc(list, func(s series.Sample) bool { return !c.takes(s) }) {
		return
	}

	b.times, b.values = c.open.Samples(b.times[:0], b.values[:0])
	for _, s := range b.takeList(p, j) {
		stats := b.slotStats(floorSlot(s.T, b.head.opts.SlotMillis))
		stats.bytes -= sampleBytes

		at, found := slices.BinarySearch(b.times, s.T)
		if !found {
			b.times, b.values = slices.Insert(b.times, at, s.T), slices.Insert(b.values, at, s.V)
			stats.bytes += lateFloatBytes
			continue
		}
		stats.samples--
		if b.replaces(s, series.Sample{T: s.T, ST: s.ST, V: b.values[at]}) {
			b.values[at] = s.V
		}
	}

	if cap(list) == tightLate {
		shortLists.Put((*shortList)(list[:tightLate]))
	}

	had := c.open.Allocated()
	c.open.Reset()
	for i, t := range b.times {
		c.open.AppendShort(t, b.values[i])
	}
	b.tally.lateBytes += int64(c.open.Allocated() - had)
}

// closeChunk turns the late chunk of a series into closed chunks, and frees it.
func (b *batch) closeChunk(p *page, j uint32) {
	if c := p.takeLateChunk(j); c.open != nil {
		b.tally.lateBytes -= lateChunkBytes + int64(c.open.Allocated())
		b.encodeLate(p, j, b.read(c), lateFloatBytes)
	}
}
