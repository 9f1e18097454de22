package site

import (
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// holeMargin extends an outage at both ends. Samples were on their way at its beginning, and it takes up to a scrape interval
	// until all targets are scraped again.
	holeMargin = time.Minute
	// holeSettleTime is how long after the end of a hole both sites have stored its samples.
	holeSettleTime = 10 * time.Second
	// makeUpTime is how long after a fill recording rules may still be making up for the timestamps that they have skipped.
	makeUpTime = 15 * time.Minute
	// maxHoles is the number of holes that are recorded. A further outage extends the last one.
	maxHoles = 64

	day = 24 * time.Hour
)

// Outage is a time in which this site could not ingest samples, in Unix milliseconds.
type Outage struct {
	series.Span
	// Over is set once senders have delivered their backlog.
	Over bool
}

// withMargins returns the time range that is copied for the outage.
func (o Outage) withMargins() series.Span {
	return series.Span{Mint: o.Mint - holeMargin.Milliseconds(), Maxt: o.Maxt + holeMargin.Milliseconds()}
}

// queueHoles records the outages that have ended since the last call.
func queueHoles(p *standby.Pair, outages []Outage, now time.Time, retention time.Duration) {
	for _, o := range outages {
		if !o.Over || o.Maxt <= p.Queued || o.Maxt > now.UnixMilli() {
			continue
		}
		if p.Filled >= p.Queued && p.History == nil && o.Mint-p.FilledAt > makeUpTime.Milliseconds() {
			p.Incomplete = o.Mint
		}
		p.Queued = o.Maxt
		hole := standby.Hole{Outage: o.Span, Left: o.withMargins()}

		switch last := len(p.Holes) - 1; {
		case hole.Left.Mint < now.Add(-retention).UnixMilli(): // Nothing is left that shows which series the site used to get.
			p.History = &series.Span{Mint: standby.UnknownStart, Maxt: hole.Left.Maxt}
			p.Copied = feed.TimeRange{}
		case len(p.Holes) >= maxHoles:
			p.Holes = slices.Clone(p.Holes)
			p.Holes[last].Outage.Maxt, p.Holes[last].Left.Maxt = hole.Outage.Maxt, hole.Left.Maxt
		default:
			p.Holes = append(slices.Clip(p.Holes), hole)
		}
	}
}

// piece is the part of a hole or of the history that is read at once.
type piece struct {
	series.Span
	// outage is zero for the history.
	outage series.Span
	// running is set if that is a gap.
	running bool
}

// nextPiece returns what is to be copied next: outages from their beginning, and then the history from its end. Times before raw may
// be downsampled, and are read by the day.
func nextPiece(p standby.Pair, now time.Time, raw int64) (_ piece, due bool) {
	slotOf := func(t int64) series.Span {
		if whole := series.Aligned(t, day.Milliseconds()); whole.Mint < raw {
			return whole
		}
		return series.Aligned(t, feed.Slot.Milliseconds())
	}
	settled := now.Add(-holeSettleTime).UnixMilli()

	if len(p.Holes) > 0 {
		h := p.Holes[0]
		next := piece{Mint: h.Left.Mint, Maxt: min(h.Left.Maxt, slotOf(h.Left.Mint).Maxt), outage: h.Outage}
		return next, next.Maxt <= settled
	}
	if h := p.History; h != nil {
		return piece{Mint: max(h.Mint, slotOf(h.Maxt).Mint), Maxt: h.Maxt}, h.Maxt <= settled
	}
	return piece{}, false
}

// removePiece records that a piece has been copied.
func removePiece(p *standby.Pair, done piece) {
	if done.outage == (series.Span{}) {
		if h := p.History; h != nil && h.Maxt == done.Maxt {
			p.History = &series.Span{Mint: h.Mint, Maxt: done.Mint - 1}
			p.Copied = feed.TimeRange{}
			if done.Mint <= h.Mint {
				p.History = nil
			}
		}
		return
	}

	if done.running {
		p.Gaps = withoutPiece(p.Gaps, done)
	} else {
		p.Holes = withoutPiece(p.Holes, done)
	}
}

// withoutPiece returns holes or gaps without the beginning of the first one.
func withoutPiece(holes []standby.Hole, done piece) []standby.Hole {
	if len(holes) == 0 || holes[0].Left.Mint != done.Mint {
		return holes
	}
	if done.Maxt >= holes[0].Left.Maxt {
		return holes[1:]
	}
	holes = slices.Clone(holes)
	holes[0].Left.Mint = done.Maxt + 1
	return holes
}

// isNewest reports whether a piece ends its hole or gap, or is a part of the history that reaches the start of the site.
func (p piece) isNewest(pair standby.Pair) bool {
	if p.outage == (series.Span{}) {
		return p.Maxt >= pair.Since
	}
	return p.Maxt >= Outage{Span: p.outage}.withMargins().Maxt
}
