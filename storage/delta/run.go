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
	scale, shift := m.Scale(), m.shift()
	units := m.origin(last) >> shift // Later they are known, since Put writes exact ones only.
	for n < len(vs) && !m.Quiet() {
		from, x := r.at, r.peek()
		if !m.Busy() {
			r.at++
			if x&1 == 0 {
				m = m.Same()
				vs[n] = math.Float64frombits(last)
				n++
				continue
			}
			x >>= 1
		}
		q, k := uint(bits.TrailingZeros64(x)), width(m.mean())&63
		if q >= maxZeros {
			r.at = from
			break
		}
		if r.at += q + 1; k > 56-maxZeros {
			x = r.Bits(k)
		} else {
			x = x >> ((q + 1) & 63) & (1<<k - 1)
			r.at += k
		}
		u := uint64(q)<<k | x
		units += m.unfold(u)
		vs[n] = scale.Value(units << shift)
		now := math.Float64bits(vs[n])
		m, last = m.rated(last, now).after(u), now
		n++
	}
	return n, last, m
}
