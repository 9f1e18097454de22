package node

import (
	"github.com/barograph-db/barograph/cluster/replica/losses"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// missing is querier.Options.Missing.
func (s *stack) missing() []coverage.Missing {
	if s.member == nil {
		return append(s.lastLoss.Standalone(s.db.Loss()), losses.OfParts(s.db.LostParts())...)
	}

	var missing []coverage.Missing
	if s.member.cluster.Isolated() {
		missing = append(missing, coverage.Missing{Cause: coverage.Isolated, Span: series.Always()})
	}
	if s.clock.Disputed() {
		missing = append(missing, coverage.Missing{Cause: coverage.ClockDisputed, Span: series.Always()})
	}
	return missing
}

// outOfTouch is regions.Options.OutOfTouch.
func (s *stack) outOfTouch(span series.Span) bool {
	own := s.site.Load()
	return own != nil && own.OutOfTouch(span)
}

// unfilled is querier.Options.Unfilled. The Site is built after the query engine.
func (s *stack) unfilled() []series.Span {
	if own := s.site.Load(); own != nil {
		return own.Unfilled()
	}
	return nil
}
