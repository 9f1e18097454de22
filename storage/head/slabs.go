package head

import (
	"encoding/binary"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/storage/chunk"
)

// slabs have the closed chunks of a page in contiguous memory. So a chunk costs 24 bytes besides its data, no memory is lost
// to the allocator's size classes, and the garbage collector has nothing to scan. A chunk is its data, followed by:
//
//	start i64 | length of data u32 | time from start to last sample u32 | samples u16
//	| encoding u8 | flushing u8 | place of the series' chunk before it u32
//
// Readers refer to the data, so written bytes never change: dropped chunks leave dead bytes, and from time to time the live
// chunks are copied to new slabs. A chunk larger than a slab has a slab of its own.
type slabs struct {
	list [][]byte
	live int // bytes, including the trailers
	dead int
	maxT int64 // No chunk ends later.
	lent bool  // Readers may refer to them.
}

const (
	slabBits  = 12
	slabBytes = 1 << slabBits
	maxSlabs  = 1 << (32 - slabBits)
	tailBytes = 24
)

// A place is where a chunk ends: the slab's number in the high bits and the offset of the last byte in the low ones, plus
// one, so that zero means no chunk.
type place uint32

// put adds a copy of a chunk, linked to the previous one of its series, if any.
func (s *slabs) put(before place, c chunk.Chunk) place {
	size := len(c.Data) + tailBytes
	if n := len(s.list); n == 0 || cap(s.list[n-1])-len(s.list[n-1]) < size {
		if n == maxSlabs-1 {
			panic("head: closed chunks of a page exceed 4 GiB")
		}
		s.list = append(s.list, newSlab(size))
	}
	last := len(s.list) - 1
	b := append(s.list[last], c.Data...)
	b = binary.LittleEndian.AppendUint64(b, uint64(c.MinT))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(c.Data)))
	b = binary.LittleEndian.AppendUint32(b, uint32(c.MaxT-c.MinT)) // A slot is short enough.
	b = binary.LittleEndian.AppendUint16(b, uint16(c.Samples))
	b = append(b, byte(c.Enc), 0)
	b = binary.LittleEndian.AppendUint32(b, uint32(before))
	s.list[last] = b
	s.live += size
	s.maxT = max(s.maxT, c.MaxT)
	return place(last<<slabBits|(len(b)-1)%slabBytes) + 1
}

// spareSlabs has slabs that no reader has seen. All series close a chunk when a slot begins, and without it that would
// leave as much garbage as is spilled.
var spareSlabs = sync.Pool{New: func() any { return new([slabBytes]byte) }}

func newSlab(size int) []byte {
	if size > slabBytes {
		return make([]byte, 0, size)
	}
	return spareSlabs.Get().(*[slabBytes]byte)[:0]
}

// free empties s.
func (s *slabs) free() {
	for _, b := range s.list {
		if !s.lent && cap(b) == slabBytes {
			spareSlabs.Put((*[slabBytes]byte)(b[:slabBytes]))
		}
	}
	*s = slabs{}
}

// closed is a closed chunk in its slab.
type closed struct {
	bytes []byte // up to the end of the chunk
	tail  []byte
}

func (s *slabs) at(p place) closed {
	b := s.list[(p-1)>>slabBits]
	if len(b) <= slabBytes {
		b = b[:(p-1)%slabBytes+1]
	}
	return closed{b, b[len(b)-tailBytes:]}
}

func (c closed) minT() int64 { return int64(binary.LittleEndian.Uint64(c.tail)) }

func (c closed) maxT() int64 { return c.minT() + int64(binary.LittleEndian.Uint32(c.tail[12:])) }

func (c closed) overlaps(mint, maxt int64) bool { return c.minT() <= maxt && c.maxT() >= mint }

func (c closed) size() int { return int(binary.LittleEndian.Uint32(c.tail[8:])) }

func (c closed) flushing() bool { return c.tail[19] != 0 }

func (c closed) setFlushing(flushing bool) {
	c.tail[19] = 0
	if flushing {
		c.tail[19] = 1
	}
}

func (c closed) before() place { return place(binary.LittleEndian.Uint32(c.tail[20:])) }

// stored returns the chunk as it is, which refers to the slab.
func (c closed) stored() chunk.Chunk {
	end := len(c.bytes) - tailBytes
	return chunk.Chunk{
		Enc: chunk.Encoding(c.tail[18]), Samples: int(binary.LittleEndian.Uint16(c.tail[16:])),
		MinT: c.minT(), MaxT: c.maxT(), Data: c.bytes[end-c.size() : end : end],
	}
}

// closed yields the series' closed chunks, the newest first; chunks of late samples are in the order of arrival.
func (p *page) closed(j uint32) func(yield func(closed) bool) {
	return func(yield func(closed) bool) {
		for at := p.mu.newest[j]; at != 0; {
			c := p.mu.slabs.at(at)
			if !yield(c) {
				return
			}
			at = c.before()
		}
	}
}

// closedWithin is closed for the chunks that overlap a time range.
func (p *page) closedWithin(j uint32, mint, maxt int64) func(yield func(closed) bool) {
	return func(yield func(closed) bool) {
		// Each link of the list is a cache miss, and most queries begin after the page last closed a chunk.
		if mint > p.mu.slabs.maxT {
			return
		}
		for at := p.mu.newest[j]; at != 0; {
			c := p.mu.slabs.at(at)
			if c.overlaps(mint, maxt) && !yield(c) {
				return
			}
			at = c.before()
		}
	}
}

// addClosed adds a copy of a chunk to the series.
func (p *page) addClosed(j uint32, c chunk.Chunk) {
	p.mu.newest[j] = p.mu.slabs.put(p.mu.newest[j], c)
}

// takeClosed removes and returns all closed chunks of the series, the oldest first.
func (p *page) takeClosed(j uint32) (all []closed) {
	for c := range p.closed(j) {
		all = append(all, c)
		p.mu.slabs.kill(c)
	}
	p.mu.newest[j] = 0
	slices.Reverse(all)
	return all
}

// dropNewest removes the series' newest closed chunk.
func (p *page) dropNewest(j uint32) {
	c := p.mu.slabs.at(p.mu.newest[j])
	p.mu.slabs.kill(c)
	p.mu.newest[j] = c.before()
}

func (s *slabs) kill(c closed) {
	size := c.size() + tailBytes
	s.live -= size
	s.dead += size
}

// keepClosed copies the chunks selected by keep to new slabs and drops the others.
func (p *page) keepClosed(keep func(closed) bool) {
	p.replaceClosed(func(c closed) (chunk.Chunk, bool) { return c.stored(), keep(c) })
}

// replaceClosed copies the replacement of each chunk to new slabs, or drops the chunk.
func (p *page) replaceClosed(by func(closed) (c chunk.Chunk, keep bool)) {
	old := p.mu.slabs
	p.mu.slabs = slabs{}
	var all []closed
	for j := range pageSeries {
		all = all[:0]
		for at := p.mu.newest[j]; at != 0; {
			c := old.at(at)
			all = append(all, c)
			at = c.before()
		}
		p.mu.newest[j] = 0
		for _, c := range slices.Backward(all) {
			if now, keep := by(c); keep {
				p.addClosed(uint32(j), now)
				p.mu.slabs.at(p.mu.newest[j]).setFlushing(c.flushing())
			}
		}
	}
}

// tidy copies live chunks to new slabs if more than half of the bytes are dead.
func (p *page) tidy() {
	if s := &p.mu.slabs; s.dead > s.live+8*slabBytes {
		p.keepClosed(func(closed) bool { return true })
	}
}
