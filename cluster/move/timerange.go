package move

import (
	"math"
	"time"
)

const (
	day = int64(24 * time.Hour / time.Millisecond)
	// minWidth and maxWidth limit the length of a time range. Most chunks of a sealed day are longer than minWidth, and a
	// chunk is copied with each time range that it overlaps.
	minWidth = day / 8
	maxWidth = 64 * day
	// littleBytes and muchBytes are sizes of a time range: below the first the next one is longer, and above the second
	// shorter, since it needs memory on the node that sends it.
	littleBytes = 8 << 20
	muchBytes   = 64 << 20
)

// everything is later than all samples.
const everything = math.MaxInt64

// nextTimeRange returns the first and the last millisecond of the next time range, if samples from oldest to before are still to
// be copied. It returns false if none are.
func nextTimeRange(before, oldest, now, width int64) (mint, maxt int64, ok bool) {
	if before <= oldest {
		return 0, 0, false
	}
	end := before
	if before == everything {
		end = now
	}
	unit := min(width, day)
	mint = floor(end-1, unit) - (width - unit)
	if before == everything {
		return max(mint, oldest), everything, true
	}
	return max(mint, oldest), before - 1, true
}

// resize returns the length of the next time range, depending on the size of the last one.
func resize(width, bytes int64, failed bool) int64 {
	switch {
	case failed || bytes > muchBytes:
		return max(width/2, minWidth)
	case bytes < littleBytes:
		return min(width*2, maxWidth)
	}
	return width
}

// days returns how many days are copied, and how many are left.
func days(before, oldest, now int64) (done, left int) {
	all := int((floor(now, day)-floor(oldest, day))/day) + 1
	if before == everything {
		return 0, all
	}
	left = int(max(0, before-oldest+day-1) / day)
	return max(0, all-left), left
}

// oldest returns the start of the first day that is copied.
func oldest(now time.Time, retention time.Duration) int64 {
	return floor(now.Add(-retention).UnixMilli(), day)
}

func floor(t, unit int64) int64 {
	r := t % unit
	if r < 0 {
		r += unit
	}
	return t - r
}
