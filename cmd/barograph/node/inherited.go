package node

import (
	"context"
	"errors"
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

// acknowledgeLossRoute ends the warnings about this site's own losses, and about inherited ones.
func (s *stack) acknowledgeLossRoute() route {
	return route{"POST /api/v1/cluster/acknowledge-loss", cluster.Change(s.cfg.Web.EnableAdminAPI, func(ctx context.Context, _ *http.Request) error {
		if err := s.acknowledgeOwnLoss(); err != nil {
			return err
		}
		return s.replication.AcknowledgeLosses(ctx)
	})}
}

func (s *stack) acknowledgeOwnLoss() error {
	if s.member == nil {
		return errors.Join(s.db.ForgetLoss(), s.db.AcknowledgeLostParts())
	}
	return s.member.replicas.AcknowledgeLoss()
}
