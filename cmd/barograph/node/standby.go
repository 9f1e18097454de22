package node

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"sort"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/web/access"
	"github.com/barograph-db/barograph/cmd/barograph/web/server"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/ingest/standby/source"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// openReplication builds both sides of the replication to a standby.
func (s *stack) openReplication(*scope) error {
	s.replication = standby.NewCluster(s.peers, s.states.standby)
	s.replication.Clock = s.clock
	s.routes = append(s.routes, s.replicationRoute())
	if s.follows {
		s.standby.Store(s.states.standby)
		s.saveInitialRole()
		s.background = append(s.background, s.watchRole)
	}
	return nil
}

// replicationRoute returns the route from which the standbys of this region read.
func (s *stack) replicationRoute() route {
	pattern := "POST " + source.Path
	engine := s.engine
	s.changes = &feed.Reporter{
		Clock:   s.clock,
		Changed: engine.Shards().ChangedSince, Deletions: s.states.deletions,
		First: func(ctx context.Context) int64 { return firstSample(ctx, engine, s.clock.Now(), s.retention.Longest()) },
	}
	var forOtherSite func(map[string][]byte)
	if s.duties.Pairs {
		forOtherSite = func(records map[string][]byte) { s.alertmanager.ForOtherSite(records, s.states.alerting) }
	}
	changes := source.New(source.Options{
		Region: s.cfg.RegionName(), Reporter: s.changes, Metadata: engine.Metadata,
		Store: s.feedStore(), Poller: s.newPoller,
		Exemplars: func(ctx context.Context, mint, maxt int64) ([]frame.ExemplarSeries, error) {
			return engine.Exemplars(coverage.Begin(ctx, coverage.Query), mint, maxt, []*labels.Matcher{})
		},
		Groups: s.readGroups, ClusterID: s.clusterID, TooOld: s.monitor.NoteOldPeer,
		Followed: s.recordStandby, ForOtherSite: forOtherSite,
		Retention: s.retention.Raw, Logger: s.logger,
	})
	if !s.duties.Mirrors {
		s.source = changes
		return route{pattern, changes}
	}

	return route{pattern, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(source.TakeoverHeader) == "" || !s.site.Load().ServesSuccessor() {
			http.Error(w, "this node belongs to a standby of the region, and a standby can't be followed", http.StatusConflict)
			return
		}
		changes.ServeHTTP(w, r)
	})}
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

// followerOptions returns those that are known before the node has joined its cluster.
func (s *stack) followerOptions() standby.Options {
	opts := standby.Options{
		Clock:  s.clock,
		Region: s.cfg.RegionName(), Appender: s.appender, Delete: func(ctx context.Context, d *feed.Deletion) error { return s.erase(ctx, d.Mint, d.Maxt, d.Matchers...) },
		Store: s.feedStore(), Logger: s.logger, Registerer: s.registry,
		Name: cmp.Or(s.cfg.Cluster.Name, s.cfg.Name), Groups: s.knownGroups,
		Retention:   s.feedRetention,
		RegexLimits: s.engine.RegexLimits(),
		TooOld:      s.monitor.NoteOldPeer,
	}
	s.replication.Configure(&opts)
	return opts
}

func (n *Node) followSettings(c *config.Follow) standby.Settings {
	return standby.Settings{URLs: c.URLs, Client: n.regionClient(c.HTTPClient, "barograph.follow"), Every: c.Interval(), Rate: c.BytesPerSecond()}
}

// runStandby replicates the primary, and pages when that fails.
func (s *stack) runStandby(c *scope) error {
	own, opts := s.site.Load(), s.followerOptions()
	opts.ClusterID, opts.Target, opts.Mirror = s.clusterID(), own.Target, own.Mirror
	opts.Delete, opts.OwnDeletions = s.replicateDeletion, own.OwnDeletions
	opts.LossNoticed = s.lastLoss.Noticed
	f := standby.New(opts)
	own.Attach(f)
	s.watchConfig(func(file *config.File) {
		if follow := file.Follow(); follow != nil { // Otherwise the node is a standby until its restart.
			f.Set(s.followSettings(follow))
		}
	})

	c.run(f.Run)
	c.run(s.notifier.Run)
	c.run(s.pageOutside)
	return nil
}

// allowed replaces the routes that store something by refusals if the node belongs to a standby.
func (n *Node) allowed(routes []route) []route {
	if n.duties.Pairs {
		for i, r := range routes {
			routes[i] = n.primaryOnly(r)
		}
	}
	if n.duties.Ingests {
		return routes
	}
	routes = slices.DeleteFunc(routes, func(r route) bool { return effectOf(r.pattern) == access.Stores })
	for _, r := range access.Routes() {
		if r.Port == access.MainPort && r.Effect == access.Stores {
			routes = append(routes, route{r.Pattern, http.HandlerFunc(n.refuseWrite)})
		}
	}
	return routes
}

func (n *Node) refuseWrite(w http.ResponseWriter, r *http.Request) {
	server.Unavailable(w, "copy", "This node belongs to a standby, which accepts no writes. Write to the primary"+n.atPrimary(r)+".")
}

// atPrimary returns " at " and the URL of the primary, if that is known and the user may see it.
func (n *Node) atPrimary(r *http.Request) string {
	if url := n.site.Load().PrimaryURL(); url != "" && n.guard.MayReadStatus(r) {
		return " at " + url
	}
	return ""
}

// eraser deletes the samples of matching series in a span of time.
type eraser func(ctx context.Context, mint, maxt int64, ms ...*labels.Matcher) error

// deleteSeries deletes samples, and has the standbys of this region do the same. It returns an *api.AheadError if it has deleted them
// only up to the present, although there may be later ones.
func (s *stack) deleteSeries(ctx context.Context, mint, maxt int64, ms ...*labels.Matcher) error {
	s.deleting.Add(1)
	defer s.deleting.Add(-1)
	began := s.clock.Now() // A backup that is written during the deletion may already lack the samples.

	// A standalone node could delete the later samples too, but it keeps them while its copies do. Otherwise a repeat that comes too
	// early would find nothing, and succeed.
	ahead := s.checkAhead(ctx, began, series.Span{Mint: mint, Maxt: maxt}, ms)
	if ahead != nil {
		maxt = s.clock.Now().UnixMilli()
		if mint > maxt {
			return ahead
		}
	}

	if err := s.erase(ctx, mint, maxt, ms...); err != nil {
		return err
	}
	if err := s.replication.RecordDeletion(ctx, began, feed.Deletion{Mint: mint, Maxt: maxt, Matchers: ms}); err != nil || ahead == nil {
		return err
	}
	return ahead
}

// isDeleting reports whether samples may be missing because of a deletion that is not recorded yet.
func (s *stack) isDeleting() bool {
	return s.deleting.Load() > 0 || s.member != nil && s.member.replicas.DeletionUnderWay()
}

// replicateDeletion repeats a deletion of the primary. If this site has backups from its own time as the primary, it records the
// deletion, since they would otherwise keep the samples as lost ones.
func (s *stack) replicateDeletion(ctx context.Context, d *feed.Deletion) error {
	began := s.clock.Now()
	if err := s.erase(ctx, d.Mint, d.Maxt, d.Matchers...); err != nil {
		return err
	}
	if s.states.backup.Cursor().Number == 0 {
		return nil
	}
	return s.replication.RecordDeletion(ctx, began, feed.Deletion{Span: d.Span, Matchers: d.Matchers, Replicated: true})
}

// firstSample returns a time before which there are no samples, to the day.
func firstSample(ctx context.Context, e *querier.Engine, now time.Time, longest time.Duration) int64 {
	const day = 24 * time.Hour
	ctx = coverage.Begin(ctx, coverage.Feed)
	whole := e.Whole()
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
	return feed.Store{Read: s.engine.Shards().Read, Coverage: s.retainedCoverage, Active: s.db.Active}
}

// retainedCoverage is feed.Store.Coverage.
func (s *stack) retainedCoverage() coverage.Coverage {
	from := s.retainedFrom()
	return s.engine.Coverage(math.MinInt64, math.MaxInt64).Filter(func(m coverage.Missing) bool { return m.Maxt >= from })
}

func (s *stack) feedRetention() feed.Retention {
	r := s.retention.InForce()
	return feed.Retention{Samples: time.Duration(r.Time), Longest: r.Longest()}
}
