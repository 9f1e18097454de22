package chunk

import "math/bits"

// bitReader reads the fields of the library's histogram chunks.
type bitReader struct {
	b      []byte
	pos    int
	acc    uint64
	n      uint8
	failed bool // Read past the end; everything is zero from there.
}

func (r *bitReader) read(width uint8) uint64 {
	if width > 32 {
		high := r.read(width - 32)
		return high<<32 | r.read(32)
	}
	if r.n < width {
		r.pos, r.acc, r.n = load(r.b, r.pos, r.acc, r.n)
	}
	r.failed = r.failed || r.n < width
	if r.failed {
		return 0
	}
	x := r.acc >> (64 - width)
	r.acc <<= width
	r.n -= width
	return x
}

// varbitWidths are the widths of a varbit's number, by the ones that precede it. Fewer than eight ones end with a zero.
var varbitWidths = [9]uint8{0, 3, 6, 9, 12, 18, 25, 56, 64}

// varbit reads the library's variable-width number: a run of ones that selects the width, then the number.
func (r *bitReader) varbit(signed bool) uint64 {
	const maxOnes, usualBits = 8, 32
	if r.n < usualBits {
		r.pos, r.acc, r.n = load(r.b, r.pos, r.acc, r.n)
	}
	ones := min(bits.LeadingZeros64(^r.acc), maxOnes)
	prefix, width := uint8(min(ones+1, maxOnes)), varbitWidths[ones]

	// All but the largest numbers are loaded already.
	var x uint64
	if length := prefix + width; length <= r.n && !r.failed {
		x = r.acc << prefix >> (64 - width)
		r.acc <<= length
		r.n -= length
	} else {
		r.read(prefix)
		x = r.read(width)
	}
	if signed && 0 < width && width < 64 && x > 1<<(width-1) {
		x -= 1 << width
	}
	return x
}

// shortVarbitBits is the length of the longest varbit in shortVarbits.
const shortVarbitBits = 9

type shortVarbit struct {
	value  int8
	length uint8
}

// shortVarbits has the signed varbits from -31 to 32 by the next shortVarbitBits bits. The length of all others is 0.
var shortVarbits = func() (table [1 << shortVarbitBits]shortVarbit) {
	for i := range table {
		r := bitReader{acc: uint64(i) << (64 - shortVarbitBits), n: shortVarbitBits}
		x := r.varbit(true)
		if !r.failed {
			table[i].value, table[i].length = int8(x), shortVarbitBits-r.n
		}
	}
	return table
}()

// advanceBuckets reads the buckets of one side of the next histogram. Each varbit is the change of a bucket's step, less that of the
// bucket below. Nearly all of them are short, so this loop keeps the reader in registers and looks them up.
func (r *bitReader) advanceBuckets(buckets, steps []int64) {
	steps = steps[:len(buckets)]
	acc, n, change := r.acc, r.n, int64(0)
	for i := range buckets {
		if n < shortVarbitBits {
			r.pos, acc, n = load(r.b, r.pos, acc, n)
		}
		if short := shortVarbits[acc>>(64-shortVarbitBits)]; short.length-1 < n { // A length of 0 wraps around.
			change += int64(short.value)
			acc <<= short.length % 64
			n -= short.length
		} else {
			r.acc, r.n = acc, n
			change += int64(r.varbit(true))
			acc, n = r.acc, r.n
		}
		steps[i] += change
		buckets[i] += steps[i]
	}
	r.acc, r.n = acc, n
}
