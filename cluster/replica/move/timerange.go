package move

import (
	"math"
	"time"
)

const (
	day = int64(24 * time.Hour / time.Millisecond)
	// littleBytes is the size up to which extents are copied together.
	littleBytes = 8 << 20
)

// everything is later than all samples.
const everything = math.MaxInt64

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
