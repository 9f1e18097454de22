package repair

import (
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/series"
)

// Days are numbered from 1970-01-01.

const (
	dayMillis  = int64(24 * time.Hour / time.Millisecond)
	slotMillis = int64(2 * time.Hour / time.Millisecond)
	// recentDays is how many days, including today, are compared every recentEvery. All others are compared every
	// pastEvery.
	recentDays  = 2
	recentEvery = 6 * time.Hour
	pastEvery   = 7 * 24 * time.Hour
	// young is the age below which samples are not compared: they may still be in transit.
	young = time.Hour
	// retryAfter is how long a failed comparison of a day waits for its retry.
	retryAfter = 5 * time.Minute
	// sameTime is the largest difference between the times of two comparisons that are saved as one.
	sameTime = time.Hour
	// maxRuns is how many ranges of compared days are saved.
	maxRuns = 4096
)

// compared is a range of days that were compared with all other replicas at about the same time.
type compared struct {
	First int64 `json:"first"`
	Last  int64 `json:"last"` // inclusive
	At    int64 `json:"at"`   // Unix ms
}

// comparedAt returns when a day was last compared, and false if it never was.
func comparedAt(runs []compared, day int64) (at int64, ok bool) {
	i, found := slices.BinarySearchFunc(runs, day, func(c compared, day int64) int {
		switch {
		case c.Last < day:
			return -1
		case c.First > day:
			return 1
		}
		return 0
	})
	if !found {
		return 0, false
	}
	return runs[i].At, true
}

// withCompared returns the ranges with a new one, which replaces older ones of the same days. It removes days before
// oldest.
func withCompared(runs []compared, c compared, oldest int64) []compared {
	var out []compared
	for _, o := range runs {
		if before := (compared{o.First, min(o.Last, c.First-1), o.At}); before.First <= before.Last {
			out = append(out, before)
		}
		if after := (compared{max(o.First, c.Last+1), o.Last, o.At}); after.First <= after.Last {
			out = append(out, after)
		}
	}
	out = append(out, c)
	slices.SortFunc(out, func(a, b compared) int { return int(a.First - b.First) })
	joined := out[:0]
	for _, o := range out {
		n := len(joined)
		switch {
		case o.Last < oldest:
		case n > 0 && joined[n-1].Last+1 == o.First && max(o.At-joined[n-1].At, joined[n-1].At-o.At) < sameTime.Milliseconds():
			joined[n-1].Last, joined[n-1].At = o.Last, min(joined[n-1].At, o.At)
		default:
			joined = append(joined, o)
		}
	}
	return joined[max(0, len(joined)-maxRuns):]
}

// calendar decides which days are compared next.
type calendar struct {
	now      int64 // Unix ms
	keptFrom int64 // Unix ms
	folding  series.Span
	compared []compared
	tried    map[int64]int64 // failed days, and the time of the failure
}

// span returns the first and the last day to compare; if there is none, first is after last.
func (c *calendar) span() (first, last int64) {
	return floor(c.keptFrom+young.Milliseconds()-1, dayMillis)/dayMillis + 1, floor(c.end()-1, dayMillis) / dayMillis
}

// end returns the time from which samples are too young. It is the end of a slot.
func (c *calendar) end() int64 { return floor(c.now-young.Milliseconds(), slotMillis) }

// folds reports whether replicas may differ in a day because some have folded it.
func (c *calendar) folds(day int64) bool {
	end := (day + 1) * dayMillis
	return c.folding.Mint <= end && end <= c.folding.Maxt
}

// overdue returns how long ago the day was compared, divided by its interval; from 1 on it is due. never is true if it
// was not compared yet.
func (c *calendar) overdue(day int64) (times float64, never bool) {
	if at, ok := c.tried[day]; ok && c.now-at < retryAfter.Milliseconds() || c.folds(day) {
		return 0, false
	}
	at, ok := comparedAt(c.compared, day)
	if !ok {
		return 1, true
	}
	return float64(c.now-at) / float64(c.interval(day).Milliseconds()), false
}

// interval returns how often a day is compared.
func (c *calendar) interval(day int64) time.Duration {
	if day > floor(c.now, dayMillis)/dayMillis-recentDays {
		return recentEvery
	}
	return pastEvery
}

// times returns the time range of some days that may be compared.
func (c *calendar) times(first, last int64) series.Span {
	return series.Span{Mint: first * dayMillis, Maxt: min((last+1)*dayMillis, c.end()) - 1}
}

// around returns the days up to a month before and after a day that may be compared together with it, due or not.
func (c *calendar) around(day int64) (first, last int64) {
	const longestMonth = 31
	oldest, newest := c.span()

	first, last = day, day
	for first > max(oldest, day-longestMonth) && !c.folds(first-1) {
		first--
	}
	for last < min(newest, day+longestMonth) && !c.folds(last+1) {
		last++
	}
	return first, last
}

// next returns the days to compare: one day, and days before it that are due too, up to most in all.
func (c *calendar) next(most int64) (first, last int64, ok bool) {
	oldest, newest := c.span()
	best, bestNever := 0.0, false
	for day := newest; day >= oldest; day-- {
		times, never := c.overdue(day)
		if times >= 1 && (never && !bestNever || never == bestNever && times > best) {
			last, best, bestNever, ok = day, times, never, true
		}
		if bestNever { // This is the latest day that was never compared.
			break
		}
	}
	if !ok {
		return 0, 0, false
	}
	first = last
	for first > oldest && last-first+1 < most {
		if times, _ := c.overdue(first - 1); times < 1 {
			break
		}
		first--
	}
	return first, last, true
}

// pass returns the time since the oldest comparison of a day, and false if some day was never compared.
func (c *calendar) pass() (time.Duration, bool) {
	oldest, newest := c.span()
	least := c.now
	for day := newest; day >= oldest; day-- {
		if c.folds(day) {
			continue
		}
		at, ok := comparedAt(c.compared, day)
		if !ok {
			return 0, false
		}
		least = min(least, at)
	}
	return time.Duration(c.now-least) * time.Millisecond, true
}

func floor(t, unit int64) int64 {
	r := t % unit
	if r < 0 {
		r += unit
	}
	return t - r
}
