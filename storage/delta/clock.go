package delta

import (
	"math"
	"math/bits"
)

// RestZeros is the number of zeros before a rest that does not fit the width.
const RestZeros = 12

// Clock is the state of irregular timestamps that are written between values. Each is a rest: the time since the sample
// before, less the step, as a zigzag with a width that adapts.
type Clock struct {
	T     int64
	Step  uint32
	Drift uint8 // Mean length of rests, in quarters of a bit.
}

// AfterRest returns the step and the drift after a rest, whose zigzag is u.
func AfterRest(step uint32, drift uint8, u uint64, rest int64) (uint32, uint8) {
	// A second long rest in sequence makes a new step. This has no branch, since cAdvisor's timestamps are random.
	change := uint32(rest)
	if (u+1)/2 <= uint64(step/16) {
		change = 0
	}
	if drift == 0 {
		change = 0
	}
	return step + change, uint8(int(drift) + (4*bits.Len64(u)-int(drift))>>2)
}

// TakeDriftingRun is TakeRun for values that each follow a rest. It reads up to an escape or until the drift is 0.
func (m Mode) TakeDriftingRun(r *Reader, c *Clock, last uint64, ts []int64, vs []float64) (n int, _ uint64, next Mode) {
	scale, shift := m.Scale(), m.shift()&63
	units := m.origin(last) >> shift
	t, step, drift := c.T, c.Step, c.Drift
	bytes, at := r.bytes, r.at
	vs = vs[:len(ts)]

	for ; n < len(ts) && drift > 0; n++ {
		x := peekAt(bytes, at)
		q, k := uint(bits.TrailingZeros64(x)), uint(drift/4)&63
		if q >= RestZeros {
			break
		}
		x >>= (q + 1) & 63
		zigzag := uint64(q)<<k | x&(1<<k-1)
		at += q + 1 + k

		changed := true
		if !m.Busy() {
			changed = x>>k&1 != 0
			at++
		}
		if changed {
			x = peekAt(bytes, at)
			q, k = uint(bits.TrailingZeros64(x)), width(m.mean())&63
			if q >= maxZeros || k > 57-maxZeros || m.mean() < leastMean {
				break
			}
			u := uint64(q)<<k | x>>((q+1)&63)&(1<<k-1)
			at += q + 1 + k
			units += m.unfold(u)
			now := math.Float64bits(scale.Value(units << shift))
			m, last = m.rated(last, now).after(u), now
		} else {
			m = m.Same()
		}

		// The sample is whole, so it counts as read.
		rest := int64(zigzag>>1) ^ -int64(zigzag&1)
		t += int64(step) + rest
		step, drift = AfterRest(step, drift, zigzag, rest)
		ts[n], vs[n] = t, math.Float64frombits(last)
		r.at = at
	}
	*c = Clock{T: t, Step: step, Drift: drift}
	return n, last, m
}
