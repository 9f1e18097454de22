package delta

import (
	"encoding/binary"
	"math/bits"
)

// Writer writes bits into words of 64 bits, from the lowest on.
type Writer struct {
	Words []byte // Whole words.
	Word  uint64 // The following bits.
	Used  uint   // Their number, less than 64.
}

// Put writes the lowest n bits of x. All higher bits must be 0.
func (w *Writer) Put(x uint64, n uint) {
	w.Word |= x << (w.Used & 63)
	if w.Used += n; w.Used >= 64 {
		w.next(x, n)
	}
}

func (w *Writer) next(x uint64, n uint) {
	if len(w.Words)+8 > cap(w.Words) {
		w.grow()
	}
	w.Words = binary.LittleEndian.AppendUint64(w.Words, w.Word)
	w.Used -= 64
	w.Word = x >> (n - w.Used)
}

// grow grows the memory in steps that match the allocator's size classes, and are small enough for an open chunk.
func (w *Writer) grow() {
	size := 16
	switch c := cap(w.Words); {
	case c == 0:
	case c < 32:
		size = 32
	case c < 128:
		size = c + 32
	case c < 256:
		size = c + 64
	default:
		size = c + c/2
	}
	w.Words = append(make([]byte, 0, size), w.Words...)
}

// AppendTo appends the written bits to dst, with the last byte filled up by zeros.
func (w *Writer) AppendTo(dst []byte) []byte {
	var last [8]byte
	binary.LittleEndian.PutUint64(last[:], w.Word)
	return append(append(dst, w.Words...), last[:(w.Used+7)/8]...)
}

// Padding is the number of bytes that a Reader needs after those it reads.
const Padding = 32

// Reader reads bits. Before each value the caller must check Over, since the bytes may end anywhere.
type Reader struct {
	bytes []byte
	at    uint // in bits
	end   uint
}

// NewReader returns a reader of padded bytes: the last of them, Padding in number, are not read.
func NewReader(padded []byte) Reader {
	return Reader{bytes: padded, end: uint(len(padded)-Padding) * 8}
}

// Over reports whether more bits were read than there are.
func (r *Reader) Over() bool { return r.at > r.end }

// Rest returns the number of bits that were not read.
func (r *Reader) Rest() int { return int(r.end) - int(r.at) }

// peek returns at least the next 57 bits.
func (r *Reader) peek() uint64 { return peekAt(r.bytes, r.at) }

func peekAt(bytes []byte, at uint) uint64 {
	return binary.LittleEndian.Uint64(bytes[at>>3:at>>3+8:at>>3+8]) >> (at & 7)
}

// Bits reads n bits.
func (r *Reader) Bits(n uint) uint64 {
	if n > 57 {
		low := r.Few(32)
		return r.Few(n-32)<<32 | low
	}
	return r.Few(n)
}

// Few is Bits for at most 57.
func (r *Reader) Few(n uint) uint64 {
	x := r.peek()
	r.at += n
	return x & (1<<(n&63) - 1)
}

// Zeros reads zeros up to a limit of at most 56, and the one after them if there are fewer. It returns their number.
func (r *Reader) Zeros(limit uint) uint {
	n := uint(bits.TrailingZeros64(r.peek() | 1<<(limit&63)))
	r.at += min(n+1, limit)
	return n
}
