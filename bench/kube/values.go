package kube

import "math"

// signal returns the value of a series at its nth scrape. It has no state; the seed makes series differ.
type signal func(seed uint64, n int64) float64

// uniform hashes its arguments to a number in [0, 1).
func uniform(seed uint64, n int64) float64 {
	const multiplier = 0xd6e8feb86659fd93 // An odd number with well-mixed bits.
	x := seed + uint64(n)
	for range 3 {
		x *= multiplier
		x ^= x >> 32
	}
	return float64(uint32(x)) / (1 << 32)
}

// magnitude returns a factor between 0.25 and 2.5 that is fixed for a series. Small factors are more common.
func magnitude(seed uint64) float64 {
	u := uniform(seed, -1)
	return 0.25 + 2.25*u*u
}

func fixed(v float64) signal {
	return func(uint64, int64) float64 { return v }
}

// events is a counter of whole numbers. Its jitter is less than the growth between two scrapes, so it never decreases.
func events(perSecond float64) signal {
	perScrape := perSecond * Interval.Seconds()
	return func(seed uint64, n int64) float64 {
		return math.Floor(perScrape * magnitude(seed) * (float64(n) + uniform(seed, n)/2))
	}
}

// busySeconds is a counter of seconds, with the resolution of a microsecond.
func busySeconds(perSecond float64) signal {
	micros := events(perSecond * 1e6)
	return func(seed uint64, n int64) float64 { return micros(seed, n) / 1e6 }
}

// computed is a gauge that varies by 2 % and uses all bits of its mantissa, like the result of a rule.
func computed(typical float64) signal {
	return func(seed uint64, n int64) float64 { return typical * magnitude(seed) * (1 + uniform(seed, n)/50) }
}

// multiples is a gauge whose values are multiples of a unit.
func multiples(unit, typical float64) signal {
	units := computed(typical / unit)
	return func(seed uint64, n int64) float64 { return math.Ceil(units(seed, n)) * unit }
}

// pages is a gauge of bytes in whole memory pages.
func pages(typical float64) signal { return multiples(4096, typical) }
