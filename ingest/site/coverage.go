package site

import (
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/series"
)

// Coverage is what the rules of an active site need to know about both sites. It has the fields of ruler.OtherSite.
type Coverage struct {
	Notifies, Covers bool
	UpSince          int64
	LacksUntil       int64
	History          *series.Span
	Filled           int64
	Copied           int64
	Incomplete       series.Span
}

// Coverage implements ruler.Sites.OtherSite.
func (s *Site) Coverage() Coverage {
	m, v := s.cursor(), s.watcher.view()
	pair := m.Site.Pair
	c := Coverage{History: missingHistory(m), Filled: pair.Filled, Incomplete: series.Span{Mint: pair.Incomplete, Maxt: pair.FilledAt}}
	c.Copied = pair.Queued
	if len(pair.Holes) > 0 {
		c.Copied = pair.Holes[0].Outage.Mint
	}

	switch other := v.partner(); {
	case other != nil:
		givenUp := len(pair.Holes) > 0 && pair.Filled >= pair.Queued
		c.Notifies, c.UpSince = !other.Leaderless && !other.RulesStalled && !other.Silent, other.UpSince
		outages, _ := s.opts.Active.Outages()
		c.Covers = c.Notifies && !givenUp && hasLastHole(other, pair, outages)
		c.LacksUntil = other.UnfilledUntil
	case v.pending: // This node has just started, and will know in a moment.
		c.Notifies, c.Covers = true, true
	}
	return c
}

// Unfilled implements querier.Options.Unfilled.
func (s *Site) Unfilled() []series.Span {
	if !s.active() {
		return s.uncopied()
	}
	outages, current := s.opts.Active.Outages()
	if !current {
		return []series.Span{series.Always()}
	}
	pair := s.cursor().Site.Pair
	spans := unfilledSpans(pair, outages)

	// A gap is only a suspicion, and without the other site this one has the best answer there is.
	if len(pair.Gaps) > 0 && s.watcher.view().partner() != nil {
		for _, gap := range pair.Gaps {
			spans = append(spans, gap.Left)
		}
	}
	return spans
}

// uncopied is Unfilled for a standby or its primary.
func (s *Site) uncopied() []series.Span {
	m := s.opts.State.Cursor()
	hasBeenPrimary := s.startedAsPrimary() || s.opts.Role.Number != 0 || s.ServesSuccessor()
	switch {
	case m.At == 0 && !hasBeenPrimary: // It has yet to reach its primary.
		return []series.Span{series.Always()}
	case len(m.Backlog) == 0:
		return nil
	case !s.opts.Follows && !m.Site.Outstanding: // It has left its primary without a promotion, and will copy nothing.
		return nil
	}
	return m.Uncopied(s.retainedFrom())
}

// retainedFrom returns the start of the retention, in Unix milliseconds.
func (s *Site) retainedFrom() int64 {
	return s.opts.Clock.Now().Add(-s.opts.Retention().Longest).UnixMilli()
}

// unfilledSpans returns the time ranges that a site has yet to copy.
func unfilledSpans(pair standby.Pair, outages []Outage) (spans []series.Span) {
	if pair.Since == 0 { // It is about to be activated.
		return []series.Span{series.Always()}
	}

	// That includes the first primary, which may have lost its disks while the other site was down.
	if pair.History != nil {
		spans = append(spans, *pair.History)
	}
	for _, hole := range pair.Holes {
		spans = append(spans, hole.Left)
	}

	// An outage becomes a hole only once the senders have delivered their backlog.
	for _, o := range outages {
		if o.Maxt > pair.Queued {
			spans = append(spans, o.withMargins())
		}
	}
	return spans
}

// missingHistory returns the time before its existence that a site lacks, or nil. One that was the primary when it became active
// only compares its history.
func missingHistory(m standby.Cursor) *series.Span {
	pair := m.Site.Pair
	switch {
	case m.IsPrimary() && m.Promoted <= pair.Since:
		return nil
	case pair.Since == 0: // It is about to be activated.
		return new(series.Always())
	}
	return pair.History
}

// describeCoverage adds what the other site's Coverage needs to the status of this one.
func (s *Site) describeCoverage(status *Status, m standby.Cursor) {
	outages, current := s.opts.Active.Outages()
	if len(outages) > 0 {
		status.UpSince = outages[len(outages)-1].Maxt
	}
	if !current {
		status.Unfilled = true
		return
	}
	status.UnfilledUntil = unfilledUntil(m, outages)
	status.Unfilled = status.UnfilledUntil != 0
}

// unfilledUntil returns the end of the newest time range that a site lacks, or 0 if it lacks none.
func unfilledUntil(m standby.Cursor, outages []Outage) (until int64) {
	if history := missingHistory(m); history != nil {
		until = history.Maxt
	}
	for _, hole := range m.Site.Pair.Holes {
		until = max(until, hole.Left.Maxt)
	}
	for _, o := range outages {
		if o.Maxt > m.Site.Pair.Filled {
			until = max(until, o.withMargins().Maxt)
		}
	}
	return until
}

// hasLastHole reports whether the other site has the samples of this site's newest hole, and all later ones. If both sites lack
// samples, that holds for at most one of them, so they never leave a rule to each other.
func hasLastHole(other *Status, pair standby.Pair, outages []Outage) bool {
	if !other.Unfilled {
		return true
	}
	if other.UnfilledUntil == 0 || len(outages) == 0 {
		return false
	}
	last := outages[len(outages)-1]
	return last.Maxt > pair.Filled && other.UnfilledUntil < last.Mint
}
