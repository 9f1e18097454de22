package chunk

import (
	"math"
	"math/bits"

	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// Picks select positions of a column: one bit each, lowest first, with one more word than needed. An empty Picks selects
// all.
type Picks []uint64

// Set selects a position.
func (p Picks) Set(i int) { p[i>>6] |= 1 << (i & 63) }

// of returns which of the n positions from at on, 1 to 64, are selected.
func (p Picks) of(at, n int) uint64 {
	all := uint64(math.MaxUint64) >> (64 - n)
	if p == nil {
		return all
	}
	word, shift := at>>6, at&63
	return (p[word]>>shift | p[word+1]<<1<<(63-shift)) & all
}

// length returns the number of positions from at on up to the last selected one, at most n.
func (p Picks) length(at, n int) int {
	for n > 0 {
		m := (n-1)%64 + 1
		if of := p.of(at+n-m, m); of != 0 {
			return n - m + bits.Len64(of)
		}
		n -= m
	}
	return 0
}

// Timestamps appends the timestamps of a Decimal chunk to dst.
func Timestamps(dst []int64, c Chunk) ([]int64, error) {
	if err := c.checkDecimal(); err != nil {
		return dst, err
	}
	dst, _, err := c.appendTimes(dst)
	return dst, err
}

// AllTimestamps is Timestamps for a chunk of any encoding. It reads the values only if they are interleaved with the timestamps.
func AllTimestamps(dst []int64, c Chunk) ([]int64, error) {
	if c.HasTimes() && c.Samples > 0 && c.Samples <= MaxDecimalSamples {
		dst, _, err := c.appendTimes(dst)
		return dst, err
	}
	it := NewIterator([]Chunk{c})
	for it.Next() != chunkenc.ValNone {
		dst = append(dst, it.AtT())
	}
	return dst, it.Err()
}

// Values decodes the selected values of a Decimal chunk. vs is as long as the chunk; at is the position of its first value
// in picks. The other elements of vs are undefined afterwards, which mostly saves much time. rising reports whether each
// value up to the last selected one is known to be a number and not less than the previous one.
func Values(vs []float64, c Chunk, picks Picks, at int) (rising bool, err error) {
	if err := c.checkDecimal(); err != nil {
		return false, err
	}
	_, _, b, err := c.split()
	if err != nil {
		return false, err
	}
	b, rising, err = pickValues(vs[:c.Samples], b, c.Data[0]>>4, picks, at)
	if err == nil && picks == nil && len(b) > 0 {
		err = corruptf("%d bytes too many", len(b))
	}
	return rising, err
}

// nextPicks decodes the selected floats of the next block. The other elements of vs, and xs, which is as long as vs, are
// undefined afterwards.
func (r *columnReader) nextPicks(vs []float64, xs []int64, scale uint8, picks uint64) bool {
	const many = 40
	n := bits.OnesCount64(picks)
	switch {
	case n >= many:
		return r.nextFloats(vs, xs, scale)
	case r.form == formDelta && n <= fewPicks:
		head, ok := r.cutHead()
		if !ok {
			return false
		}
		if head.summable() {
			return r.pickSums(vs, head, scale, picks)
		}
		if !r.unpackBlock(xs, head) {
			return false
		}
		r.accumulate(xs)
	default:
		if !r.next(xs) {
			return false
		}
	}
	for ; picks != 0; picks &= picks - 1 {
		i := bits.TrailingZeros64(picks)
		vs[i] = unscaled(xs[i], scale)
	}
	return true
}
