package head

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/index"
)

// sheetRead is what a gather needs of a sheet of the current page.
type sheetRead struct {
	sheet   *sheet
	series  members
	stripes uint32 // a bit for each that has one of the series
	// The sheet's bytes: a copy of those that are not written yet, or else a file that the gather holds until it has read.
	data   []byte
	file   *spillFile
	offset int64
	// first has for each series the index in gather.loaded of its first chunk, plus one; zero if there is none.
	first [pageSeries]int32
	end   int // of its chunks there
}

// Limits of a read. Stripes between the needed ones are read too, if that is cheaper than another system call.
const (
	readGapBytes = 4 << 10
	readBytes    = 128 << 10
)

var errChecksum = errors.New("checksum mismatch")

// lock locks the index and a page for reading these series of it. First it reads their spilled chunks in the selected range,
// without a lock, and restores them if their file is damaged. After an error nothing is locked.
func (g *gather) lock(p *page, ids []uint32) (index.Reader, error) {
	labels, err := g.tryLock(p, ids)
	cause, ok := errors.AsType[*sheetError](err)
	if !ok || g.replaying || g.head.opts.Spill.Reread == nil {
		return labels, err
	}
	if err := g.head.restore(p, cause, g.onlyFlushing); err != nil {
		return labels, fmt.Errorf("%w; %w; if this persists, restart the node", cause, err)
	}
	return g.tryLock(p, ids)
}

func (g *gather) tryLock(p *page, ids []uint32) (index.Reader, error) {
	clear(g.loaded)
	g.reads, g.loaded = g.reads[:0], g.loaded[:0]
	for seen := uint64(0); ; {
		labels := g.head.index.Read()
		p.mu.Lock()
		from := len(g.reads)
		for _, s := range p.mu.sheets {
			if s.number > seen && s.overlaps(g.sel.Mint, g.sel.Maxt) && (s.flushing || !g.onlyFlushing) {
				g.planRead(p, s, ids)
			}
			seen = max(seen, s.number)
		}
		if from == len(g.reads) {
			p.mu.slabs.lent = p.mu.slabs.lent || !g.sel.SkipChunks
			return labels, nil
		}
		p.mu.Unlock() // More chunks may be spilled meanwhile, hence the loop.
		labels.Close()
		var err error
		for i := from; i < len(g.reads); i++ {
			r := &g.reads[i]
			if err == nil {
				err = g.read(r)
			}
			r.file.release()
			r.data, r.file = nil, nil
		}
		if err != nil {
			return index.Reader{}, err
		}
	}
}

// planRead adds the read of a sheet, unless it has none of the series.
func (g *gather) planRead(p *page, s *sheet, ids []uint32) {
	var (
		needed  members
		stripes uint32
	)
	for _, id := range ids {
		j := id % pageSeries
		if fp := p.mu.fps[j]; g.sel.Shards.Has(fp) && s.members.has(j) && (!g.sel.SkipChunks || !g.surely(p, j)) {
			needed.set(j, true)
			stripes |= 1 << stripeOf(fp)
		}
	}
	if stripes == 0 {
		return
	}
	if s.file != nil {
		s.file.hold()
	}
	g.reads = append(g.reads, sheetRead{sheet: s, series: needed, stripes: stripes, data: slices.Clone(s.data), file: s.file, offset: s.offset})
}

// wholePage has all series of a page, for lock.
var wholePage = func() (all [pageSeries]uint32) {
	for j := range all {
		all[j] = uint32(j)
	}
	return all
}()

// surely reports whether a series has samples in the selected range, as far as that is known without reading a sheet.
func (g *gather) surely(p *page, j uint32) bool {
	return p.overlapsInMemory(j, g.sel.Mint, g.sel.Maxt) || slices.ContainsFunc(p.mu.sheets, func(s *sheet) bool {
		return s.members.has(j) && g.sel.Mint <= s.span.Mint && s.span.Maxt <= g.sel.Maxt
	})
}

// read reads the needed stripes of a sheet.
func (g *gather) read(r *sheetRead) error {
	starts := &r.sheet.starts
	for from := 0; r.stripes>>from != 0; from++ {
		if r.stripes>>from&1 == 0 {
			continue
		}
		last := from
		for n := from + 1; r.stripes>>n != 0 && starts[n]-starts[last+1] <= readGapBytes && starts[n+1]-starts[from] <= readBytes; n++ {
			if r.stripes>>n&1 != 0 {
				last = n
			}
		}
		if err := g.readStripes(r, from, last); err != nil {
			return err
		}
		from = last
	}
	return nil
}

// readStripes reads adjacent stripes at once, and keeps the needed chunks.
func (g *gather) readStripes(r *sheetRead, first, last int) error {
	starts := &r.sheet.starts
	from, to := starts[first], starts[last+1]
	var b []byte
	if r.file == nil {
		b = r.data[from:to]
	} else {
		if more := int(to-from) - cap(g.buffer); more > 0 {
			if err := g.take(int64(more)); err != nil {
				return err
			}
		}
		g.buffer = slices.Grow(g.buffer[:0], int(to-from))
		b = g.buffer[:to-from]
		if n, err := r.file.file.ReadAt(b, r.offset+int64(from)); n < len(b) {
			return g.readError(r, from, err)
		}
	}
	before := len(g.loaded)
	for n := first; n <= last; n++ {
		if r.stripes>>n&1 == 0 {
			continue
		}
		kept, ok := len(g.loaded), false
		if g.loaded, ok = r.sheet.decodeStripe(g.loaded, b[starts[n]-from:starts[n+1]-from], &r.series); !ok {
			return g.readError(r, starts[n], errChecksum)
		}
		g.keep(r, kept)
	}
	if err := g.take(int64(len(g.loaded)-before) * chunkBytes); err != nil {
		return err
	}
	return g.takeArena()
}

// keep copies the loaded chunks from an index on to the arena, or drops those that are not in the selected range.
func (g *gather) keep(r *sheetRead, from int) {
	kept := g.loaded[:from]
	for _, c := range g.loaded[from:] {
		if c.MinT > g.sel.Maxt || c.MaxT < g.sel.Mint {
			continue
		}
		if g.sel.SkipChunks {
			c.Data = nil
		} else {
			g.room(len(c.Data))
			at := len(g.arena)
			g.arena = append(g.arena, c.Data...)
			c.Data = g.arena[at:len(g.arena):len(g.arena)]
		}
		if kept = append(kept, c); r.first[c.j] == 0 {
			r.first[c.j] = int32(len(kept))
		}
		r.end = len(kept)
	}
	g.loaded = kept
}

func (g *gather) readError(r *sheetRead, at uint32, err error) error {
	g.head.metrics.spillErrors.Inc()
	where := "memory"
	if r.file != nil {
		where = fmt.Sprintf("%s at offset %d", r.file.path, r.offset+int64(at))
	}
	return &sheetError{sheet: r.sheet, where: where, err: err}
}

// spilled yields the chunks of a series that lock has read, in the order of page.closed, with their sheets. It leaves out
// those that were flushed meanwhile.
func (g *gather) spilled(j uint32) iter.Seq2[*sheet, chunk.Chunk] {
	return func(yield func(*sheet, chunk.Chunk) bool) {
		for i := len(g.reads) - 1; i >= 0; i-- {
			r := &g.reads[i]
			if r.first[j] == 0 || r.sheet.dropped() {
				continue
			}
			for _, c := range g.loaded[r.first[j]-1 : r.end] {
				if c.j != j {
					break
				}
				if !yield(r.sheet, c.Chunk) {
					return
				}
			}
		}
	}
}
