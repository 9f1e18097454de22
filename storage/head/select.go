package head

import (
	"cmp"
	"math"
	"slices"
	"sync"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/barograph-db/barograph/storage/base/tasks"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/index"
	"github.com/barograph-db/barograph/storage/series"
)

// Select returns the matching series that have samples in the time range, sorted by series.Compare, with their chunks that
// overlap it. Samples being flushed are included. The result is a snapshot: closed chunks are shared, open and spilled ones
// copied.
//
// Series are read page by page, under the page's lock: the first pass measures their size and calls Take, the second copies
// them. Labels are added last, for many pages at once.
func (h *Head) Select(sel series.Selector) ([]chunk.Series, error) {
	if h.slots.beginAfter(sel.Maxt) {
		return nil, nil
	}
	generation := h.generation.Load() // A later series with the index of a match does not count.
	ids, err := index.Select(h.matching(sel.Take), sel.Matchers)
	if err != nil {
		return nil, err
	}
	removals := h.index.Removals()

	workers := 1
	if sel.Limit == 0 {
		workers = tasks.Count(sel.Workers, int(ids.GetCardinality()), minSeriesToGather)
	}
	found := make([][]chunk.Series, workers)
	err = tasks.Run(sel.Workers, "pages", workers, func(i int) error {
		g := h.newGather(sel)
		g.generation, g.removals = generation, removals
		if i > 0 {
			g.untaken = -arenaBytes // The unused end of its last arena must not make a query fail that one worker would answer.
		}
		err := g.collect(shareOf(ids, i, workers))
		found[i] = g.found
		return err
	})
	if err != nil {
		return nil, err
	}
	return sorted(sel.Workers, found)
}

// minSeriesToGather take about half a millisecond.
const minSeriesToGather = 2048

// shareOf returns one of n shares of some series. They consist of whole pages, so that no sheet is read twice.
func shareOf(ids *roaring.Bitmap, i, n int) *roaring.Bitmap {
	if n == 1 {
		return ids
	}
	start := func(share int) uint64 {
		id, err := ids.Select(uint32(ids.GetCardinality() * uint64(share) / uint64(n)))
		if err != nil { // It is the end of the last share.
			return uint64(ids.Maximum()) + 1
		}
		return uint64(id - id%pageSeries)
	}
	share := roaring.New()
	share.AddRange(start(i), start(i+1))
	share.And(ids)
	return share
}

// collect adds the series with these indexes, up to the limit.
func (g *gather) collect(ids *roaring.Bitmap) error {
	h, sel := g.head, &g.sel
	if sel.Limit == 0 {
		const maxExpected = 4096 // Memory is only taken for series that turn out to have samples.
		expected := ids.GetCardinality()
		if sel.Shards != nil {
			expected = expected * uint64(sel.Shards.Len()) >> sel.Shards.Bits
		}
		expected = min(expected, maxExpected)
		g.found, g.ids = make([]chunk.Series, 0, expected), make([]uint32, 0, expected)
	}

	buf := make([]uint32, min(4*pageSeries, ids.GetCardinality()))
	var ahead []uint32
	for it := ids.ManyIterator(); ; {
		if len(ahead) == 0 {
			if ahead = buf[:it.NextMany(buf)]; len(ahead) == 0 {
				break
			}
			h.warm(ahead)
		}
		number := ahead[0] / pageSeries
		n := 1
		for n < len(ahead) && ahead[n]/pageSeries == number {
			n++
		}
		if p := h.page(ahead[0]); p != nil {
			if err := g.page(p, ahead[:n]); err != nil {
				return err
			}
		}
		if sel.Limit > 0 && len(g.found) >= sel.Limit {
			g.found = g.found[:sel.Limit]
			break
		}
		ahead = ahead[n:]
	}
	return g.addLabels()
}

// warm reads the cells of some series, so that the CPU fetches them together instead of one for each lock of a page.
func (h *Head) warm(ids []uint32) {
	for _, id := range ids {
		if p := h.page(id); p != nil {
			p.mu.cells[id%pageSeries].gate.Load()
		}
	}
}

var expanders = sync.Pool{New: func() any { return new(index.Expander) }}

// addLabels sets the labels of the series that were found.
func (g *gather) addLabels() error {
	const batchSeries = 48 // Their labels mostly fit into a small allocation.
	expander := expanders.Get().(*index.Expander)
	defer expanders.Put(expander)

	for from := 0; from < len(g.found); from += batchSeries {
		to := min(from+batchSeries, len(g.found))
		reader := g.head.index.Read()
		size := expander.Load(reader, g.ids[from:to])
		reader.Close()

		if err := g.take(0); err != nil {
			return err
		}
		if err := g.take(int64(size)); err != nil {
			return err
		}
		room := make(series.Labels, size)
		for i := range to - from {
			ls := expander.AppendLabels(room[:0], i)
			g.found[from+i].Labels, room = slices.Clip(ls), room[len(ls):]
		}
	}

	// A series may have been removed since its chunks were read, and its index reused. It was empty by then, so its
	// samples are in a part, or deleted.
	if g.head.index.Removals() != g.removals {
		g.found = slices.DeleteFunc(g.found, func(s chunk.Series) bool { return s.Labels.Fingerprint() != s.Fingerprint })
	}
	return nil
}

// gather collects series.
type gather struct {
	head       *Head
	sel        series.Selector
	generation uint32
	removals   uint64 // of the index, before the first page was read
	found      []chunk.Series
	ids        []uint32 // of found
	arena      []byte   // for labels and open chunks
	untaken    int      // bytes of arenas that Take was not called for yet
	builder    chunk.Builder
	late       lateReader

	// Spilled chunks of the current page: see lock.
	onlyFlushing bool
	replaying    bool // the log can't be read again yet
	reads        []sheetRead
	loaded       []ownedChunk
	buffer       []byte
}

func (h *Head) newGather(sel series.Selector) *gather {
	return &gather{head: h, sel: sel, generation: math.MaxUint32}
}

// everything selects all samples.
var everything = series.Selector{Mint: math.MinInt64, Maxt: math.MaxInt64}

// seriesBytes is the memory of a selected series besides labels and chunks: the struct, twice because of sorting.
const seriesBytes = 2 * 56

const chunkBytes = 56

func (g *gather) page(p *page, ids []uint32) error {
	if err := g.take(0); err != nil {
		return err
	}
	size, chunks, some := g.measure(p, ids)
	if !some {
		return nil
	}
	if err := g.take(size); err != nil {
		return err
	}
	labels, err := g.lock(p, ids)
	if err != nil {
		return err
	}
	defer labels.Close()
	defer p.mu.Unlock()
	var slab []chunk.Chunk
	if !g.sel.SkipChunks {
		slab = make([]chunk.Chunk, 0, chunks+len(g.loaded))
	}
	for _, id := range ids {
		j := id % pageSeries
		if !g.exists(p, j) || !g.hasSamples(p, j) {
			continue
		}
		s := chunk.Series{Fingerprint: p.mu.fps[j]}
		from := len(slab)
		if !g.sel.SkipChunks {
			slab = g.appendChunks(slab, p, j)
			s.Chunks = slab[from:len(slab):len(slab)]
		}
		g.found, g.ids = append(g.found, s), append(g.ids, id)
		if err := g.takeArena(); err != nil {
			return err
		}
	}
	return nil
}

func (g *gather) take(bytes int64) error {
	if g.sel.Take == nil {
		return nil
	}
	return g.sel.Take(bytes)
}

// takeArena calls Take for the growth of the arena.
func (g *gather) takeArena() error {
	if g.untaken <= 0 || g.sel.Take == nil {
		return nil
	}
	n := g.untaken
	g.untaken = 0
	return g.take(int64(n))
}

// exists reports whether there is a series, and of the selected shards.
func (g *gather) exists(p *page, j uint32) bool {
	gen := p.mu.cells[j].gen
	return gen != 0 && gen <= g.generation && g.sel.Shards.Has(p.mu.fps[j])
}

// hasSamples reports whether a chunk of the series overlaps the time range. It must be called after lock.
func (g *gather) hasSamples(p *page, j uint32) bool {
	for range g.spilled(j) {
		return true
	}
	return g.surely(p, j)
}

// overlaps reports whether the series may have samples in the time range, judging by its chunks and sheets.
func (p *page) overlaps(j uint32, mint, maxt int64) bool {
	return p.overlapsInMemory(j, mint, maxt) || p.spilled(j, mint, maxt)
}

func (p *page) overlapsInMemory(j uint32, mint, maxt int64) bool {
	if from, to, ok := p.openRange(j); ok && from <= maxt && to >= mint {
		return true
	}
	for range p.closedWithin(j, mint, maxt) {
		return true
	}
	return p.hasLate(j, mint, maxt)
}

// measure returns the size of these series when copied, without spilled chunks.
func (g *gather) measure(p *page, ids []uint32) (size int64, chunks int, some bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, id := range ids {
		j := id % pageSeries
		if !g.exists(p, j) || !p.overlaps(j, g.sel.Mint, g.sel.Maxt) {
			continue
		}
		some = true
		size += seriesBytes
		if g.sel.SkipChunks {
			continue
		}
		for c := range p.closedWithin(j, g.sel.Mint, g.sel.Maxt) {
			chunks++
			size += chunkBytes + int64(c.size())
		}
		if p.mu.cells[j].open.Len() > 0 {
			chunks++
			size += chunkBytes
		}
		if builder := p.builder(j); builder != nil {
			chunks++
			size += chunkBytes + int64(builder.Allocated())
		}
		if c := p.lateChunk(j); c.open != nil {
			chunks++
			size += chunkBytes + int64(c.open.Size())
		}
		if n := len(p.lateList(j)); n > 0 {
			chunks++
			size += chunkBytes + int64(n)*sampleBytes
		}
	}
	return size, chunks, some
}

// appendChunks appends the chunks of a series that overlap the time range, sorted by start.
func (g *gather) appendChunks(dst []chunk.Chunk, p *page, j uint32) []chunk.Chunk {
	mint, maxt := g.sel.Mint, g.sel.Maxt
	from := len(dst)
	if first, last, ok := p.openRange(j); ok && first <= maxt && last >= mint {
		g.room(p.mu.cells[j].open.Size())
		var c chunk.Chunk
		if a := &p.mu.cells[j].open; a.Len() > 0 {
			if g.sel.Latest && last <= maxt {
				mint = last // The open chunk knows its last sample without being decoded.
			}
			c, g.arena = a.SnapshotFrom(g.arena, mint, g.sel.Raw)
		} else {
			c, g.arena = p.snapshot(j, g.arena)
		}
		dst = append(dst, c)
	}
	for c := range p.closedWithin(j, mint, maxt) {
		dst = append(dst, g.finished(c.stored()))
	}
	for _, c := range g.spilled(j) {
		dst = append(dst, g.finished(c))
	}
	dst = g.appendLate(dst, p, j)
	sortByMinT(dst[from:])
	return dst
}

// finished returns a closed chunk in an encoding that the reader accepts.
func (g *gather) finished(c chunk.Chunk) chunk.Chunk {
	if !g.sel.Raw && c.Enc == chunk.Raw {
		g.room(2 * len(c.Data))
		c, g.arena = chunk.Snapshot(c, g.arena, g.sel.Mint)
	}
	return c
}

// sortByMinT sorts chunks in the order of a series' list, which is nearly always the newest first.
func sortByMinT(chunks []chunk.Chunk) {
	slices.Reverse(chunks)
	byMinT := func(a, b chunk.Chunk) int { return cmp.Compare(a.MinT, b.MinT) }
	if !slices.IsSortedFunc(chunks, byMinT) {
		slices.SortStableFunc(chunks, byMinT)
	}
}

// appendLate appends chunks for the buffers of late samples that overlap the time range.
func (g *gather) appendLate(dst []chunk.Chunk, p *page, j uint32) []chunk.Chunk {
	mint, maxt, slot := g.sel.Mint, g.sel.Maxt, g.head.opts.SlotMillis
	switch late := p.lateChunk(j); {
	case !late.overlaps(mint, maxt):
	case late.start == 0 && floorSlot(late.open.MinT(), slot) == floorSlot(late.open.LastT(), slot):
		g.room(late.open.Size())
		var c chunk.Chunk
		c, g.arena = late.open.SnapshotFrom(g.arena, mint, g.sel.Raw)
		dst = append(dst, c)
	default:
		dst = g.appendSamples(dst, g.late.read(late))
	}
	if list := p.lateList(j); listOverlaps(list, mint, maxt) {
		dst = g.appendSamples(dst, list)
	}
	return dst
}

// appendSamples appends chunks of sorted samples, each within one slot.
func (g *gather) appendSamples(dst []chunk.Chunk, late []series.Sample) []chunk.Chunk {
	slot := g.head.opts.SlotMillis
	for i, s := range late {
		if i > 0 && floorSlot(late[i-1].T, slot) != floorSlot(s.T, slot) {
			dst = g.builder.Close(dst)
		}
		if err := g.builder.Append(s); err != nil {
			panic(err) // The same sample could be appended when it arrived.
		}
	}
	return g.builder.Close(dst)
}

// arenaBytes is the size of the buffers for labels and open chunks.
const arenaBytes = 32 << 10

// reuse empties the arena, and makes it large enough for as much as it had since the last call.
func (g *gather) reuse() {
	if g.arena = g.arena[:0]; g.untaken > 0 {
		g.arena = make([]byte, 0, 2*g.untaken+cap(g.arena))
	}
	g.untaken = 0
}

// room ensures that the arena can take n more bytes without moving.
func (g *gather) room(n int) {
	if cap(g.arena)-len(g.arena) < n {
		g.arena = make([]byte, 0, max(n, min(arenaBytes, 1024*(len(g.found)+1))))
		g.untaken += cap(g.arena)
	}
}
