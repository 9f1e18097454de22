package delta

import (
	"math"
	"math/bits"
)

// Mode is how the next value of a series is written. The zero value is that before the first one.
type Mode uint32

const (
	shiftAt  = 5
	shiftMax = 1<<6 - 1
	signedAt = 11
	oddAt    = 12
	meanAt   = 13
	meanMax  = 1<<11 - 1
	rateAt   = 24

	unitMask = 1<<oddAt - 1
	// leastMean is the least mean length after a difference. Below it are 1 after the first value, and 0 before it.
	leastMean = 2

	// maxZeros is the number of zeros that begin an escape.
	maxZeros = 12
	maxWidth = 58
)

// The escapes.
const (
	escapeLong = 0
	escapeUnit = 1
	escapeRaw  = 2
	escapeMark = 3
)

// Rates.
const (
	firstRate  = 56
	quietBelow = 40
	busyFrom   = 233
)

// Quiet reports whether the value of the series hardly ever changes.
func (m Mode) Quiet() bool { return m>>rateAt-1 < quietBelow-1 }

// Busy reports whether the value changes nearly always. The first value counts as a change.
func (m Mode) Busy() bool { return m>>rateAt-1 >= busyFrom-1 }

// Same returns the mode after a value that did not change and was not written.
func (m Mode) Same() Mode {
	return m - (m>>rateAt+6)>>3<<rateAt
}

func (m Mode) changed() Mode {
	return m + (262-m>>rateAt)>>3<<rateAt
}

// Scale returns the unit of the last values.
func (m Mode) Scale() Scale { return Scale(m & scaleMask) }

func (m Mode) shift() uint { return uint(m>>shiftAt) & shiftMax }

func (m Mode) mean() int { return int(m>>meanAt) & meanMax }

// width returns the number of lowest bits that are written as they are.
func width(mean int) uint { return uint(min(mean>>4, maxWidth)) }

// after returns the mode after a difference.
func (m Mode) after(u uint64) Mode {
	return m.withMean(meanAfter(m.mean(), u)) &^ (1 << oddAt)
}

func (m Mode) withMean(mean int) Mode { return m&^(meanMax<<meanAt) | Mode(mean)<<meanAt }

// meanAfter returns the mean length after a difference.
func meanAfter(mean int, u uint64) int { return max(mean+(16*bits.Len64(u)-mean)>>3, leastMean) }

// begun returns the mode after an escape: after the first value, or the first difference in a unit.
func (m Mode) begun(u uint64, first bool) Mode {
	mean := max(16*bits.Len64(u), leastMean)
	if first {
		mean = 1
	}
	return m&^(meanMax<<meanAt|1<<oddAt) | Mode(mean)<<meanAt
}

// origin returns the units from which the difference to a value is counted.
func (m Mode) origin(last uint64) int64 {
	if m.Scale() == Bits {
		return int64(last)
	}
	n, _ := m.Scale().Units(math.Float64frombits(last))
	return n
}

// fold returns u.
func (m Mode) fold(d int64) uint64 {
	signed := int64(m >> signedAt & 1) // Without a branch: neighbouring series differ in it.
	return uint64(d<<signed ^ d>>63&-signed)
}

func (m Mode) unfold(u uint64) int64 {
	signed := uint64(m >> signedAt & 1)
	return int64(u>>signed) ^ -int64(u&signed)
}

// MaxCode is the largest number of bits that Code returns.
const MaxCode = 63

// Code returns the n bits that Put writes for a value, and the mode after it. That needs no Writer, and is quicker. n is 0 if the
// value needs an escape or more than MaxCode bits: then only Put can write it.
func (m Mode) Code(last uint64, v float64) (x uint64, n uint, next Mode) {
	s, now := m.Scale(), math.Float64bits(v)
	units, origin := int64(now), int64(last)
	if s != Bits {
		var ok bool
		if units, ok = s.Units(v); !ok || math.Float64bits(s.decimal(units)) != now {
			return 0, 0, m
		}
		origin, _ = s.Units(math.Float64frombits(last))
	}
	shift, mean := m.shift(), m.mean()
	// A negative difference without a sign is too large, and written by an escape.
	u, k := m.fold(units>>shift-origin>>shift), width(mean)&63
	q := uint(u >> k)
	if q >= maxZeros || mean < leastMean || units&(1<<shift-1) != 0 || k > MaxCode-maxZeros {
		return 0, 0, m
	}
	return (u&(1<<k-1)<<1 | 1) << (q & 63), q + 1 + k, m.rated(last, now).after(u)
}

// Put writes a value, and returns the mode after it. last has the bits of the value before, 0 if there is none.
func (m Mode) Put(w *Writer, last uint64, v float64) Mode {
	next := m
	switch {
	case m == 0:
		next = firstRate << rateAt
	case last != math.Float64bits(v):
		next = m.changed()
	default:
		next = m.Same()
	}
	n, ok := m.Scale().Exact(v)
	shift, mean := m.shift(), m.mean()
	if !ok || mean < leastMean || n&(1<<shift-1) != 0 {
		return next.putEscape(w, last, v)
	}
	u, k := m.fold(n>>shift-m.origin(last)>>shift), width(mean)
	q := uint(u >> k)
	if q >= maxZeros {
		return next.putEscape(w, last, v)
	}
	w.Put(1<<q, q+1)
	w.Put(u&(1<<k-1), k)
	return next.after(u)
}

// PutMark writes a mark in place of a value.
func (m Mode) PutMark(w *Writer) {
	m.putZeros(w)
	w.Put(escapeMark, 2)
}

// putZeros begins an escape. Without a difference so far there is nothing else.
func (m Mode) putZeros(w *Writer) {
	if m.mean() >= leastMean {
		w.Put(0, maxZeros)
	}
}

func (m Mode) putEscape(w *Writer, last uint64, v float64) Mode {
	first := m.mean() == 0
	m.putZeros(w)
	next, n, ok := m.unitFor(last, v)
	if !ok {
		w.Put(escapeRaw, 2)
		w.Put(math.Float64bits(v), 64)
		if first {
			m |= 1 << meanAt
		}
		return m | 1<<oddAt
	}
	shift := next.shift()
	d := n>>shift - next.origin(last)>>shift
	if d < 0 {
		next |= 1 << signedAt
	}
	u := next.fold(d)
	size := uint(max(bits.Len64(u), 1))
	if (next^m)&unitMask == 0 {
		w.Put(escapeLong|uint64(size-1)<<2, 8)
		w.Put(u, size)
		if m.mean() < leastMean {
			return m.begun(u, first)
		}
		return m.after(u)
	}
	w.Put(escapeUnit|uint64(next&unitMask)<<2|uint64(size-1)<<14, 20)
	w.Put(u, size)
	return next.begun(u, first)
}

// unitFor chooses the unit for a value that does not fit into the present one or is far from the last value. It returns the
// number of units; ok is false if the float is better written as it is.
func (m Mode) unitFor(last uint64, v float64) (next Mode, n int64, ok bool) {
	s := m.Scale()
	if n, ok = s.Exact(v); !ok {
		finer := s.Learn(v)
		if finer == s { // One odd value among others is no reason for another unit.
			if math.IsNaN(v) || math.IsInf(v, 0) || m.mean() > 0 && m>>oddAt&1 == 0 {
				return m, 0, false
			}
			finer = Bits
		}
		s = finer
		n, _ = s.Exact(v)
	}
	next = m&^(scaleMask|shiftMax<<shiftAt) | Mode(s)
	if all := uint64(n | next.origin(last)); all != 0 {
		next |= Mode(commonShift(bits.TrailingZeros64(all), s)) << shiftAt
	}
	return next, n, true
}

// commonShift returns the bits by which values are shifted that have so many zeros at their end: sizes are often in pages or
// KiB, and floats may come from 32 bits.
func commonShift(zeros int, s Scale) int {
	switch {
	case s == Bits && zeros >= 29:
		return 29
	case s == Bits || zeros < 10:
		return 0
	case zeros < 12:
		return 10
	}
	return 12
}

// Take reads a value, and returns its bits and the mode after it. If there is a mark instead, ok is false and nothing else
// changes.
func (m Mode) Take(r *Reader, last uint64) (now uint64, next Mode, ok bool) {
	x, mean := r.peek(), m.mean()
	q := uint(bits.TrailingZeros64(x))
	if mean < leastMean || q >= maxZeros {
		return m.takeEscape(r, last)
	}
	k := width(mean) & 63
	r.at += q + 1
	if k > 57-maxZeros {
		x = r.Bits(k)
	} else {
		x = x >> ((q + 1) & 63) & (1<<k - 1)
		r.at += k
	}
	u := uint64(q)<<k | x
	if s, shift := m.Scale(), m.shift(); s == Bits {
		now = m.value(u, last)
	} else { // The same without calls.
		origin, _ := s.Units(math.Float64frombits(last))
		now = math.Float64bits(s.decimal((origin>>shift + m.unfold(u)) << shift))
	}
	return now, m.rated(last, now).after(u), true
}

// value returns the bits of the value that is u away from the last one.
func (m Mode) value(u, last uint64) uint64 {
	shift := m.shift()
	n := (m.origin(last)>>shift + m.unfold(u)) << shift
	return math.Float64bits(m.Scale().Value(n))
}

// counted adjusts the rate.
func (m Mode) counted(last, now uint64) Mode {
	if m>>rateAt == 0 {
		return m | firstRate<<rateAt
	}
	return m.rated(last, now)
}

// rated is counted for a value that is not the first.
func (m Mode) rated(last, now uint64) Mode {
	if now == last {
		return m.Same()
	}
	return m.changed()
}

func (m Mode) takeEscape(r *Reader, last uint64) (now uint64, next Mode, ok bool) {
	first := m.mean() == 0
	if m.mean() >= leastMean {
		r.at += maxZeros
	}
	switch r.Bits(2) {
	case escapeLong:
		u := r.Bits(uint(r.Bits(6)) + 1)
		now = m.value(u, last)
		if next = m.counted(last, now); m.mean() < leastMean {
			return now, next.begun(u, first), true
		}
		return now, next.after(u), true
	case escapeUnit:
		next = m&^unitMask | Mode(r.Bits(oddAt))
		u := r.Bits(uint(r.Bits(6)) + 1)
		now = next.value(u, last)
		return now, next.counted(last, now).begun(u, first), true
	case escapeRaw:
		now = r.Bits(64)
		if next = m.counted(last, now); first {
			next |= 1 << meanAt
		}
		return now, next | 1<<oddAt, true
	}
	return last, m, false
}
