package site

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/series"
)

// A site that keeps running can miss samples too: if it loses its uplink, or refuses writes. It cannot tell a lost uplink from a broken
// link between the sites, so after either one both sites fill the gaps of their series from each other. That is no outage. Rules do not
// wait for it, and queries have a warning only while the other site is there to copy from.

// gapThreshold is how long the link or the writes must have failed. A working link is recorded about every 40 seconds, and a
// minute without samples is within the longest usual scrape interval.
const gapThreshold = 70 * time.Second

// FillsGaps reports whether this active site has gaps to fill, or is about to find out.
func (s *Site) FillsGaps() bool {
	pair := s.cursor().Site.Pair
	other := s.watcher.view().partner()
	return other != nil && other.FillsGaps && (len(pair.Gaps) > 0 || s.opts.Clock.Since(time.UnixMilli(pair.Seen)) > gapThreshold)
}

// OutOfTouch reports whether a time range overlaps a failure of the link that this active site has yet to record as a gap.
func (s *Site) OutOfTouch(span series.Span) bool {
	seen := s.cursor().Site.Pair.Seen
	silence := series.Span{Mint: seen, Maxt: s.opts.Clock.Now().UnixMilli()}
	return seen != 0 && isGap(silence) && silence.Overlaps(span)
}

// contact is what a site knows when it has read the other one. Times are in Unix milliseconds.
type contact struct {
	now int64
	// outages are those of both sites. This site's are holes, and the other one has nothing of its own.
	outages []series.Span
	// apart is Pair.Apart of the other site. The link may have failed in only one direction.
	apart series.Span
}

// queueLinkGaps records the time without the link, if there was one.
func queueLinkGaps(p *standby.Pair, c contact) {
	if p.Seen != 0 {
		// The total counts, since a restart of either site divides a long failure into short ones.
		gaps := withoutSpans(series.Span{Mint: p.Seen, Maxt: c.now}, c.outages)
		var total int64
		for _, gap := range gaps {
			total += gap.Maxt - gap.Mint
		}
		if total > gapThreshold.Milliseconds() {
			for _, gap := range gaps {
				queueGap(p, gap)
				p.Apart = gap
			}
		}
	}

	// The sites notice the end of the same failure at slightly different times.
	if c.apart.Maxt > max(p.Apart.Maxt, p.Since)+gapThreshold.Milliseconds() {
		p.Apart = c.apart
		queueGap(p, c.apart)
	}
}

// queueRefusals records the periods in which nodes have refused writes, as far as they are new.
func queueRefusals(p *standby.Pair, periods []series.Span) {
	queued := p.Refused
	for _, period := range periods {
		if isGap(period) && period.Maxt > queued {
			p.Refused = max(p.Refused, period.Maxt)
			queueGap(p, period)
		}
	}
}

func isGap(s series.Span) bool { return s.Maxt-s.Mint > gapThreshold.Milliseconds() }

// queueGap adds a gap, or joins it with the last one if they overlap, or if there are too many.
func queueGap(p *standby.Pair, gap series.Span) {
	next := standby.Hole{Outage: gap, Left: Outage{Span: gap}.withMargins()}
	last := len(p.Gaps) - 1
	if last < 0 || len(p.Gaps) < maxHoles && !p.Gaps[last].Left.Overlaps(next.Left) {
		p.Gaps = append(slices.Clip(p.Gaps), next)
		return
	}

	p.Gaps = slices.Clone(p.Gaps)
	joined := &p.Gaps[last]
	if gap.Mint < joined.Outage.Mint { // Otherwise what has been filled stays so.
		joined.Outage.Mint, joined.Left.Mint = gap.Mint, next.Left.Mint
	}
	joined.Outage.Maxt, joined.Left.Maxt = max(joined.Outage.Maxt, gap.Maxt), max(joined.Left.Maxt, next.Left.Maxt)
}

// withoutSpans returns the parts of a span that none of the others cover, in order.
func withoutSpans(span series.Span, others []series.Span) []series.Span {
	rest := feed.Backlog(nil).With(feed.BacklogRange{Span: span, Changed: feed.AllPartitions()})
	for _, other := range others {
		rest = rest.Without(feed.TimeRange{Span: other, Partitions: feed.AllPartitions()})
	}

	spans := make([]series.Span, len(rest))
	for i, r := range rest {
		spans[i] = r.Span
	}
	return spans
}

// contactWith returns the contact with the other site, or false while either has yet to record its last outage.
func (s *Site) contactWith(other *Status) (_ contact, known bool) {
	own, current := s.opts.Active.Outages()
	if !current || other.Unfilled && other.UnfilledUntil == 0 {
		return contact{}, false
	}

	c := contact{now: s.opts.Clock.Now().UnixMilli(), outages: slices.Clone(other.Profile.Outages), apart: other.Apart}
	for _, o := range own {
		c.outages = append(c.outages, o.Span)
	}
	return c, true
}

// nextGapPiece returns the oldest part of the first gap, and whether both sites have stored its samples.
func nextGapPiece(p standby.Pair, now time.Time, raw int64) (_ piece, due bool) {
	if len(p.Holes) > 0 || len(p.Gaps) == 0 {
		return piece{}, false
	}
	next, due := nextPiece(standby.Pair{Holes: p.Gaps}, now, raw)
	next.running = true
	return next, due
}

// fillGap copies the next piece of a gap, if that is due and the other site responds. It returns false otherwise.
func (f *filler) fillGap(ctx context.Context) (bool, error) {
	other := f.watcher.view().partner()
	if other == nil || !other.Detailed {
		return false, nil
	}
	next, due := nextGapPiece(f.cursor().Site.Pair, f.opts.Clock.Now(), f.rawFrom(other))
	if !due {
		return false, nil
	}

	// What lies beyond the retention could not be stored.
	if next.Maxt < f.retainedFrom() {
		return true, f.change(ctx, func(m *standby.Cursor) error {
			removePiece(&m.Site.Pair, next)
			return nil
		})
	}
	if err := f.fillPiece(ctx, other, next); err != nil {
		return true, fmt.Errorf("fill the gaps of this site: %w", err)
	}
	return true, nil
}
