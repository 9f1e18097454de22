package delta

import (
	"math"
	"math/bits"
)

// TakeRun reads values that Put wrote one after the other, up to an escape or until the series is quiet. Unless the series is
// busy, there is a bit before each that is 0 for a value that has not changed, and nothing else. It returns the number of values,
// the last one's bits and the mode after it. That is Take for many values, and takes a third of the time.
func (m Mode) TakeRun(r *Reader, last uint64, vs []float64) (n int, _ uint64, next Mode) {
	if m.mean() < leastMean {
		return 0, last, m
	}
	scale, shift := m.Scale(), m.shift()&63
	units := m.origin(last) >> shift // Later they are known, since Put writes exact ones only.

	// Each value must wait for the position and the mean after the one before, so these stay in registers.
	bytes, at, mean := r.bytes, r.at, m.mean()
	for ; n < len(vs) && !m.Quiet(); n++ {
		x, flagBits := peekAt(bytes, at), uint(0)
		if !m.Busy() {
			if x&1 == 0 {
				at++
				m = m.Same()
				vs[n] = math.Float64frombits(last)
				continue
			}
			x, flagBits = x>>1, 1
		}

		q, k := uint(bits.TrailingZeros64(x)), width(mean)&63
		if q >= maxZeros {
			break
		}
		at += flagBits + q + 1
		x >>= (q + 1) & 63
		if k > 56-maxZeros {
			r.at = at
			x = r.Bits(k)
		}
		at += k

		u := uint64(q)<<k | x&(1<<k-1)
		mean = meanAfter(mean, u)
		units += m.unfold(u)
		vs[n] = scale.Value(units << shift)
		now := math.Float64bits(vs[n])
		m, last = m.rated(last, now)&^(1<<oddAt), now
	}
	r.at = at
	return n, last, m.withMean(mean)
}
