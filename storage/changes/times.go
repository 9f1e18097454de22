package changes

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/barograph-db/barograph/storage/series"
)

// Times collects timestamps into at most MaxSpans ranges of whole seconds. The zero value is empty.
type Times struct {
	spans []series.Span // in order and disjoint
	// last is the index of the range that has the previous timestamp.
	last int
	// bridged is the longest gap that has been closed to stay within MaxSpans, in ms.
	bridged uint64
}

// Spans returns the ranges, in order and disjoint. They are valid until the next call of Add.
func (c *Times) Spans() []series.Span { return c.spans }

// Add adds timestamps, which may be in any order.
func (c *Times) Add(times ...int64) {
	for len(times) > 0 {
		// In a backlog, each series goes through the same ranges in turn.
		c.last++
		if c.last >= len(c.spans) {
			c.last = 0
		}
		if t := times[0]; len(c.spans) == 0 || t < c.spans[c.last].Mint || t > c.spans[c.last].Maxt {
			c.insert(t)
		}

		// Nearly every sample is in the range of the previous one, which takes one unsigned comparison to see.
		s := c.spans[c.last]
		n := 1
		for n < len(times) && uint64(times[n]-s.Mint) <= uint64(s.Maxt-s.Mint) {
			n++
		}
		times = times[n:]

		if c.bridged > 0 && c.last == len(c.spans)-1 {
			times = c.extend(times)
		}
	}
}

// extend moves the end of the last range along a long history of one series, and returns the timestamps that follow that.
func (c *Times) extend(times []int64) []int64 {
	end := c.spans[c.last].Maxt
	for len(times) > 0 && times[0] > end && uint64(times[0]-end) <= c.bridged+second {
		end = times[0]
		times = times[1:]
	}
	c.spans[c.last].Maxt = secondOf(end).Maxt
	return times
}

func secondOf(t int64) series.Span {
	seconds := ring{width: second}
	return seconds.span(seconds.number(t))
}

// insert adds the second of t, and points last to its range.
func (c *Times) insert(t int64) {
	c.last = c.search(t)
	if c.last < len(c.spans) && c.spans[c.last].Mint <= t {
		return
	}

	c.spans = slices.Insert(c.spans, c.last, secondOf(t))
	c.closeGaps()
	if len(c.spans) > MaxSpans {
		c.bridged = math.MaxUint64
		for i := range len(c.spans) - 1 {
			c.bridged = min(c.bridged, gapBetween(c.spans[i], c.spans[i+1]))
		}
		c.closeGaps()
	}
	c.last = c.search(t)
}

// search returns the index of the first range that does not end before t.
func (c *Times) search(t int64) int {
	return sort.Search(len(c.spans), func(i int) bool { return c.spans[i].Maxt >= t })
}

// closeGaps joins the ranges that are no further apart than bridged.
func (c *Times) closeGaps() {
	joined := c.spans[:1]
	for _, s := range c.spans[1:] {
		if previous := &joined[len(joined)-1]; gapBetween(*previous, s) <= c.bridged {
			previous.Maxt = s.Maxt
		} else {
			joined = append(joined, s)
		}
	}
	c.spans = joined
}

func gapBetween(earlier, later series.Span) uint64 { return uint64(later.Mint - earlier.Maxt - 1) }

// JoinClosest is like Join, but if there are too many ranges, it joins those with the least time between them.
func JoinClosest(spans []series.Span) []series.Span {
	spans = joinTouching(spans)
	if len(spans) <= MaxSpans {
		return spans
	}
	// The ranges after the widest gaps stay apart from their predecessors.
	starts := make([]int, len(spans)-1)
	for i := range starts {
		starts[i] = i + 1
	}
	gap := func(i int) uint64 { return gapBetween(spans[i-1], spans[i]) }
	slices.SortFunc(starts, func(a, b int) int { return cmp.Or(cmp.Compare(gap(b), gap(a)), cmp.Compare(b, a)) })
	starts = starts[:MaxSpans-1]
	slices.Sort(starts)
	out, first := spans[:0], 0
	for _, next := range append(starts, len(spans)) {
		out, first = append(out, series.Span{Mint: spans[first].Mint, Maxt: spans[next-1].Maxt}), next
	}
	return out
}
