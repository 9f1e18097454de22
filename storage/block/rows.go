package block

import (
	"encoding/binary"
	"math"
	mathbits "math/bits"
	"slices"

	"github.com/barograph-db/barograph/storage/base/fields"
)

// rowsPerBlock is the number of label rows in a block, which is decoded as a whole even for a single series.
const rowsPerBlock = 64

// rowEncoder writes a block of label rows. Neighbours mostly have the same label names and share most values. So a row
// refers to its list of label names, its shape, by number. If the shape is that of the previous row, only the values that
// differ are written.
type rowEncoder struct {
	buf    []byte
	rows   int
	shapes [][]uint32
	shape  int // of the previous row
	values []uint32
}

func (e *rowEncoder) reset() {
	e.buf, e.rows, e.shapes, e.values = e.buf[:0], 0, e.shapes[:0], e.values[:0]
	e.shape = -1
}

// add appends a row: the symbols of its names, in order, and those of its values.
func (e *rowEncoder) add(names, values []uint32) {
	shape := e.shape
	if shape < 0 || !slices.Equal(e.shapes[shape], names) {
		shape = slices.IndexFunc(e.shapes, func(s []uint32) bool { return slices.Equal(s, names) })
	}
	if shape < 0 {
		shape = len(e.shapes)
		e.shapes = append(e.shapes, slices.Clone(names))
		e.buf = binary.AppendUvarint(e.buf, uint64(shape))
		e.buf = binary.AppendUvarint(e.buf, uint64(len(names)))
		e.buf = appendRefs(e.buf, names)
	} else {
		e.buf = binary.AppendUvarint(e.buf, uint64(shape))
	}
	if shape != e.shape {
		e.buf = appendRefs(e.buf, values)
	} else {
		e.addChanged(values)
	}
	e.shape, e.values = shape, append(e.values[:0], values...)
	e.rows++
}

func (e *rowEncoder) addChanged(values []uint32) {
	mask := len(e.buf)
	e.buf = append(e.buf, make([]byte, maskLen(len(values)))...)
	for i, v := range values {
		if v != e.values[i] {
			e.buf[mask+i/8] |= 1 << (i % 8)
			e.buf = binary.AppendUvarint(e.buf, uint64(v))
		}
	}
}

func appendRefs(dst []byte, refs []uint32) []byte {
	for _, r := range refs {
		dst = binary.AppendUvarint(dst, uint64(r))
	}
	return dst
}

// maskLen returns the number of bytes for n bits.
func maskLen(n int) int { return (n + 7) / 8 }

// rowDecoder reads a block of label rows from the start.
type rowDecoder struct {
	c      fields.Reader
	shapes [][]uint32
	free   [][]uint32 // shapes of previous blocks, for reuse
	shape  int        // of the current row; -1 before the first
	values []uint32
	// same is the number of leading labels that have not changed since mark was called.
	same int
}

func (d *rowDecoder) reset(b []byte) {
	d.c = fields.Reader{Rest: b}
	d.free = append(d.free, d.shapes...)
	d.shapes = d.shapes[:0]
	d.shape, d.same = -1, 0
}

// mark makes the current row the one that same counts from.
func (d *rowDecoder) mark() { d.same = len(d.values) }

// names returns the names of the current row. They are valid until next.
func (d *rowDecoder) names() []uint32 { return d.shapes[d.shape] }

// next steps to the next row.
func (d *rowDecoder) next() error {
	shape := int(d.c.UpTo(uint64(len(d.shapes))))
	if d.c.Err() == nil && shape == len(d.shapes) {
		if shape == rowsPerBlock {
			d.c.Invalid()
		}
		d.readShape()
	}
	if d.c.Err() != nil {
		return decodeErrorf("label rows: %v", d.c.Err())
	}
	if shape == d.shape {
		d.readChanged()
	} else {
		d.shape, d.same = shape, 0
		d.values = d.readRefs(d.values[:0], len(d.shapes[shape]))
	}
	if d.c.Err() != nil {
		return decodeErrorf("label rows: %v", d.c.Err())
	}
	return nil
}

func (d *rowDecoder) readShape() {
	var s []uint32
	if n := len(d.free); n > 0 {
		s, d.free = d.free[n-1][:0], d.free[:n-1]
	}
	d.shapes = append(d.shapes, d.readRefs(s, d.c.Count(1)))
}

// A selection decodes all earlier rows of a block to reach one, so readRefs and readChanged are most of its cost. They keep the
// rest of the block in a local variable, and leave only long numbers and the end of the block to the Reader.

func (d *rowDecoder) readRefs(dst []uint32, n int) []uint32 {
	if n > len(d.c.Rest) {
		d.c.Invalid()
		return dst
	}

	rest := d.c.Rest
	for range n {
		ref, length := shortRef(rest)
		if length > maxShortRef {
			ref, rest = d.longRef(rest)
		} else {
			rest = rest[length:]
		}
		dst = append(dst, ref)
	}
	d.c.Rest = rest
	return dst
}

func (d *rowDecoder) readChanged() {
	mask := d.c.Bytes(uint64(maskLen(len(d.values))))
	rest, values, same := d.c.Rest, d.values, d.same
	for i, bits := range mask {
		for ; bits != 0; bits &= bits - 1 {
			at := i*8 + mathbits.TrailingZeros8(bits)
			if at >= len(values) {
				d.c.Invalid()
				return
			}

			ref, length := shortRef(rest)
			if length > maxShortRef {
				ref, rest = d.longRef(rest)
			} else {
				rest = rest[length:]
			}
			values[at], same = ref, min(same, at)
		}
	}
	d.c.Rest, d.same = rest, same
}

// maxShortRef is the length of the longest uvarint that shortRef decodes.
const maxShortRef = 4

// shortRef decodes the uvarint at the start of b. It does not branch on its length, which varies from one symbol to the next. The
// length is above maxShortRef if it has not decoded it.
func shortRef(b []byte) (ref uint32, length int) {
	word := ^uint32(0)
	if len(b) >= maxShortRef {
		word = binary.LittleEndian.Uint32(b)
	}

	// The last byte is the first one without its highest bit.
	ends := ^word & 0x80808080
	word &= (ends - 1) ^ ends
	return word&0x7f | word>>1&0x3f80 | word>>2&0x1fc000 | word>>3&0xfe00000, mathbits.TrailingZeros32(ends)/8 + 1
}

// longRef decodes any symbol number at the start of b.
func (d *rowDecoder) longRef(b []byte) (ref uint32, rest []byte) {
	d.c.Rest = b
	ref = uint32(d.c.UpTo(math.MaxUint32))
	return ref, d.c.Rest
}
