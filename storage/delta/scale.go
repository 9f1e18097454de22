package delta

import "math"

// A Scale is the unit of a series' values. Below Times a value is n / 10^scale, from there on n × 10^-(scale-Times), which
// rounds differently. Most series have one: counters and gauges of integers, of hundredths, or milliseconds multiplied by
// 0.001.
type Scale uint8

const (
	// Times is where the second kind of scales begins.
	Times Scale = 16
	// Bits is the scale of floats without a decimal one: n has the bits of the float.
	Bits Scale = 31

	maxDigits Scale = 9
	scaleMask       = 1<<5 - 1
)

const (
	// maxUnits limits n, so that a float can be converted to an integer by adding and subtracting a constant.
	maxUnits = 1 << 50
	rounder  = 3 << 51
)

// up has the factors for converting values to units, down the divisors or factors for the reverse.
var up, down = func() (up, down [32]float64) {
	for i := range up {
		up[i], down[i] = 1, 1
	}
	p := 1.0
	for i := range maxDigits + 1 {
		up[i], down[i] = p, p
		up[Times+i], down[Times+i] = p, 1/p
		p *= 10
	}
	return up, down
}()

// Units returns the approximate number of units in v; ok is false if it is too large. It is not for Bits.
func (s Scale) Units(v float64) (n int64, ok bool) {
	x := float64(v * up[s&scaleMask])
	if !(math.Abs(x) < maxUnits) { // NaN fails the comparison.
		return 0, false
	}
	return int64(math.Float64bits(float64(x+rounder))) - rounderBits, true
}

// rounderBits are the bits of rounder as a float.
const rounderBits = 0x4338 << 48

// Value returns the value of n units. The conversions prevent fused operations, whose rounding depends on the machine.
func (s Scale) Value(n int64) float64 {
	if s == Bits {
		return math.Float64frombits(uint64(n))
	}
	return s.decimal(n)
}

// decimal is Value for scales other than Bits.
func (s Scale) decimal(n int64) float64 {
	if s-1 < Times-1 {
		return float64(float64(n) / down[s])
	}
	return float64(float64(n) * down[s&scaleMask])
}

// Exact returns the number of units in v; ok is false if v is no whole number of them.
func (s Scale) Exact(v float64) (n int64, ok bool) {
	if s == Bits {
		return int64(math.Float64bits(v)), true
	}
	n, ok = s.Units(v)
	return n, ok && math.Float64bits(s.Value(n)) == math.Float64bits(v)
}

func (s Scale) holds(v float64) bool {
	_, ok := s.Exact(v)
	return ok
}

// Learn returns the scale of a series after the value v: the finer one of s and the scale of v. It is s if v has no scale.
func (s Scale) Learn(v float64) Scale {
	if s.holds(v) || !(math.Abs(v) < maxUnits) {
		return s
	}
	for _, first := range [2]Scale{0, Times} {
		from := first + 1
		if s >= first && s < first+maxDigits {
			from = s + 1
		}
		for e := from; e <= first+maxDigits; e++ {
			if e.holds(v) {
				return e
			}
		}
	}
	return s
}
