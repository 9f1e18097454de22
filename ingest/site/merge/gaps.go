package merge

import (
	"slices"
	"time"

	"github.com/barograph-db/barograph/storage/series"
)

// maxSpacing is the longest time between two samples that is not a gap, in milliseconds: the default lookback of queries.
const maxSpacing = int64(5 * time.Minute / time.Millisecond)

// gapFill merges two histories of which only one may count for any period.
type gapFill struct {
	winner, loser history
	// known is the span for which the winner's samples are known.
	known series.Span
	// spacing returns the usual time between samples, around a sample of the loser.
	spacing func(t int64) int64
	// excluded reports whether the winner counts at t even if it has no samples there. It may be nil.
	excluded func(t int64) bool
}

func (g gapFill) merge() history {
	merged := make(history, 0, max(len(g.winner), len(g.loser)))
	for w, l := range zip(g.winner, g.loser) {
		if w != nil {
			merged = append(merged, *w)
		} else if !g.covered(l.T) {
			merged = append(merged, *l)
		}
	}
	return merged
}

// covered reports whether t lies in a period of the winner.
func (g gapFill) covered(t int64) bool {
	if g.excluded != nil && g.excluded(t) {
		return true
	}
	if len(g.winner) == 0 {
		return false
	}

	// Between two regular samples, one is at most half the spacing away. A sample that continues the series is a whole spacing
	// away. The limit lies in the middle, to allow for jitter.
	spacing := g.spacing(t)
	radius := spacing * 3 / 4
	if len(g.winner.within(series.Span{Mint: t - radius, Maxt: t + radius})) > 0 {
		return true
	}

	// A series that reaches an end of the known span is taken to continue beyond it.
	previous, next := g.winner[0].T-spacing, g.winner[len(g.winner)-1].T+spacing
	return previous < g.known.Mint && t <= previous+radius || next > g.known.Maxt && t >= next-radius
}

// spacing returns the median time between samples, without gaps, or 0 if that is unknown.
func (h history) spacing() int64 {
	distances := make([]int64, 0, len(h))
	for i := 1; i < len(h); i++ {
		if d := h[i].T - h[i-1].T; d <= maxSpacing {
			distances = append(distances, d)
		}
	}
	if len(distances) == 0 {
		return 0
	}
	slices.Sort(distances)
	return distances[(len(distances)-1)/2]
}

// commonSpacing returns the shorter of two spacings, since a history with few samples may consist of gaps.
func commonSpacing(a, b history) int64 {
	x, y := a.spacing(), b.spacing()
	if x == 0 || y == 0 {
		return max(x, y)
	}
	return min(x, y)
}
