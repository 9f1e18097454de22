package stream

import (
	"encoding/binary"
	"math"

	"github.com/barograph-db/barograph/storage/delta"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// A floatFormat is an encoding of float samples. Both formats keep the last value of each series, so a stream can alternate
// between them.
type floatFormat uint8

const (
	// plainFormat, in this file, is for hints. One byte has the distance of the index to the previous one, and
	// whether the value equals the last one of the series on the stream; another value is written unencoded.
	plainFormat floatFormat = iota
	// compactFormat is in compact.go.
	compactFormat
)

// sentValue is what the peer knows of an index: the generation that was defined, 0 for none, and the bits of the last value.
type sentValue struct {
	value      uint64
	generation uint32
	mode       delta.Mode // of the compact format
}

// An entry maps a sender's index to the store's reference, 0 for none, and has the bits of the last value.
type entry struct {
	own   series.Ref
	value uint64
}

const (
	// far is the distance that means that the whole index follows with the value. All other distances are smaller.
	far = -64
	// mostFloat is the maximum size of a sample without its timestamps.
	mostFloat = 1 + 4 + 8
	// wordSize is the size of reads, and so of the padding after the last value.
	wordSize = 8
)

// appendFloatCount appends the number of float samples, and whether they have start timestamps.
func appendFloatCount(dst []byte, f *frame.Frame) []byte {
	return binary.AppendUvarint(dst, uint64(len(f.Refs)<<1|btoi(len(f.Starts) > 0)))
}

// floatCount reads what appendFloatCount wrote. n is 0 after an error.
func (c *cutter) floatCount() (n int, hasStarts bool) {
	head := c.UpTo(maxFloats<<1 | 1)
	n, hasStarts = int(head>>1), head&1 != 0
	if n == 0 && hasStarts {
		c.Invalid()
	}
	return n, hasStarts
}

// appendFloats appends the float samples of f. All their series must be defined.
func appendFloats(dst []byte, f *frame.Frame, known *table[sentValue]) []byte {
	n := len(f.Refs)
	dst = appendFloatCount(dst, f)
	if n == 0 {
		return dst
	}
	dst = appendTimes(dst, f.Times)
	dst = appendTimes(dst, f.Starts)

	begin := len(dst)
	dst = grown(dst, n*mostFloat+wordSize)
	heads, rest := dst[begin:begin+n], dst[begin+n:]
	last, at := uint32(0), 0
	values := f.Values[:n]
	for i, ref := range f.Refs {
		index := ref.Index()
		gap := int32(index - last)
		last = index
		if gap <= far || gap >= -far {
			gap = far
			binary.LittleEndian.PutUint32(rest[at:], index)
			at += 4
		}
		e, value := known.get(index), math.Float64bits(values[i])
		differs := 0 // Not a branch, since it would be unpredictable.
		if value != e.value {
			differs = 1
		}
		e.value = value
		binary.LittleEndian.PutUint64(rest[at:], value)
		at += differs * 8
		heads[i] = byte(gap<<1) | byte(differs)
	}
	clear(rest[at : at+wordSize])
	return dst[:begin+n+at+wordSize]
}

// grown extends b by n uninitialized bytes.
func grown(b []byte, n int) []byte {
	if cap(b)-len(b) < n {
		b = append(make([]byte, 0, 2*(len(b)+n)), b...)
	}
	return b[:len(b)+n]
}

// appendTimes appends timestamps as runs of equal ones.
func appendTimes(dst []byte, times []int64) []byte {
	last := int64(0)
	for len(times) > 0 {
		t, n := times[0], 1
		for n < len(times) && times[n] == t {
			n++
		}
		dst = binary.AppendUvarint(dst, uint64(n))
		dst = binary.AppendVarint(dst, t-last)
		last, times = t, times[n:]
	}
	return dst
}

// floats reads the float samples of a frame into f, translating the sender's references.
func (c *cutter) floats(f *frame.Frame, known *table[entry]) {
	n, hasStarts := c.floatCount()
	if n == 0 {
		return
	}
	if n > len(c.Rest) {
		c.Invalid()
		return
	}
	f.Times = c.times(f.Times, n)
	if hasStarts {
		f.Starts = c.times(f.Starts, n)
	}
	if len(c.Rest) < n+wordSize {
		c.Invalid()
		return
	}
	f.Refs, f.Values = sized(f.Refs, n), sized(f.Values, n)
	heads, rest := c.Rest[:n], c.Rest[n:]
	refs, values := f.Refs[:n], f.Values[:n]
	index := uint32(0)
	for i, h := range heads {
		if gap := int8(h) >> 1; gap != far {
			index += uint32(gap)
		} else if len(rest) >= 4 { // Otherwise the check below fails.
			index = binary.LittleEndian.Uint32(rest)
			rest = rest[4:]
		}
		e := known.get(index)
		if e == nil || len(rest) < wordSize {
			c.Invalid()
			return
		}
		differs := uint64(h & 1)
		e.value ^= (e.value ^ binary.LittleEndian.Uint64(rest)) & -differs
		rest = rest[differs*8:]
		refs[i], values[i] = e.own, math.Float64frombits(e.value)
	}
	if len(rest) < wordSize {
		c.Invalid()
		return
	}
	c.Rest = rest[wordSize:]
}

// times reads n timestamps into dst, reusing its memory.
func (c *cutter) times(dst []int64, n int) []int64 {
	dst = sized(dst, n)
	t := int64(0)
	for rest := dst; len(rest) > 0 && c.Err() == nil; {
		n := c.Uvarint()
		t += c.Varint()
		if n == 0 || n > uint64(len(rest)) {
			c.Invalid()
			break
		}
		for i := range rest[:n] {
			rest[i] = t
		}
		rest = rest[n:]
	}
	return dst
}

// sized returns s with n elements, which are not initialized.
func sized[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n)
	}
	return s[:n]
}
