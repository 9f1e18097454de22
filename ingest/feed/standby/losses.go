package standby

import (
	"context"
	"math"
	"slices"

	"github.com/barograph-db/barograph/storage/coverage"
)

// inheritedReason explains the warnings of queries about Cursor.Coverage.
const inheritedReason = "this site has copied that time from a primary that had lost or deleted some of its samples"

// InheritedLosses returns the samples from a time on that this site may lack, because its primary has lacked them.
func (m Cursor) InheritedLosses(from int64) (lost coverage.Coverage) {
	for _, loss := range m.Coverage.Missing {
		if loss.Maxt >= from {
			lost.Missing = append(lost.Missing, coverage.Missing{Cause: loss.Cause, Span: loss.Span, Reason: inheritedReason})
		}
	}
	return lost
}

// AcknowledgeLosses forgets the inherited losses. A standby learns them again until its primary has acknowledged them.
func (c *Cluster) AcknowledgeLosses(ctx context.Context) error {
	if c.state.Cursor().Coverage.Complete() { // This needs no quorum.
		return nil
	}
	_, err := c.Change(ctx, func(m *Cursor) error {
		m.Coverage = coverage.Coverage{}
		return nil
	})
	return err
}

// recordLosses adds the losses that the primary has sent with its changes to the next cursor.
func (l *leader) recordLosses() {
	lost := l.peer.losses.Load()
	if lost == nil { // A node of an earlier release has responded.
		return
	}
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
