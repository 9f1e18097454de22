package head

import (
	"math"
	"slices"

	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxLate is the number of late samples of a series that are buffered before they are encoded.
	maxLate = 32
	// lateBytes is the memory of a buffered sample.
	lateBytes = 40
	// Limits of the search for duplicates of a late sample: how many of the series' newest closed chunks are checked, and
	// how many samples are decoded for each sample or buffer.
	lookedAt      = 256
	decodedSample = 2 * chunk.MaxSamples
	decodedBuffer = 16 * chunk.MaxSamples
)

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
	if !plain(s) {
		// Only encoding tells whether a histogram is consistent, and later would be too late.
		if err := b.builder.Append(s); err != nil {
			return frame.BadSample
		}
		b.chunks = b.builder.Close(b.chunks[:0])
	}
	if len(p.late(j)) == 0 && b.known(p, j, s) {
		return 0
	}
	sd := p.needSide(j)
	at, found := slices.BinarySearchFunc(sd.late, s.T, func(x series.Sample, t int64) int {
		switch {
		case x.T < t:
			return -1
		case x.T > t:
			return 1
		}
		return 0
	})
	if found {
		switch c := series.CompareValues(s, sd.late[at]); {
		case c == 0:
			b.tally.duplicates++
			return 0
		case c > 0:
			sd.late[at] = owned(s)
			b.changed(s.T)
		}
		b.tally.conflicts++
		return 0
	}
	sd.late = slices.Insert(sd.late, at, owned(s))
	b.changed(s.T)
	b.here.samples++
	b.here.bytes += lateBytes
	b.here.minT = min(b.here.minT, s.T)
	b.tally.count(s)
	b.tally.late++
	if len(sd.late) >= maxLate {
		b.encodeLate(p, j, len(sd.late))
	}
	return 0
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
		c, b.bytes = p.snapshot(j, b.bytes[:0])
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

// encodeLate encodes the first n late samples of a series as closed chunks, without duplicates.
func (b *batch) encodeLate(p *page, j uint32, n int) {
	sd := p.side(j)
	late := sd.late[:n]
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
		f.bytes -= int64(to-from) * lateBytes
		b.encode(p, j, kept, start)
		from = to
	}
	rest := copy(sd.late, sd.late[n:])
	clear(sd.late[rest:])
	sd.late = sd.late[:rest]
	p.tidy()
}

// encode makes closed chunks from samples of one slot. If they follow the series' newest closed chunk and that has room,
// they are added to it, so that a backfill in order does not end in chunks of maxLate samples.
func (b *batch) encode(p *page, j uint32, samples []series.Sample, start int64) {
	if len(samples) == 0 {
		return
	}
	for newest := range p.closed(j) {
		c := newest.stored()
		if !newest.flushing() && plain(samples[0]) && c.Enc == chunk.XOR &&
			c.Samples+len(samples) <= chunk.MaxSamples &&
			c.MinT >= start && c.MaxT < samples[0].T && b.builder.Resume(c) == nil {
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
}
