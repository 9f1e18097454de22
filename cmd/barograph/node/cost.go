package node

import (
	"context"
	"reflect"

	"github.com/prometheus/prometheus/model/relabel"

	"github.com/barograph-db/barograph/cluster/retentionrules"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/readers"
	"github.com/barograph-db/barograph/cmd/barograph/web/dashboards"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/querier/usage"
	"github.com/barograph-db/barograph/ruler"
)

// relabelReceived keeps the Writer's rules those of the configuration.
func (s *stack) relabelReceived(w *ingest.Writer) {
	var inForce []*relabel.Config
	s.watchConfig(func(f *config.File) {
		if !reflect.DeepEqual(f.ReceiveRules(), inForce) { // New rules empty the cache of series.
			inForce = f.ReceiveRules()
			w.SetRelabeling(relabeling.New(inForce))
		}
	})
	s.relabeling = w.Relabeling
	s.registry.MustRegister(relabeling.Collector(w.Relabeling))
}

// openUsage returns the counter of what queries read.
func (s *stack) openUsage() *usage.Counter {
	c := usage.NewCounter(usage.Options{Peers: s.peers, State: s.states.usage, Now: s.clock.Now, Logger: s.logger, Registerer: s.registry})
	if s.duties.Exports { // A standby begins to count when it is promoted.
		s.background = append(s.background, c.Run)
	}
	return c
}

// reportUsage returns the function that reports which metrics are read.
func (s *stack) reportUsage(c *usage.Counter) func(context.Context, usage.Request) (*usage.Report, error) {
	s.dashboards = dashboards.New(func() string { return s.file.Load().DashboardFolder() })
	n := readers.Node{
		Engine: s.engine, Groups: func() []ruler.GroupStatus { return s.ruling.Load().Status() }, Dashboards: s.dashboards,
		Targets: s.allTargets.Active, File: s.file.Load, SelfJob: selfJob, Standby: s.duties.Mirrors,
	}
	s.sources.Readers = n
	return n.Reporter(c).Report
}

// openRetention builds retention by selector.
func (s *stack) openRetention(*scope) error {
	opts := retentionrules.Options{
		Peers: s.peers, State: s.states.retention, Store: s.db, General: s.retention.Longest, Now: s.clock.Now, Logger: s.logger,
		ParseSelector: s.engine.ParseSelector,
	}
	if m := s.member; m != nil {
		opts.Announce = m.replicas.AnnounceExpiry
	}
	k := retentionrules.New(opts)
	s.watchConfig(func(f *config.File) { k.Set(f.RetentionRules()) })
	s.sources.RetentionRules = k
	for _, r := range k.Routes(s.cfg.Web.EnableAdminAPI) {
		s.routes = append(s.routes, route{r.Pattern, r.Handler})
	}
	s.background = append(s.background, k.Run)
	return nil
}

// expiryStamp returns a number that changes when samples expire on any node.
func (s *stack) expiryStamp() uint64 {
	stamp := s.db.Expiry().Number
	if s.member != nil && stamp > 0 {
		for _, done := range s.member.cluster.Deleted() {
			stamp += done
		}
	}
	return stamp
}
