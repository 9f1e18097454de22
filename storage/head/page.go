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
// frames in order of arrival access memory sequentially.
type page struct {
	mu struct {
		sync.Mutex
		cells [pageSeries]cell
		state [pageSeries]state
		idle  [pageSeries]bool // had no samples at the last GC
		// behind: all samples of the series are before the line, or arrived after it was drawn.
		behind [pageSeries]bool
		slabs  slabs
		sheets []*sheet // spilled chunks, in the order of their numbers
		large  bool     // There are full chunks that Shrink has not seen.
	}
}

// cell has what the fast path needs. gen, and fp in state, are written while holding both the directory's and the page's
// lock, so either lock suffices to read them.
type cell struct {
	// gate equals gen if the next plain float of the series can be appended to open, and is zero otherwise. It is atomic
	// because batch.warm reads it without the lock.
	gate atomic.Uint32
	gen  uint32 // zero if there is no series
	open chunk.Open
}

// state is the state of a series besides its open chunk.
type state struct {
	fp     series.Fingerprint
	lastT  int64 // of the newest sample in order, unless open has a newer one; noTime if there is none
	side   *side
	closed place // the newest closed chunk; see page.closed
}

// side has what only some series need. At most one of builder and the page's open chunk has samples.
type side struct {
	builder *chunk.Builder  // open chunk of anything except plain floats
	late    []series.Sample // by time, one for each timestamp
}

// lastT returns the time of the newest sample in order.
func (p *page) lastT(j uint32) int64 {
	if a := &p.mu.cells[j].open; a.Len() > 0 {
		return a.LastT()
	}
	return p.mu.state[j].lastT
}

// builder returns the builder if it has an open chunk, otherwise nil.
func (st *state) builder() *chunk.Builder {
	if st.side == nil || st.side.builder == nil || st.side.builder.Len() == 0 {
		return nil
	}
	return st.side.builder
}

// late returns the late samples that are not in a chunk yet.
func (st *state) late() []series.Sample {
	if st.side == nil {
		return nil
	}
	return st.side.late
}

func (st *state) needSide() *side {
	if st.side == nil {
		st.side = &side{}
	}
	return st.side
}

// openRange returns the time range of the open chunk of either kind.
func (p *page) openRange(j uint32) (mint, maxt int64, ok bool) {
	if a := &p.mu.cells[j].open; a.Len() > 0 {
		return a.MinT(), a.LastT(), true
	}
	if b := p.mu.state[j].builder(); b != nil {
		return b.MinT(), b.LastT(), true
	}
	return 0, 0, false
}

// snapshot appends a copy of the open chunk's bytes to dst and returns the chunk that refers to them.
func (p *page) snapshot(j uint32, dst []byte) (chunk.Chunk, []byte) {
	if a := &p.mu.cells[j].open; a.Len() > 0 {
		return a.Snapshot(dst)
	}
	if b := p.mu.state[j].builder(); b != nil {
		return b.Open(dst)
	}
	return chunk.Chunk{}, dst
}

// empty reports whether the series has no samples at all.
func (p *page) empty(j uint32) bool {
	st := &p.mu.state[j]
	return p.mu.cells[j].open.Len() == 0 && st.closed == 0 && st.builder() == nil && len(st.late()) == 0 &&
		!p.spilled(j, math.MinInt64, math.MaxInt64)
}

// setGate opens or closes the fast path, depending on the state of the series.
func (p *page) setGate(j uint32) {
	c, gate := &p.mu.cells[j], uint32(0)
	if p.mu.state[j].builder() == nil {
		gate = c.gen
	}
	if c.gate.Load() != gate {
		c.gate.Store(gate)
	}
}

// clear removes the series.
func (p *page) clear(j uint32) {
	p.mu.state[j] = state{}
	p.mu.idle[j], p.mu.behind[j] = false, false
	p.mu.cells[j].gen, p.mu.cells[j].open = 0, chunk.Open{}
	p.setGate(j)
}
