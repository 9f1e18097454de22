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
	case s.member.cluster.Isolated():
		return []coverage.Missing{{Cause: coverage.Isolated, Span: series.Always()}}
	}
	return nil
}
