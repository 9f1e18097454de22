package node

import (
	"context"
	"net/http"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/storage/coverage"
)

// retainedFrom returns the start of the retention, in Unix milliseconds.
func (s *stack) retainedFrom() int64 {
	return s.clock.Reached(s.clock.Now()).Add(-s.retention.Longest()).UnixMilli()
}

// inheritedLosses returns what this site may lack because its present or former primary has lacked it.
func (s *stack) inheritedLosses() []coverage.Missing {
	cursor := s.states.standby.Cursor()
	if cursor.Coverage.Complete() {
		return nil
	}
	return cursor.InheritedLosses(s.retainedFrom()).Missing
}

// acknowledgeLossRoute ends the warnings about a cluster's own losses, and about inherited ones.
func (s *stack) acknowledgeLossRoute() route {
	return route{"POST /api/v1/cluster/acknowledge-loss", cluster.Change(s.cfg.Web.EnableAdminAPI, func(ctx context.Context, _ *http.Request) error {
		if s.member != nil {
			if err := s.member.acknowledgeLoss(); err != nil {
				return err
			}
		}
		return s.replication.AcknowledgeLosses(ctx)
	})}
}
