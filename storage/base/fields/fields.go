package fields

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

var (
	// ErrShort marks errors about missing or truncated fields.
	ErrShort = errors.New("cut short")
	// ErrVersion marks errors about data written by another version.
	ErrVersion = errors.New("unknown version")
)

// Reader reads fields from the front of Rest. After the first error, which it keeps, Rest is empty and all fields are zero,
// so that errors need to be checked only at the end and before loops. The zero value with Rest set is ready. Returned bytes
// are views of Rest.
type Reader struct {
	Rest []byte
	cut  bool // A field was missing. Err creates the error, so that the methods can be inlined.
	kind error
	err  error
}

// Of returns a reader of b. All its errors except those of Fail wrap kind.
func Of(b []byte, kind error) Reader { return Reader{Rest: b, kind: kind} }

// Err returns the first error.
func (r *Reader) Err() error {
	if r.cut && r.err == nil {
		r.err = r.error(ErrShort)
	}
	return r.err
}

// End returns the first error. Remaining bytes are an error.
func (r *Reader) End() error {
	if len(r.Rest) > 0 {
		r.Failf("%d bytes too many", len(r.Rest))
	}
	return r.Err()
}

// Fail stops reading with any error, unless there was one before.
func (r *Reader) Fail(err error) {
	if r.Err() == nil {
		r.err = err
	}
	r.Rest = nil
}

// Failf is Fail with an error of the reader's kind.
func (r *Reader) Failf(format string, args ...any) {
	if r.Err() == nil {
		r.Fail(r.error(fmt.Errorf(format, args...)))
	}
}

// Invalid stops reading at a field with an invalid value.
func (r *Reader) Invalid() { r.Failf("invalid value") }

func (r *Reader) error(err error) error {
	if r.kind == nil {
		return err
	}
	return fmt.Errorf("%w: %w", r.kind, err)
}

func (r *Reader) short() { r.Rest, r.cut = nil, true }

// Version reads the version of the encoding.
func (r *Reader) Version(known byte) {
	if v := r.Byte(); v != known {
		r.Failf("%w %d, not %d", ErrVersion, v, known)
	}
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	b := r.Rest
	if len(b) == 0 {
		r.short()
		return 0
	}
	r.Rest = b[1:]
	return b[0]
}

// Uvarint reads a number as encoding/binary writes it.
func (r *Reader) Uvarint() uint64 {
	b := r.Rest
	if len(b) == 0 || b[0] >= 0x80 { // Larger numbers are rare.
		return r.uvarint()
	}
	r.Rest = b[1:]
	return uint64(b[0])
}

func (r *Reader) uvarint() uint64 {
	if b := r.Rest; len(b) > 1 && b[1] < 0x80 {
		r.Rest = b[2:]
		return uint64(b[0]&0x7f) | uint64(b[1])<<7
	}
	v, n := binary.Uvarint(r.Rest)
	if n <= 0 {
		r.short()
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// UpTo reads a uvarint that must not exceed most.
func (r *Reader) UpTo(most uint64) uint64 {
	v := r.Uvarint()
	if v > most {
		r.Failf("%d is above the limit of %d", v, most)
		return 0
	}
	return v
}

// Varint reads a signed number as encoding/binary writes it.
func (r *Reader) Varint() int64 {
	u := r.Uvarint()
	return int64(u>>1) ^ -int64(u&1)
}

// Uint32 reads four bytes, little endian.
func (r *Reader) Uint32() uint32 {
	if b := r.Bytes(4); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

// Uint64 reads eight bytes, little endian.
func (r *Reader) Uint64() uint64 {
	if b := r.Bytes(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// Float reads the eight bytes of a float64, little endian.
func (r *Reader) Float() float64 { return math.Float64frombits(r.Uint64()) }

// Bytes reads n bytes; nil if there are fewer.
func (r *Reader) Bytes(n uint64) []byte {
	b := r.Rest
	if n > uint64(len(b)) {
		r.short()
		return nil
	}
	r.Rest = b[n:]
	return b[:n:n]
}

// Text reads a text written by AppendText.
func (r *Reader) Text() []byte { return r.Bytes(r.Uvarint()) }

// Count reads a number of items that each take at least size bytes. It fails if they can't fit in the rest, so that corrupt
// data can't cause large allocations.
func (r *Reader) Count(size int) int {
	n := r.Uvarint()
	if n > uint64(len(r.Rest)/size) {
		r.Failf("%d items cannot fit in %d bytes", n, len(r.Rest))
		return 0
	}
	return int(n)
}

// AppendText appends a text, preceded by its length.
func AppendText[S ~string | ~[]byte](dst []byte, s S) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}
