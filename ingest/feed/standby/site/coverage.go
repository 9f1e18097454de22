package site

import (
	"time"

	"github.com/barograph-db/barograph/ingest/feed/standby"
	"github.com/barograph-db/barograph/storage/series"
)

// Coverage is what the rules of an active site need to know about both sites. It has the fields of ruler.OtherSite.
type Coverage struct {
	Covers     bool
	UpSince    int64
	History    *series.Span
	Filled     int64
	Incomplete series.Span
}

// Coverage implements ruler.Options.OtherSite.
func (s *Site) Coverage() Coverage {
	if now := time.Now().UnixMilli(); !s.finalized() { // Nothing is filled.
		return Coverage{Filled: now, Incomplete: series.Span{Maxt: now}}
	}

	m, v := s.cursor(), s.watcher.view()
	pair := m.Site.Pair
	c := Coverage{History: missingHistory(m), Filled: pair.Filled, Incomplete: series.Span{Mint: pair.Incomplete, Maxt: pair.FilledAt}}
	givenUp := len(pair.Holes) > 0 && pair.Filled >= pair.Queued
	switch other := v.partner(); {
	case givenUp:
	case other != nil:
		c.Covers, c.UpSince = !other.Unfilled && !other.Leaderless && !other.RulesStalled && !other.Silent, other.UpSince
	case v.pending: // This node has just started, and will know in a moment.
		c.Covers, c.UpSince = true, time.Now().UnixMilli()
	}
	return c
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
	pair := m.Site.Pair
	status.Unfilled = len(pair.Holes) > 0 || s.unqueued(pair) || missingHistory(m) != nil
	if outages, _ := s.opts.Active.Outages(); len(outages) > 0 {
		status.UpSince = outages[len(outages)-1].Maxt
	}
}
