package chunk

import (
	"encoding/binary"
	"slices"

	"github.com/barograph-db/barograph/storage/delta"
)

// A Raw chunk has the bits of an Open one, and what is needed to read them:
//
//	chunk = scale u8, of package delta | samples at the end that are not in the bits, u8 | bits
const rawHeader = 2

// Raw appends a copy of the bits to dst, and returns a chunk of encoding Raw that refers to it, and dst. That takes next to no
// time. Decode, Iterator, Recode, Snapshot and Finish can read the chunk, in this process.
func (o *Open) Raw(dst []byte) (Chunk, []byte) {
	start := len(dst)
	dst = binary.LittleEndian.AppendUint64(append(append(dst, byte(o.mode.Scale()), o.run), o.words...), o.word)
	dst = dst[:len(dst)-int(64-o.used)/8]
	return Chunk{Enc: Raw, Samples: int(o.n), MinT: o.MinT(), MaxT: o.t, Data: dst[start:len(dst):len(dst)]}, dst
}

// Finish returns a Raw chunk in the smallest encoding, and other chunks as they are.
func Finish(c Chunk) Chunk {
	if c.Enc != Raw {
		return c
	}
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	e.ts, e.vs = e.decodeRaw(e.ts[:0], e.vs[:0], c)
	c, _ = e.encode(nil, e.ts, e.vs)
	return c
}

// Snapshot is Finish for a chunk that is read once. It does with a Raw chunk what Open.SnapshotFrom does.
func Snapshot(c Chunk, dst []byte, mint int64) (Chunk, []byte) {
	if c.Enc != Raw {
		return c, dst
	}
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	e.ts, e.vs = e.decodeRaw(e.ts[:0], e.vs[:0], c)
	return e.encodeQuickFrom(dst, mint, delta.Scale(c.Data[0]))
}

// encodeQuickFrom is encodeQuick for the encoder's own samples from mint on, and at least the last one.
func (e *encoder) encodeQuickFrom(dst []byte, mint int64, scale delta.Scale) (Chunk, []byte) {
	from, _ := slices.BinarySearch(e.ts[:len(e.ts)-1], mint)
	return e.encodeQuick(dst, e.ts[from:], e.vs[from:], scale)
}

func decodeRaw(ts []int64, vs []float64, c Chunk) ([]int64, []float64) {
	e := encoders.Get().(*encoder)
	defer encoders.Put(e)
	return e.decodeRaw(ts, vs, c)
}

func (e *encoder) decodeRaw(ts []int64, vs []float64, c Chunk) ([]int64, []float64) {
	o := Open{words: c.Data[rawHeader:], run: c.Data[1], n: uint8(c.Samples), t: c.MaxT, span: uint32(c.MaxT - c.MinT)}
	ts, vs, e.buf = o.decode(ts, vs, e.buf)
	return ts, vs
}
