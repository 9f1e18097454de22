package compare

import (
	"iter"
	"time"
)

// Durations in milliseconds.
const (
	second = int64(time.Second / time.Millisecond)
	minute = 60 * second
	hour   = 60 * minute
	day    = 24 * hour
)

// span is a time range in milliseconds that includes both ends.
type span struct{ mint, maxt int64 }

func (s span) empty() bool           { return s.mint > s.maxt }
func (s span) length() int64         { return s.maxt - s.mint + 1 }
func (s span) contains(t int64) bool { return s.mint <= t && t <= s.maxt }

func (s span) intersect(o span) span { return span{max(s.mint, o.mint), min(s.maxt, o.maxt)} }

func (s span) halves() [2]span {
	middle := s.mint + s.length()/2
	return [2]span{{s.mint, middle - 1}, {middle, s.maxt}}
}

// windowOf returns the window of a width that contains t. Like those of downsampled data, it ends at a multiple of the width.
func windowOf(t, width int64) span {
	end := t - t%width
	if end < t {
		end += width
	}
	return span{end - width + 1, end}
}

// days yields the parts of the span in each UTC day, the newest first. Midnight ends a day, so that a day consists of whole windows.
func (s span) days() iter.Seq[span] {
	return func(yield func(span) bool) {
		for rest := s; !rest.empty(); {
			last := windowOf(rest.maxt, day).intersect(rest)
			if !yield(last) {
				return
			}
			rest.maxt = last.mint - 1
		}
	}
}

func (s span) countDays() int64 {
	return (windowOf(s.maxt, day).maxt-windowOf(s.mint, day).maxt)/day + 1
}

func utc(t int64) time.Time   { return time.UnixMilli(t).UTC() }
func timeText(t int64) string { return utc(t).Format(time.RFC3339Nano) }
