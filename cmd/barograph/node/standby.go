package node

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"net/url"
	"slices"
	"sort"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cmd/barograph/access"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/server"
	"github.com/barograph-db/barograph/ingest/feed"
	"github.com/barograph-db/barograph/ingest/feed/standby"
	"github.com/barograph-db/barograph/ingest/feed/standby/source"
	"github.com/barograph-db/barograph/ingest/feed/standby/wire"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// openReplication builds both sides of the replication to a standby, and the routes that change the cluster's role.
func (s *stack) openReplication(*scope) error {
	var local standby.Importer
	if s.isStandby {
		local = func(ctx context.Context, set *wire.Stored, sel series.Selector) error {
			_, err := s.db.Mend(ctx, set, sel)
			return err
		}
	}
	s.replication = standby.NewCluster(s.peers, s.states.standby, local)
	s.routes = append(append(s.routes, s.replicationRoute()), s.roleRoutes()...)
	if s.follows {
		s.standby.Store(s.states.standby)
		s.background = append(s.background, s.watchRole)
	}
	return nil
}

// replicationRoute returns the route from which the standbys of this region read.
func (s *stack) replicationRoute() route {
	pattern := "POST " + source.Path
	if s.isStandby {
		return route{pattern, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "this node belongs to a standby of the region, and a standby can't be followed", http.StatusConflict)
		})}
	}
	engine := s.engine
	s.changes = &feed.Reporter{
		Changed: engine.Shards().ChangedSince, Deletions: s.states.deletions, Logger: s.logger,
		First: func(ctx context.Context) int64 { return firstSample(ctx, engine, s.retention.Longest()) },
	}
	s.source = source.New(source.Options{
		Region: s.cfg.RegionName(), Reporter: s.changes, Metadata: engine.Metadata,
		Store: s.feedStore(), Poller: s.newPoller,
		Exemplars: func(ctx context.Context, mint, maxt int64) ([]frame.ExemplarSeries, error) {
			return engine.Exemplars(ctx, mint, maxt, []*labels.Matcher{})
		},
		Groups: s.readGroups, ClusterID: s.clusterID, OmittedDeltas: s.metrics.omittedDeltas.WithLabelValues("standby").Inc,
		Retention: s.retention.Raw, Logger: s.logger,
	})
	return route{pattern, s.limitBody(s.source)}
}

// poller polls the storage of this node for the shards that it would be read for.
type poller struct {
	*storage.Poller
	engine *querier.Engine
}

func (s *stack) newPoller() feed.Poller { return &poller{s.db.NewPoller(), s.engine} }

// Poll implements feed.Poller.
func (p *poller) Poll(shards *series.ShardSet, mint, maxt int64, known func(series.Ref) bool, visit feed.Visit) (*series.ShardSet, error) {
	own := p.engine.Shards().Local(shards, mint, maxt)
	if own == nil {
		return nil, nil
	}
	if all, err := p.Poller.Poll(own, mint, maxt, known, visit); err != nil || !all {
		return nil, err
	}
	return own, nil
}

// runStandby replicates the region.
func (s *stack) runStandby(c *scope) error {
	opts := standby.Options{
		Region: s.cfg.RegionName(), Appender: s.appender, Delete: func(ctx context.Context, d *feed.Deletion) error { return s.erase(ctx, d.Mint, d.Maxt, d.Matchers...) },
		Store: s.feedStore(), Logger: s.logger, Registerer: s.registry,
		ClusterID: s.clusterID(), Name: cmp.Or(s.cfg.Cluster.Name, s.cfg.Name), Groups: s.knownGroups, Mirror: s.mirrorGroups,
		Retention:   s.feedRetention,
		RegexLimits: s.engine.RegexLimits(), TakesDeltas: s.gate(protocol.Deltas),
	}
	s.replication.Configure(&opts)
	f := standby.New(opts)
	s.watchConfig(func(file *config.File) {
		if c := file.Follow(); c != nil { // Otherwise the node is a standby until its restart.
			f.Set(standby.Settings{
				URLs: c.URLs, Client: s.regionClient(c.HTTPClient, "barograph.follow"), Every: c.Interval(), Rate: c.BytesPerSecond(),
			})
		}
	})
	c.run(f.Run)
	return nil
}

// standbyStatus returns how far this cluster has replicated its region, or when it was promoted; nil if it has no barograph.follow.
func (n *Node) standbyStatus() *cluster.StandbyStatus {
	state := n.standby.Load()
	if state == nil {
		return nil
	}
	m := state.Cursor()
	if !n.isStandby {
		return &cluster.StandbyStatus{Region: n.cfg.RegionName(), Promoted: time.UnixMilli(n.role.Promoted).UTC()}
	}
	s := &cluster.StandbyStatus{Region: n.cfg.RegionName(), BacklogSeconds: int64(m.BacklogLength().Seconds())}
	if c := n.file.Load().Follow(); c != nil {
		for _, text := range c.URLs {
			if u, err := url.Parse(text); err == nil {
				s.Follows = append(s.Follows, u.Redacted())
			}
		}
	}
	if m.At != 0 {
		s.Until = time.UnixMilli(m.Until()).UTC()
	}
	return s
}

// allowed replaces the routes that store something by refusals if the node belongs to a standby.
func (n *Node) allowed(routes []route) []route {
	if !n.isStandby {
		return routes
	}
	routes = slices.DeleteFunc(routes, func(r route) bool { return effectOf(r.pattern) == access.Stores })
	for _, r := range access.Routes() {
		if r.Port == access.MainPort && r.Effect == access.Stores {
			routes = append(routes, route{r.Pattern, http.HandlerFunc(refuseWrite)})
		}
	}
	return routes
}

func refuseWrite(w http.ResponseWriter, _ *http.Request) {
	server.Unavailable(w, "copy", "This node belongs to a standby, which stores only what its region has. Write to the region itself.")
}

// eraser deletes the samples of matching series in a span of time.
type eraser func(ctx context.Context, mint, maxt int64, ms ...*labels.Matcher) error

// deleteSeries deletes samples, and has the standbys of this region do the same.
func (s *stack) deleteSeries(ctx context.Context, mint, maxt int64, ms ...*labels.Matcher) error {
	began := time.Now() // A backup that is written during the deletion may already lack the samples.
	if err := s.erase(ctx, mint, maxt, ms...); err != nil {
		return err
	}
	return s.replication.RecordDeletion(ctx, began, feed.Deletion{Span: series.Span{Mint: mint, Maxt: maxt}, Matchers: ms})
}

// firstSample returns a time before which there are no samples, to the day.
func firstSample(ctx context.Context, e *querier.Engine, longest time.Duration) int64 {
	const day = 24 * time.Hour
	now, whole := time.Now(), e.Whole()
	var failed error
	days := sort.Search(int(longest/day)+1, func(n int) bool { // How many days back is there nothing more?
		set, err := whole.Select(ctx, series.Selector{Mint: math.MinInt64, Maxt: now.Add(-time.Duration(n) * day).UnixMilli(), SkipChunks: true, Limit: 1})
		if err != nil {
			failed = err
			return true
		}
		some := set.Next()
		failed = errors.Join(failed, set.Err(), set.Close())
		return !some
	})
	if failed != nil {
		return math.MinInt64 // All times may have samples.
	}
	return now.Add(-time.Duration(days) * day).UnixMilli()
}

// feedStore is what the readers of the change feed read.
func (s *stack) feedStore() feed.Store {
	return feed.Store{Read: s.engine.Shards().Read, Active: s.db.Active}
}

func (s *stack) feedRetention() feed.Retention {
	r := s.retention.InForce()
	return feed.Retention{Samples: time.Duration(r.Time), Longest: r.Longest()}
}
