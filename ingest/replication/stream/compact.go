package stream

import (
	"math"
	"sync"

	"github.com/barograph-db/barograph/storage/delta"
	"github.com/barograph-db/barograph/storage/frame"
)

// The compact format of float samples has two sections. The shape has their indexes and timestamps, and needs no state. The
// values are coded by package delta, each relative to the last value of its series on this stream.

// maxValueBytes is the most that a value takes: a bit for the change, and the longest escape of package delta.
const maxValueBytes = 13

// scratch is the memory for encoding or decoding one frame. Its size is bounded by maxFloats.
type scratch struct {
	indexes    []int64
	shape      []byte
	compressed []byte
	bits       []byte
}

var scratchPool = sync.Pool{New: func() any { return new(scratch) }}

// appendCompactFloats appends the float samples of f. All their series must be defined.
func appendCompactFloats(dst []byte, f *frame.Frame, known *table[sentValue]) []byte {
	dst = appendFloatCount(dst, f)
	if len(f.Refs) == 0 {
		return dst
	}

	s := scratchPool.Get().(*scratch)
	defer scratchPool.Put(s)
	dst = s.appendShape(dst, f)

	bits := delta.Writer{Words: s.bits[:0]}
	encodeValues(&bits, f, known)
	s.bits = bits.Words
	return bits.AppendTo(dst)
}

// encodeValues writes the values of f, and updates the state of their series.
func encodeValues(bits *delta.Writer, f *frame.Frame, known *table[sentValue]) {
	for i, ref := range f.Refs {
		last, value := known.get(ref.Index()), f.Values[i]

		// One bit says whether the value has changed, unless it nearly always does.
		if !last.mode.Busy() {
			if math.Float64bits(value) == last.value {
				bits.Put(0, 1)
				last.mode = last.mode.Same()
				continue
			}
			bits.Put(1, 1)
		}

		// Code is the fast path of Put.
		if code, length, next := last.mode.Code(last.value, value); length > 0 {
			bits.Put(code, length)
			last.mode = next
		} else {
			last.mode = last.mode.Put(bits, last.value, value)
		}
		last.value = math.Float64bits(value)
	}
}

// compactFloats reads the float samples that end a frame into f, translating the sender's references.
func (c *cutter) compactFloats(f *frame.Frame, known *table[entry], modes *table[delta.Mode]) {
	n, hasStarts := c.floatCount()
	if n == 0 {
		return
	}

	s := scratchPool.Get().(*scratch)
	defer scratchPool.Put(s)
	s.indexes = sized(s.indexes, n)
	f.Refs, f.Times, f.Values = sized(f.Refs, n), sized(f.Times, n), sized(f.Values, n)
	if hasStarts {
		f.Starts = sized(f.Starts, n)
	}
	if !s.readShape(c, f) || len(c.Rest) > n*maxValueBytes {
		c.Invalid()
		return
	}

	// A delta.Reader needs padding, which the message lacks.
	s.bits = append(s.bits[:0], c.Bytes(uint64(len(c.Rest)))...)
	s.bits = append(s.bits, make([]byte, delta.Padding)...)
	if !s.decodeValues(f, known, modes) {
		c.Invalid()
	}
}

// decodeValues fills the references and values of f from s.indexes and s.bits, and updates the state of their series. It reports
// whether the input is valid.
func (s *scratch) decodeValues(f *frame.Frame, known *table[entry], modes *table[delta.Mode]) bool {
	bits := delta.NewReader(s.bits)
	for i, index := range s.indexes {
		last, mode := known.get(uint32(index)), modes.get(uint32(index))
		defined := uint64(index) < uint64(known.limit) && last != nil
		if !defined || bits.Over() {
			return false
		}

		if mode.Busy() || bits.Few(1) == 1 {
			value, next, ok := mode.Take(&bits, last.value)
			if !ok {
				return false
			}
			last.value, *mode = value, next
		} else {
			*mode = mode.Same()
		}
		f.Refs[i], f.Values[i] = last.own, math.Float64frombits(last.value)
	}

	// Only the padding of the last byte may be left.
	return !bits.Over() && bits.Rest() < 8
}
