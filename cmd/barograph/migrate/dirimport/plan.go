package dirimport

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/series"
)

const dayMillis = int64(24 * time.Hour / time.Millisecond)

// extent is a time range in which a directory has samples: a block, a part, or a day of a log.
type extent struct {
	series.Span
	samples     int64
	downsampled bool
}

// within returns the parts of the extents that are in a span. It assumes that their samples are evenly spread.
func within(all []extent, span series.Span) (kept []extent) {
	for _, e := range all {
		part := e.Span.Intersect(span)
		if part.Mint > part.Maxt {
			continue
		}
		if part != e.Span {
			e.samples = int64(float64(e.samples) * float64(part.Maxt-part.Mint+1) / float64(e.Maxt-e.Mint+1))
			e.Span = part
		}
		kept = append(kept, e)
	}
	return kept
}

// total returns the time range and the samples of all extents together.
func total(all []extent) extent {
	sum := extent{Mint: math.MaxInt64, Maxt: math.MinInt64}
	for _, e := range all {
		sum.Mint, sum.Maxt, sum.samples = min(sum.Mint, e.Mint), max(sum.Maxt, e.Maxt), sum.samples+e.samples
	}
	return sum
}

// plan returns the time ranges that cover the extents, oldest first. A range is a day. If several days of a month are
// downsampled into one extent, it is that month, because such chunks span many days.
func plan(all []extent) (ranges []series.Span) {
	wholeMonths := map[series.Span]bool{}
	for _, e := range all {
		if e.downsampled && dayOf(e.Mint) != dayOf(e.Maxt) {
			wholeMonths[series.MonthOf(e.Mint)] = true
		}
	}
	limits, next := total(all).Span, int64(math.MinInt64)
	for _, e := range slices.SortedFunc(slices.Values(all), func(a, b extent) int { return cmp.Compare(a.Mint, b.Mint) }) {
		for next = max(next, e.Mint); next <= e.Maxt; {
			r := series.MonthOf(next)
			if !wholeMonths[r] {
				r = dayOf(next)
			}
			ranges, next = append(ranges, r.Intersect(limits)), r.Maxt+1
		}
	}
	return ranges
}

// covers reports whether the spans together include all of want.
func covers(spans []series.Span, want series.Span) bool {
	next := want.Mint
	for _, s := range slices.SortedFunc(slices.Values(spans), func(a, b series.Span) int { return cmp.Compare(a.Mint, b.Mint) }) {
		if s.Mint <= next {
			next = max(next, s.Maxt+1)
		}
	}
	return next > want.Maxt
}

func dayOf(t int64) series.Span { return series.Aligned(t, dayMillis) }
