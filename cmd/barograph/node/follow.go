package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/cmd/barograph/server"
	"github.com/barograph-db/barograph/ingest/follow"
	"github.com/barograph-db/barograph/ingest/follow/source"
	"github.com/barograph-db/barograph/ingest/follow/wire"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage"
	stamps "github.com/barograph-db/barograph/storage/changes"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// followProtocol is the version of the protocol between nodes from which on a node can read how far a copy is.
	followProtocol = 6
)

// openReplication builds both sides of the replication to a standby, and the routes that change the cluster's role.
func (s *stack) openReplication(*scope) error {
	s.routes = append(append(s.routes, s.followable()), s.roleRoutes()...)
	if s.follows {
		s.copied.Store(s.states.standby)
		s.background = append(s.background, func(ctx context.Context) error { return s.watchRole(ctx, s.states.standby) })
	}
	return nil
}

func (s *stack) proposeCopy(ctx context.Context, command []byte) ([]byte, error) {
	if s.states.standby.Mark().Number == 0 && !s.peers.AllSpeak(followProtocol) { // Else all have read one already.
		return nil, errOlderNodes
	}
	return s.peers.Propose(ctx, follow.StateName, command)
}

// followable returns the route by which a copy of this region reads it.
func (s *stack) followable() route {
	pattern := "POST " + source.Path
	if s.isStandby {
		if s.member != nil {
			s.member.serveStored()
		}
		return route{pattern, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "this node belongs to a copy of the region, and a copy can't be followed", http.StatusConflict)
		})}
	}
	engine := s.engine
	return route{pattern, s.limitBody(source.New(source.Options{
		Region: s.cfg.RegionName(),
		Changed: func(ctx context.Context, before map[placement.NodeID]stamps.Stamp) (source.Changed, error) {
			c, err := engine.ChangedSince(ctx, before)
			return source.Changed(c), err
		},
		Store: source.Store{Read: engine.Raw, Active: s.db.Active}, Poller: func() source.Poller { return &poller{s.db.NewPoller(), engine} },
		Metadata: engine.Metadata, Deletions: func() *source.Deletions { return s.states.deletions },
		First: func(ctx context.Context) int64 { return firstSample(ctx, engine, s.options.Retention.Longest()) },
		Exemplars: func(ctx context.Context, mint, maxt int64) ([]frame.ExemplarSeries, error) {
			return engine.Exemplars(ctx, mint, maxt, []*labels.Matcher{})
		},
		Retention: time.Duration(s.options.Retention.Time), Logger: s.logger,
	}))}
}

// poller polls the storage of this node for the shards that it would be read for.
type poller struct {
	*storage.Poller
	engine *querier.Engine
}

// Poll implements source.Poller.
func (p *poller) Poll(shards *series.ShardSet, mint, maxt int64, known func(series.Ref) bool, visit source.Visit) (*series.ShardSet, error) {
	own := p.engine.Own(shards, mint, maxt)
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
	opts := follow.Options{
		Region: s.cfg.RegionName(), Appender: s.appender, Delete: func(ctx context.Context, d *wire.Deletion) error { return s.erase(ctx, d.Mint, d.Maxt, d.Matchers...) },
		Store: source.Store{Read: s.engine.Raw, Active: s.db.Active}, Logger: s.logger, Registerer: s.registry,
		Retention: follow.Retention{Samples: time.Duration(s.options.Retention.Time), Longest: s.options.Retention.Longest()},
	}
	opts.State, opts.Propose = s.states.standby, s.proposeCopy
	opts.Leads, opts.Complete = func() bool { return peers.IsLeader(s.peers) }, func() error { return nil }
	opts.Import = func(ctx context.Context, of wire.Stretch, blocks [][]byte) error {
		return mend(ctx, s.db, of, wire.StoredIn(blocks))
	}
	if s.member != nil {
		opts.Complete, opts.Import = s.member.complete, s.member.storeOld
	}
	f := follow.New(opts)
	s.follow(func(file *config.File) {
		if c := file.Follow(); c != nil { // Otherwise the node is a copy until its restart.
			f.Set(follow.Settings{
				URLs: c.URLs, Client: s.regionClient(c.HTTPClient, "barograph.follow"), Every: c.Interval(), Rate: c.BytesPerSecond(),
			})
		}
	})
	c.run(f.Run)
	return nil
}

// copyStatus returns how far this cluster is as a copy, or when it was promoted; nil if it has no barograph.follow.
func (n *Node) copyStatus() *cluster.CopyStatus {
	state := n.copied.Load()
	if state == nil {
		return nil
	}
	m := state.Mark()
	if !n.isStandby {
		return &cluster.CopyStatus{Region: n.cfg.RegionName(), Promoted: time.UnixMilli(n.role.Promoted).UTC()}
	}
	s := &cluster.CopyStatus{Region: n.cfg.RegionName(), OwedSeconds: int64(m.Lacks().Seconds())}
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

var errOlderNodes = errors.New("some nodes of this cluster run a release that can't belong to a copy, or have not been seen since the start: upgrade or remove them")

// allowed replaces the routes that store something by refusals if the node belongs to a copy.
func (n *Node) allowed(routes []route) []route {
	if !n.isStandby {
		return routes
	}
	routes = slices.DeleteFunc(routes, func(r route) bool { return posts[r.pattern] == stores })
	for pattern, effect := range posts {
		if effect == stores {
			routes = append(routes, route{pattern, http.HandlerFunc(refuseWrite)})
		}
	}
	return routes
}

func refuseWrite(w http.ResponseWriter, _ *http.Request) {
	server.Unavailable(w, "copy", "This node belongs to the copy of a region, which stores only what the region has. Write to the region itself.")
}

// eraser deletes the samples of matching series in a span of time.
type eraser func(ctx context.Context, mint, maxt int64, ms ...*labels.Matcher) error

// deleteSeries deletes samples, and has the standbys of this region do the same.
func (s *stack) deleteSeries(ctx context.Context, mint, maxt int64, ms ...*labels.Matcher) error {
	if err := s.erase(ctx, mint, maxt, ms...); err != nil {
		return err
	}
	now := time.Now()
	if maxt = min(maxt, now.UnixMilli()); mint > maxt || !s.peers.AllSpeak(followProtocol) {
		return nil
	}
	command := source.Record(now, wire.Deletion{Span: series.Span{Mint: mint, Maxt: maxt}, Matchers: ms})
	if _, err := s.peers.Propose(ctx, source.DeletionsName, command); err != nil {
		return fmt.Errorf("the samples are deleted here, but copies of this region may keep them; repeat the request: %w", err)
	}
	return nil
}
