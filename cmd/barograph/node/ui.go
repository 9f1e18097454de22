package node

import (
	"context"
	"net/http"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/overview"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/querier/regions"
	userscope "github.com/barograph-db/barograph/storage/scope"
)

// openUI builds the endpoints for the overview, the replication status and the dashboards of the web UI.
func (s *stack) openUI(*scope) error {
	library := s.dashboards
	library.ScrapeInterval = func() time.Duration { return time.Duration(s.file.Load().Global.ScrapeInterval) }
	library.Reserve = func(ctx context.Context, bytes int64) (func(), error) {
		_, account := s.engine.Account(ctx)
		return account.Close, account.Take(bytes, "a dashboard")
	}
	s.routes = append(s.routes,
		route{"GET /api/v1/status/overview", overview.New(overview.Options{
			Peers: s.peers, Meter: s.meter, Engine: s.engine, Targets: s.allTargets.Active, Rules: s.ruleGroups, Users: s.users,
		})},
		route{"GET /api/v1/status/replication", overview.NewReplication(overview.ReplicationOptions{
			Peers: s.peers, Regions: s.regions, Source: s.source, Backup: s.backup,
		})},
		route{"GET /api/v1/dashboards", http.HandlerFunc(library.List)},
		route{"GET /api/v1/dashboards/{uid}", http.HandlerFunc(library.Get)},
	)
	if !s.duties.Ingests { // It has no gateway.
		s.routes = append(s.routes, pushedGroupRoutes(push.Browser{})...)
	}
	return nil
}

func pushedGroupRoutes(b push.Browser) []route {
	return []route{
		{"GET /api/v1/pushed_groups", http.HandlerFunc(b.ServeGroups)},
		{"GET /api/v1/pushed_groups/series", http.HandlerFunc(b.ServeSeries)},
	}
}

// installation describes this node to a user with a scope, which may be nil.
func (n *Node) installation(s *userscope.Scope) access.Installation {
	f, retention := n.file.Load(), n.retention.InForce()
	var names []string
	for _, r := range f.Regions() {
		names = append(names, r.Name)
	}
	i := access.Installation{
		Site:            &access.Site{Cluster: n.cfg.Cluster.Name, Node: n.cfg.Name, Region: n.cfg.Cluster.Region, Standby: n.duties.Mirrors, Secondary: n.isSecondary()},
		Regions:         regions.Choices(n.cfg.RegionName(), names, f.RegionLabel(), s),
		Retention:       &access.Retention{RawSeconds: time.Duration(retention.Time).Seconds()},
		AlertmanagerURL: f.AlertmanagerURL(),
		Notifies:        n.alertmanager != nil,
		AdminAPI:        n.cfg.Web.EnableAdminAPI,
	}
	for _, t := range retention.Tiers.Options() {
		if t.Retention > 0 {
			i.Retention.Tiers = append(i.Retention.Tiers, access.Tier{ResolutionSeconds: t.Width.Seconds(), Seconds: t.Retention.Seconds()})
		}
	}
	if s == nil { // Users with a scope may not list the Alertmanagers.
		i.AlertmanagerURL = n.alertmanagerURL()
	}
	return i
}

// alertmanagerURL returns the address of the Alertmanager that the web UI links to, or "".
func (n *Node) alertmanagerURL() string {
	if configured := n.file.Load().AlertmanagerURL(); configured != "" {
		return configured
	}
	return n.notifier.WebURL()
}

// sentLabels implements api.Options.SentLabels.
func (n *Node) sentLabels() func(labels.Labels) labels.Labels {
	return n.notifier.SentLabels(n.alertmanagerURL())
}
