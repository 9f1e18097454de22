package series

import (
	"math"
	"time"
)

// Span is a range of sample times, in milliseconds, inclusive.
type Span struct{ Mint, Maxt int64 }

// Always returns the range of all times.
func Always() Span { return Span{math.MinInt64, math.MaxInt64} }

// Overlaps reports whether two ranges share a time.
func (s Span) Overlaps(o Span) bool { return s.Mint <= o.Maxt && o.Mint <= s.Maxt }

// Contains reports whether the range has all times of another.
func (s Span) Contains(o Span) bool { return s.Mint <= o.Mint && o.Maxt <= s.Maxt }

// Intersect returns the times that are in both ranges. If there are none, its Mint is above its Maxt.
func (s Span) Intersect(o Span) Span {
	return Span{Mint: max(s.Mint, o.Mint), Maxt: min(s.Maxt, o.Maxt)}
}

// Aligned returns the range of a width that contains t, and begins at a multiple of that width.
func Aligned(t, width int64) Span {
	start := t - (t%width+width)%width
	return Span{Mint: start, Maxt: start + width - 1}
}

// MonthOf returns the month (UTC) that contains t.
func MonthOf(t int64) Span {
	year, month, _ := time.UnixMilli(t).UTC().Date()
	start := time.Date(year, month, 1, 0, 0, 0, 0, time.UTC)
	return Span{Mint: start.UnixMilli(), Maxt: start.AddDate(0, 1, 0).UnixMilli() - 1}
}
