package node

import (
	"github.com/barograph-db/barograph/cmd/barograph/internal/losses"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// missing is querier.Options.Missing.
func (s *stack) missing() []coverage.Missing {
	switch {
	case s.member == nil:
		return losses.Standalone(s.db.Loss(), s.cfg.disk, s.cfg.Storage.Path)
	case s.member.isolated():
		return []coverage.Missing{{Cause: coverage.Isolated, Span: series.Always()}}
	}
	return nil
}

// isolated reports whether the other nodes may accept writes without this one.
func (r *member) isolated() bool {
	// When the isolation ends, a query may still have the view without the gaps.
	return r.cluster.Isolated() || r.wasIsolated.Load() && len(r.losses.Gaps()) > 0
}
