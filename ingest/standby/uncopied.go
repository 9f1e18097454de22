package standby

import (
	"math"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// classify returns a report in which Changed has the times with samples to copy, and Unverified those that are likely to be
// equal at both sites. The follower treats both alike, but only the former make queries warn.
func (m Cursor) classify(report feed.Changes) feed.Changes {
	sorted := feed.Changes{Stamp: report.Stamp, Now: report.Now}
	split := func(s series.Span, changedFrom int64) {
		if s.Mint < changedFrom {
			sorted.Unverified = append(sorted.Unverified, series.Span{Mint: s.Mint, Maxt: min(s.Maxt, changedFrom-1)})
		}
		if s.Maxt >= changedFrom {
			sorted.Changed = append(sorted.Changed, series.Span{Mint: max(s.Mint, changedFrom), Maxt: s.Maxt})
		}
	}

	// The standby has nothing of the time since its last poll. For a new one, that is the whole history.
	for _, s := range report.Unverified {
		split(s, m.At)
	}

	// The primary reports its daily downsampling as a change.
	for _, s := range report.Changed {
		split(s, min(m.Stored, m.At))
	}
	return sorted
}

// Uncopied returns the ranges from a time on that a standby has yet to copy, or that a promoted one has yet to fetch from its
// former primary. It leaves out the last minutes before the last poll, since a standby always lags.
func (m Cursor) Uncopied(from int64) (spans []series.Span) {
	wasPromoted := m.Promoted != 0 || m.Site.First != 0
	if wasPromoted && !m.Site.Outstanding {
		return nil
	}

	older := series.Span{Mint: from, Maxt: m.At - recent.Milliseconds() - 1}
	for _, r := range m.Backlog {
		if span := r.Intersect(older); !r.Changed.Empty() && span.Mint <= span.Maxt {
			spans = append(spans, span)
		}
	}
	return spans
}

// WithoutOutstanding returns the cursor of a primary that can no longer fetch anything from its predecessor.
func (m Cursor) WithoutOutstanding() Cursor {
	for _, span := range m.Uncopied(math.MinInt64) {
		m = m.WithLosses(coverage.Lacking(coverage.Missing{Cause: coverage.Lost, Span: span}), span)
	}
	m.Site.Outstanding = false
	return m
}

// asUnverified returns a backlog of the same times that causes no warnings.
func asUnverified(backlog feed.Backlog) (unverified feed.Backlog) {
	for _, r := range backlog {
		unverified = unverified.With(feed.BacklogRange{Span: r.Span, Unverified: r.Partitions()})
	}
	return unverified
}
