package block

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"
	"unsafe"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/keys"
)

// timesPerBlock is the number of columns in each block of timestamps except the last. The columns of a target's day are
// adjacent, and fill about one block.
const (
	timesBits     = 4
	timesPerBlock = 1 << timesBits
)

// maxTimesBytes and maxColumns limit the memory of columns in a builder; later chunks keep their own timestamps.
const (
	maxTimesBytes = 64 << 20
	maxColumns    = 1 << 19
)

// seenSlots is the size of timesWriter.seen.
const seenSlots = 2 * maxColumns

// timesWriter numbers the columns of timestamps that several chunks of a part share, in the order in which they are first
// needed.
//
// Which columns are shared is known from a survey by hash of all chunks that are written together. If those are too few to
// have several series of a target, a column is shared from its second use on.
type timesWriter struct {
	hashes  []uint64 // of the surveyed chunks, in order; 0 for none
	common  map[uint64]struct{}
	numbers map[uint64]uint32 // by hash
	columns [][]byte
	bytes   int
	// seen has the high halves of the hashes of columns that were not shared, indexed by their low bits. A collision costs a few
	// bytes on disk. It is nil until remember is called.
	seen []uint32

	sorted  []uint64
	scratch []byte
	row     []uint32
}

func newTimesWriter() *timesWriter {
	return &timesWriter{common: map[uint64]struct{}{}, numbers: map[uint64]uint32{}}
}

// remember makes the writer recognize columns that occurred once in earlier surveys.
func (w *timesWriter) remember() {
	if w.seen == nil {
		w.seen = make([]uint32, seenSlots)
	}
}

// again reports whether a column has occurred before, and notes that it has now.
func (w *timesWriter) again(hash uint64) bool {
	if w.seen == nil || hash == 0 {
		return false
	}
	slot, tag := &w.seen[hash%seenSlots], uint32(hash>>32)
	before := *slot == tag
	*slot = tag
	return before
}

// survey hashes the timestamps of the chunks that are written next.
func (w *timesWriter) survey(entries []entry) {
	w.hashes = w.hashes[:0]
	for i := range entries {
		for _, c := range entries[i].chunks {
			hash := uint64(0)
			if c.HasTimes() {
				var err error
				if w.scratch, err = c.AppendTimes(w.scratch[:0]); err == nil { // An unreadable chunk is written as it is.
					hash = max(xxhash.Sum64(w.scratch), 1)
				}
			}
			w.hashes = append(w.hashes, hash)
		}
	}
	w.sorted = append(w.sorted[:0], w.hashes...)
	sorted := w.sorted
	slices.Sort(sorted)
	clear(w.common)
	for i, h := range sorted {
		if h != 0 && i > 0 && sorted[i-1] == h {
			w.common[h] = struct{}{}
		}
	}
}

// columnsOf returns the column number of each of the given chunks, which must be the next surveyed ones. The result is valid
// until the next call.
func (w *timesWriter) columnsOf(chunks []chunk.Chunk) ([]uint32, error) {
	w.row = w.row[:0]
	for i, c := range chunks {
		n, err := w.column(c, w.hashes[i])
		if err != nil {
			return nil, err
		}
		w.row = append(w.row, n)
	}
	w.hashes = w.hashes[len(chunks):]
	return w.row, nil
}

func (w *timesWriter) column(c chunk.Chunk, hash uint64) (uint32, error) {
	n, known := w.numbers[hash]
	if _, common := w.common[hash]; !known && !common && !w.again(hash) {
		return chunk.NoColumn, nil
	}
	var err error
	if w.scratch, err = c.AppendTimes(w.scratch[:0]); err != nil {
		return 0, err
	}
	switch {
	case known && slices.Equal(w.columns[n], w.scratch):
		return n, nil
	case known || w.bytes+len(w.scratch) > maxTimesBytes || len(w.columns) == maxColumns: // or a hash collision
		return chunk.NoColumn, nil
	}
	n = uint32(len(w.columns))
	w.numbers[hash] = n
	w.columns = append(w.columns, slices.Clone(w.scratch))
	w.bytes += len(w.scratch)
	return n, nil
}

// blocks calls fn with each block of columns.
func (w *timesWriter) blocks(fn func(n int, b []byte) error) error {
	var buf []byte
	for n := 0; n*timesPerBlock < len(w.columns); n++ {
		buf = buf[:0]
		for _, c := range w.columns[n*timesPerBlock : min((n+1)*timesPerBlock, len(w.columns))] {
			buf = binary.AppendUvarint(buf, uint64(len(c)))
			buf = append(buf, c...)
		}
		if err := fn(n, buf); err != nil {
			return err
		}
	}
	return nil
}

// timesBlock is a decoded block of columns. Each is unpacked on first use.
type timesBlock struct {
	columns []*chunk.Times
	bytes   int64
	packed  int64 // the memory until any column is unpacked
}

func decodeTimesBlock(b []byte) (*timesBlock, error) {
	t := &timesBlock{packed: int64(len(b)) + timesPerBlock*int64(unsafe.Sizeof(chunk.Times{}))}
	t.columns = make([]*chunk.Times, 0, timesPerBlock)
	slab := make([]chunk.Times, timesPerBlock)

	c := fields.Reader{Rest: b}
	for len(c.Rest) > 0 {
		column := c.Bytes(c.Uvarint())
		if c.Err() != nil || len(t.columns) == timesPerBlock {
			return nil, decodeErrorf("times")
		}
		times := &slab[len(t.columns)]
		if err := chunk.DecodeTimesInto(times, column); err != nil {
			return nil, decodeErrorf("%v", err)
		}
		t.columns = append(t.columns, times)
		t.bytes += times.Size()
	}
	t.bytes = max(t.bytes, t.packed)
	return t, nil
}

// size returns the memory used with all columns unpacked, for the cache.
func (t *timesBlock) size() int64 { return t.bytes }

// timesReader looks up columns for the chunk rows of one selection.
type timesReader struct {
	selection *selection
	seen      map[uint32]*openTimes
	number    uint32 // of the last block
	last      *openTimes
	transient bool // The cache does not keep the part's columns unpacked.
}

// openTimes is a block used by a selection.
type openTimes struct {
	*timesBlock
	taken uint32 // a bit for each column whose memory was accounted for
	// shared are the columns that several of its chunks use; nil until there is one.
	shared *[timesPerBlock]*chunk.Times
}

func newTimesReader(s *selection) *timesReader {
	return &timesReader{selection: s, seen: map[uint32]*openTimes{}, number: math.MaxUint32, transient: s.part.hasTransientTimes(s.header)}
}

// column is a chunk.Lookup. Only columns that the selection unpacks, because they are in its time range, count toward its
// memory.
func (t *timesReader) column(n uint32) (*chunk.Times, error) {
	s := t.selection
	if n>>timesBits != t.number {
		if err := t.open(n >> timesBits); err != nil {
			return nil, err
		}
	}
	i := n % timesPerBlock
	if n >= s.header.times || int(i) >= len(t.last.columns) {
		return nil, s.part.readError("times", decodeErrorf("there is no column %d", n))
	}
	c := t.last.columns[i]
	willUnpack := !s.sel.Bulk && c.MinT() <= s.sel.Maxt && c.MaxT() >= s.sel.Mint
	if !willUnpack {
		return c, nil
	}
	if t.last.taken&(1<<i) == 0 {
		t.last.taken |= 1 << i
		if s.team != nil && !s.team.claim(n) {
			return c, nil
		}
		return c, s.take(c.Size())
	}
	if !t.transient {
		return c, nil
	}

	// From its second use on, it pays to keep the column unpacked for this selection.
	if t.last.shared == nil {
		t.last.shared = new([timesPerBlock]*chunk.Times)
	}
	if kept := t.last.shared[i]; kept != nil {
		return kept, nil
	}
	kept := c.Kept()
	t.last.shared[i] = kept
	return kept, s.take(kept.Size())
}

func (t *timesReader) open(n uint32) error {
	o := t.seen[n]
	if o == nil {
		b, err := t.selection.part.timesBlock(t.selection.reader, n, t.transient)
		if err != nil {
			return err
		}
		if t.selection.sel.Bulk {
			if err := t.selection.take(b.packed); err != nil {
				return err
			}
		}
		o = &openTimes{timesBlock: b}
		t.seen[n] = o
	}
	t.number, t.last = n, o
	return nil
}

// hasTransientTimes reports whether the part's columns are too many to be cached unpacked. In a month of short-lived pods, each has a
// column of its own, which a query uses once. Raw parts are exempt, since dashboards read the same few of their columns all day.
func (p *Part) hasTransientTimes(h *header) bool {
	const unpackedBytes = 8 * samplesPerChunk
	return h.Part.Tier != keys.Raw && !p.cache.fits(int64(h.times)*unpackedBytes)
}

// timesBlock reads a block of timestamps through the cache.
func (p *Part) timesBlock(r pebble.Reader, n uint32, transient bool) (*timesBlock, error) {
	return cachedBlock(p, r, keys.Times, n, "times", func(b []byte) (*timesBlock, error) {
		block, err := decodeTimesBlock(bytes.Clone(b))
		if err != nil || !transient {
			return block, err
		}
		for _, c := range block.columns {
			c.MakeTransient()
		}
		block.bytes = block.packed
		return block, nil
	})
}
