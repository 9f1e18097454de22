package node

import (
	"context"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/recovery"
	"github.com/barograph-db/barograph/ingest/standby"
)

// reseed is recovery.Options.Reseed for the states that a standalone node has, too.
func (n *Node) reseed(s states, state string, r recovery.Request) {
	switch state {
	case feed.DeletionsName:
		s.deletions.ContinueAfter(uint64(r.At.Unix())) // The last number is lost, but it is far below the time.
	case standby.StateName:
		s.standby.Reseed(n.role.Cursor())
	}

	// Any other site gets its groups back from the primary.
	isPrimary := !n.follows || n.role.IsPrimary()
	if isPrimary && recovery.IsMirrored(state) {
		s.deletions.RecordRecovery(r.At)
	}
}

// openStandaloneRecovery carries out a recovery that was requested before the start, and adds the route that requests one.
func (s *stack) openStandaloneRecovery() error {
	group, fs, dir := s.standalone.Group(), s.cfg.disk, s.cfg.Storage.Path
	r := cluster.RecoverRoute(s.cfg.Web.EnableAdminAPI, func(_ context.Context, o cluster.RecoverOptions) ([]string, error) {
		return cluster.RecoverStandalone(group, fs, dir, o)
	})
	s.routes = append(s.routes, route{r.Pattern, r.Handler})

	return recovery.Perform(recovery.Options{
		Self: s.standalone.Self(), Group: group, Dir: dir, FS: fs, Logger: s.logger,
		Reseed: func(state string, r recovery.Request) { s.reseed(s.states, state, r) },
	})
}
