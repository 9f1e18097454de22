package chunk

import (
	"bytes"
	"encoding/binary"
	"math/bits"
)

// clock is what a fold takes from the timestamps of a series. The series of a target are mostly scraped together and share it.
type clock struct {
	columns []clockColumn
	samples int
	from    []int32 // where each window begins, and the end
	held    []int64 // timestamps that are kept
	spacing int64

	// narrow and wide are the windows of a constant series: others differ only in the value.
	narrow, wide Chunk
}

// clockColumn has the timestamps of a chunk as they are encoded.
type clockColumn struct {
	samples    int
	minT, maxT int64
	form       uint8
	packed     []byte
}

type clockKey struct {
	width, wider, minT, maxT int64
	chunks                   int
}

// maxClocks limits the memory of a folder to some megabytes.
const maxClocks = 512

// clockOf returns the clock of chunks, or nil if their timestamps are not encoded apart from the values.
func (f *downsampler) clockOf(chunks []Chunk, width int64) (*clock, error) {
	for i := range chunks {
		if chunks[i].Enc != Decimal {
			return nil, nil
		}
	}
	key := clockKey{width, f.wider, chunks[0].MinT, chunks[len(chunks)-1].MaxT, len(chunks)}
	if c := f.clocks[key]; c != nil && c.of(chunks) {
		return c, nil
	}
	f.in.reset()
	for _, one := range chunks {
		if err := f.in.addTimes(one); err != nil {
			return nil, err
		}
	}
	if f.place(width); len(f.from)-1 > maxWindows {
		return nil, nil
	}
	f.reset(width)
	f.hold(0, len(f.from)-1, nil)
	c := &clock{
		samples: len(f.in.ts), from: append([]int32(nil), f.from...), held: append([]int64(nil), f.held...), spacing: f.spacing,
	}
	for _, one := range chunks {
		form, packed, _, err := one.split()
		if err != nil {
			return nil, err
		}
		c.columns = append(c.columns, clockColumn{one.Samples, one.MinT, one.MaxT, form, bytes.Clone(packed)})
	}
	if f.clocks == nil {
		f.clocks = map[clockKey]*clock{}
	}
	for old := range f.clocks {
		if len(f.clocks) < maxClocks {
			break
		}
		delete(f.clocks, old)
	}
	f.clocks[key] = c
	return c, nil
}

// of reports whether chunks have these timestamps.
func (c *clock) of(chunks []Chunk) bool {
	for i := range c.columns {
		one, col := &chunks[i], &c.columns[i]
		if one.Samples != col.samples || one.MinT != col.minT || one.MaxT != col.maxT {
			return false
		}
		if form, packed, _, err := one.split(); err != nil || form != col.form || !bytes.Equal(packed, col.packed) {
			return false
		}
	}
	return true
}

// constantInt returns the value of chunks that all have the same one, as an integer of a scale. It returns false for a value whose sums
// might overflow, and for no decimal number.
func constantInt(chunks []Chunk, samples int) (x int64, scale uint8, ok bool) {
	for i, c := range chunks {
		if c.Data[0]>>4 != formFlat {
			return 0, 0, false
		}
		_, _, b, err := c.split()
		if err != nil || len(b) == 0 || b[0] > maxExponent || i > 0 && b[0] != scale {
			return 0, 0, false
		}
		v, k := binary.Varint(b[1:])
		if k != len(b)-1 || i > 0 && v != x {
			return 0, 0, false
		}
		x, scale = v, b[0]
	}
	return x, scale, bits.Len64(magnitude(x))+2*bits.Len(uint(samples)) < 60
}

// withValue returns the windows of a constant series as those of another value.
func (c Chunk) withValue(x int64, scale uint8) (Chunk, error) {
	_, _, b, err := c.split()
	if err != nil {
		return c, err
	}
	if _, ok := cutUvarint(&b); !ok || len(b) < 3 {
		return c, corruptf("windows cut short")
	}
	b = b[1:] // The columns that there are.
	head := c.Data[:len(c.Data)-len(b)]
	_, k := binary.Varint(b[2:])
	rest := b[2+max(k, 0):]
	data := append(make([]byte, 0, len(head)+2+varintLen(x)+len(rest)), head...)
	data = binary.AppendVarint(append(data, scale, formFlat), x)
	c.Data = append(data, rest...)
	return c, nil
}
