package head

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const pageSeries = 256

// page has the series of 256 neighbouring indexes. The memory that an append needs is contiguous and separate, so that
// frames in order of arrival access memory sequentially. Its size is just below one of the allocator's classes.
type page struct {
	// early is the number of samples by which the first chunk of a series in a slot is shorter than one of chunk.MaxSamples.
	early uint8
	// length is the number of samples in a full chunk, and firstLength that in the first one of a slot. mu guards both, but
	// has no room for them in the cache line of the lock.
	length, firstLength uint8

	mu struct {
		sync.Mutex
		// staggered: the series is past its first chunk in the slot, or needs no other one. It is next to the lock, since the fast
		// path reads it.
		staggered members

		cells [pageSeries]cell
		fps   [pageSeries]series.Fingerprint
		// newest has the newest closed chunk of each series that is in memory; see page.closed.
		newest [pageSeries]place
		sides  *sides      // nil until a series needs one
		late   *lateChunks // nil if there are none
		lately members     // got a late sample since the last Shrink
		idle   members     // had no samples at the last GC
		// behind: all samples of the series are before the line, or arrived after it was drawn.
		behind members
		slabs  slabs
		sheets []*sheet // spilled chunks, in the order of their numbers
		large  bool     // There are full chunks that Shrink has not seen.
	}
}

// leastFull is the least number of samples at which a chunk is closed for its length, unless memory is short.
const leastFull = chunk.MaxSamples / 2

func newPage(number int) *page {
	p := &page{early: uint8(number % (chunk.MaxSamples - leastFull + 1))}
	p.setLength(chunk.MaxSamples)
	return p
}

// setLength sets the number of samples in a full chunk, within its bounds.
func (p *page) setLength(length int) {
	length = min(max(length, chunk.ShortSamples), chunk.MaxSamples)
	first := max(length-int(p.early)*length/chunk.MaxSamples, chunk.ShortSamples)
	p.length, p.firstLength = uint8(length), uint8(first)
}

// full returns the number of samples at which the open chunk of a series is full.
func (p *page) full(j uint32) int {
	if p.mu.staggered.has(j) {
		return int(p.length)
	}
	return int(p.firstLength)
}

// cell has what the fast path needs. gen and the fingerprint are written while holding both the directory's and the page's
// lock, so either lock suffices to read them.
type cell struct {
	// gate equals gen if the next plain float of the series can be appended to open, and is zero otherwise. It is atomic
	// because batch.warm reads it without the lock.
	gate atomic.Uint32
	gen  uint32 // zero if there is no series
	// open has the time of the newest sample in order also while it is empty; noTime if there is none.
	open chunk.Open
}

// members is a set of the series of a page.
type members [pageSeries / 64]uint64

func (m *members) has(j uint32) bool { return m[j/64]>>(j%64)&1 != 0 }

func (m *members) set(j uint32, in bool) {
	if m[j/64] &^= 1 << (j % 64); in {
		m[j/64] |= 1 << (j % 64)
	}
}

// side has what only some series need. At most one of builder and the page's open chunk has samples.
type side struct {
	builder *chunk.Builder  // open chunk of anything except plain floats
	late    []series.Sample // those that are not in its late chunk: by time, one for each timestamp
}

// sides has those of a page.
type sides struct {
	list [pageSeries]*side
	// costs has the result of page.cost for each series. It outlasts a side, which a flush may free between two samples.
	costs [pageSeries]int32
}

// lastT returns the time of the newest sample in order.
func (p *page) lastT(j uint32) int64 { return p.mu.cells[j].open.LastT() }

// side returns the side of a series, nil if it has none.
func (p *page) side(j uint32) *side {
	if p.mu.sides == nil {
		return nil
	}
	return p.mu.sides.list[j]
}

func (p *page) setSide(j uint32, sd *side) {
	if p.mu.sides == nil {
		if sd == nil {
			return
		}
		p.mu.sides = &sides{}
	}
	p.mu.sides.list[j] = sd
}

func (p *page) needSide(j uint32) *side {
	if p.side(j) == nil {
		p.setSide(j, &side{})
	}
	return p.side(j)
}

// dropIdleSide frees the side of a series if it has no samples.
func (b *batch) dropIdleSide(p *page, j uint32) {
	if p.builder(j) == nil && len(p.lateList(j)) == 0 {
		had := p.openBytes(j)
		p.setSide(j, nil)
		b.tally.openBytes += p.openBytes(j) - had
	}
}

// builder returns the builder of a series if it has an open chunk, otherwise nil.
func (p *page) builder(j uint32) *chunk.Builder {
	if sd := p.side(j); sd != nil && sd.builder != nil && sd.builder.Len() > 0 {
		return sd.builder
	}
	return nil
}

func (p *page) needBuilder(j uint32) *chunk.Builder {
	sd := p.needSide(j)
	if sd.builder == nil {
		sd.builder = &chunk.Builder{}
	}
	return sd.builder
}

// lateList returns the late samples of a series that are not in a chunk yet.
func (p *page) lateList(j uint32) []series.Sample {
	if sd := p.side(j); sd != nil {
		return sd.late
	}
	return nil
}

// hasLate reports whether a buffer of the series for late samples overlaps a time range.
func (p *page) hasLate(j uint32, mint, maxt int64) bool {
	return p.lateChunk(j).overlaps(mint, maxt) || listOverlaps(p.lateList(j), mint, maxt)
}

func listOverlaps(list []series.Sample, mint, maxt int64) bool {
	return len(list) > 0 && list[0].T <= maxt && list[len(list)-1].T >= mint
}

// openRange returns the time range of the open chunk of either kind.
func (p *page) openRange(j uint32) (mint, maxt int64, ok bool) {
	if a := &p.mu.cells[j].open; a.Len() > 0 {
		return a.MinT(), a.LastT(), true
	}
	if b := p.builder(j); b != nil {
		return b.MinT(), b.LastT(), true
	}
	return 0, 0, false
}

// openLen returns the number of samples in the open chunk of either kind.
func (p *page) openLen(j uint32) int {
	if b := p.builder(j); b != nil {
		return b.Len()
	}
	return p.mu.cells[j].open.Len()
}

// snapshot appends a copy of the open chunk's bytes to dst and returns the chunk that refers to them.
func (p *page) snapshot(j uint32, dst []byte) (chunk.Chunk, []byte) {
	if a := &p.mu.cells[j].open; a.Len() > 0 {
		return a.Snapshot(dst)
	}
	if b := p.builder(j); b != nil {
		return b.Open(dst)
	}
	return chunk.Chunk{}, dst
}

// empty reports whether the series has no samples at all.
func (p *page) empty(j uint32) bool {
	return p.mu.cells[j].open.Len() == 0 && p.mu.newest[j] == 0 && p.builder(j) == nil &&
		!p.hasLate(j, math.MinInt64, math.MaxInt64) && !p.spilled(j, math.MinInt64, math.MaxInt64)
}

// setGate opens or closes the fast path, depending on the state of the series.
func (p *page) setGate(j uint32) {
	c, gate := &p.mu.cells[j], uint32(0)
	if p.builder(j) == nil {
		gate = c.gen
	}
	if c.gate.Load() != gate {
		c.gate.Store(gate)
	}
}

// clear removes the series.
func (p *page) clear(j uint32) {
	p.mu.fps[j], p.mu.newest[j] = 0, 0
	p.setSide(j, nil)
	p.setCost(j, 0)
	p.mu.staggered.set(j, false)
	p.mu.idle.set(j, false)
	p.mu.behind.set(j, false)
	p.mu.cells[j].gen, p.mu.cells[j].open = 0, chunk.Open{}
	p.setGate(j)
}
