package standby

import (
	"context"
	"math"
	"slices"

	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// inheritedReason explains the warnings of queries about Cursor.Coverage.
const inheritedReason = "this site has copied that time from another site that had lost or deleted some of its samples"

// InheritedLosses returns the samples from a time on that this site may lack, because its primary has lacked them.
func (m Cursor) InheritedLosses(from int64) (lost coverage.Coverage) {
	for _, loss := range m.Coverage.Missing {
		if loss.Maxt >= from {
			lost.Missing = append(lost.Missing, coverage.Missing{Cause: loss.Cause, Span: loss.Span, Reason: inheritedReason})
		}
	}
	return lost
}

// WithLosses returns the cursor after a time range has been copied from a site with the given coverage.
func (m Cursor) WithLosses(theirs coverage.Coverage, copied series.Span) Cursor {
	var lost []coverage.Missing
	for _, missing := range theirs.Missing {
		if missing.Cause == coverage.Lost && missing.Overlaps(copied) {
			lost = append(lost, coverage.Missing{Cause: coverage.Lost, Span: missing.Intersect(copied)})
		}
	}
	if len(lost) == 0 {
		return m
	}

	// Decoded entries have a text, which would keep adjacent ones from being joined.
	for _, known := range m.Coverage.Missing {
		lost = append(lost, coverage.Missing{Cause: known.Cause, Span: known.Span})
	}
	m.Coverage = coverage.Lacking(lost...)
	return m
}

// AcknowledgeLosses forgets missed deletions and the inherited losses. A standby learns the latter again until its primary has acknowledged them.
// A promoted site also stops warning of its backlog, but still fetches it if the former primary returns.
func (c *Cluster) AcknowledgeLosses(ctx context.Context) error {
	hasBacklog := func(m Cursor) bool { return m.Site.Outstanding && len(m.Uncopied(math.MinInt64)) > 0 }
	if m := c.state.Cursor(); m.Coverage.Complete() && !hasBacklog(m) && !m.MissedDeletions { // This needs no quorum.
		return nil
	}

	_, err := c.Change(ctx, func(m *Cursor) error {
		m.Coverage, m.MissedDeletions = coverage.Coverage{}, false
		if hasBacklog(*m) {
			m.Backlog = asUnverified(m.Backlog)
		}
		return nil
	})
	return err
}

// recordLosses adds the losses that the primary has sent with its changes to the next cursor.
func (l *leader) recordLosses() {
	lost := l.peer.losses.Load()
	if lost.Has(coverage.Lost) && !l.plan.cursor.Coverage.Has(coverage.Lost) {
		l.opts.Logger.Warn("The primary may have lost samples before this standby could copy them; queries here have a warning too")
	}

	// A primary that does not know its holes yet names all time, but cannot lack what is written after a promotion.
	missing := slices.Clone(lost.Missing)
	for i := range missing {
		if missing[i].Maxt == math.MaxInt64 {
			missing[i].Maxt = l.opts.Clock.Now().UnixMilli()
		}
	}
	l.plan.cursor.Coverage = coverage.Coverage{Missing: missing}
}
