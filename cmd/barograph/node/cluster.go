package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/recovery"
	"github.com/barograph-db/barograph/cluster/replica"
	"github.com/barograph-db/barograph/cluster/replica/deletions"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/cluster/throttle"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/ingest/dedup"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/replication"
	"github.com/barograph-db/barograph/ingest/replication/stream"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/ingest/share/lists"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/leaf/wire"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// maxDamages is the maximum number of reports of corrupt parts that wait to be processed.
const maxDamages = 64

// member has the parts that only a node in a cluster has.
type member struct {
	db       *storage.DB
	cluster  *cluster.Cluster
	writes   *replication.Replicator
	replicas *replica.Manager
	engine   *querier.Engine // set by serve
	pairs    *dedup.Table    // used by all nodes, including those that do not deduplicate HA pairs
	sharing  *share.Sharing
	pushes   *push.Cluster
	view     atomic.Pointer[plan.View]
}

// openMember builds the node's part in its cluster. It starts nothing. isNew is true if the node has just got its ID.
func (s *stack) openMember(id placement.NodeID, isNew bool) (_ *member, err error) {
	flags := s.cfg.Cluster
	m := &member{db: s.db, pairs: dedup.NewTable()}
	deleted, pushed, states := deletions.NewState(), lists.NewState(), s.states.byName()
	states[dedup.StateName], states[deletions.Name], states[lists.StateName] = m.pairs, deleted, pushed
	m.cluster, err = cluster.New(cluster.Options{
		Name: flags.Name, Node: placement.Node{ID: id, Name: s.cfg.Name, Zone: flags.Zone, Weight: flags.Weight},
		Region: flags.Region, Software: version.Version, Protocol: s.cfg.protocol,
		Join: flags.Join, BootstrapExpect: flags.BootstrapExpect, ReplaceByName: flags.ReplaceByName,
		GossipAddress: flags.GossipAddress, RPCAddress: flags.RPCAddress, AdvertiseHost: flags.AdvertiseHost,
		Shards: s.newClusterShards(s.db), Factor: flags.ReplicationFactor, Hold: time.Duration(flags.HoldTime),
		Reseed: func(state string, request recovery.Request) {
			if state == deletions.Name {
				deleted.ContinueAfter(max(request.Deleted, s.db.Deleted()))
			}
			s.reseed(s.states, state, request)
		},
		States: states, Standby: s.standbyStatus, Upgrade: s.upgradeStatus, Cached: s.cachedVersion, Scattered: s.cfg.createAs020,
		Repairing: func() bool { return m.replicas.Repairing() }, HasSamples: hasSamples(s.db),
		Trust: s.trust, Dir: s.cfg.Storage.Path, FS: s.cfg.disk, Now: s.cfg.clock, Clock: s.clock, Network: s.cfg.network,
		Logger: s.logger, Registerer: s.registry, RaftPaused: &s.raftPaused,
	})
	if err != nil {
		return nil, fmt.Errorf("--cluster.name=%s: %w", flags.Name, err)
	}
	if err := s.shareFitness(m.cluster); err != nil {
		return nil, err
	}

	m.sharing, err = share.NewSharing(share.Options{
		Peers: m.cluster, Lists: pushed, MaxScrapers: func() int { return s.file.Load().Barograph.Scrape.Nodes },
		Fit: s.fitness.Fit, Logger: s.logger, Registerer: s.registry,
	})
	if err != nil {
		return nil, err
	}
	m.pushes = push.NewCluster(m.cluster, m.sharing, pushed, func() bool { return m.writes.Router.Isolated() })

	m.writes, err = replication.Open(replication.Options{
		Cluster: m.cluster, Store: s.db, Append: s.storeOf(s.db), Code: codeOf, Fit: s.fitness.Fit, Admission: s.admission, Limits: s.limits,
		NewID: isNew, MaxAhead: s.options.Limits.MaxFuture(), MaxHintBytes: int64(flags.OutboxSize),
		Dir: s.cfg.Storage.Path, FS: s.cfg.disk, Clock: s.clock, Logger: s.logger, Registerer: s.registry,
	})
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, m.writes.Close())
		}
	}()

	m.replicas, err = replica.Open(replica.Options{
		Cluster: m.cluster, Store: replicaStore{s.db, s.cfg.dropped}, Hints: m.writes.Outbox, Writes: m.writes, Retention: s.retention,
		Deletions: deleted, LatestLoss: s.lastLoss, Damage: s.damages,
		Start:  replica.Start{NewID: isNew, Empty: !hasSamples(s.db), ExpectsFiles: s.expectsFiles, WithoutHorizon: s.afterUnmarkedRelease},
		OnView: m.setView, Expired: s.states.retention.History, Excused: s.fitness.Absent,
		MaxAhead: s.options.Limits.MaxFuture(), DropHold: s.cfg.dropHold, Shards: flags.Shards, MinShardBits: storage.DefaultShardBits,
		Throttle: throttle.NewYielding(int64(flags.MoveRate), s.admission.Slowdown),
		Dir:      s.cfg.Storage.Path, FS: s.cfg.disk, Clock: s.clock, Logger: s.logger, Registerer: s.registry, GivenUp: s.metrics.givenUp,
	})
	if err != nil {
		return nil, err
	}
	m.writes.Replicas = m.replicas
	return m, s.setMember(m)
}

// serve registers the methods that other nodes call.
func (m *member) serve(engine *querier.Engine) error {
	m.engine = engine
	m.writes.Serve()
	for name, handler := range engine.Server().Handlers() {
		m.cluster.Handle(rpc.Method{Name: name, Class: rpc.Bulk}, func(ctx context.Context, from rpc.Identity, s rpc.Stream) error {
			return handler(querier.AskedBy(ctx, querier.Asker{Node: from.Node}), s)
		})
	}
	return m.replicas.Serve(engine.Shards())
}

// run takes part in the cluster until ctx ends, or a part fails.
func (m *member) run(ctx context.Context, monitor *problems.Monitor) error {
	shareWork := func(ctx context.Context) error {
		select {
		case <-m.replicas.Joined():
			return m.sharing.Run(ctx)
		case <-ctx.Done():
			return nil
		}
	}
	err := m.replicas.Run(ctx, monitor.PublishHealth, shareWork)
	return errors.Join(err, m.writes.Close())
}

// setView gives the query planner a new view of the cluster.
func (m *member) setView(v replica.View) {
	m.view.Store(new(plan.NewView(plan.Cluster{
		Placement: v.Placement, Self: m.cluster.Self(), Alive: m.cluster.Alive, Silent: m.replicas.Silent,
		Gaps: v.Gaps, Lost: v.Lost, Last: m.view.Load(),
	})))
}

// querier returns the options with which the querier reaches the other nodes.
func (m *member) querier(fit func(placement.NodeID) bool) querier.Cluster {
	return querier.Cluster{
		Self: m.cluster.Self(), Placement: m.cluster.Placement, Fit: fit,
		View: func() plan.View {
			m.replicas.RefreshView()
			return *m.view.Load()
		},
		CatchUp: func(ctx context.Context, from plan.Node, epoch uint64) (plan.View, error) {
			if err := m.cluster.CatchUp(ctx, from.ID, epoch); err != nil {
				return plan.View{}, err
			}
			m.replicas.UpdateView()
			return *m.view.Load(), nil
		},
		Reach: func(n plan.Node) (leaf.Node, error) {
			return wire.NewRemote(func(ctx context.Context, method string) (wire.ClientConn, error) {
				return m.cluster.Open(ctx, n.ID, method)
			}), nil
		},
	}
}

// watched returns the parts that the node's Monitor reads.
func (m *member) watched() *problems.Member {
	parts := m.replicas.Parts()
	return &problems.Member{
		Cluster: m.cluster, DB: m.db, Sharing: m.sharing, Outbox: m.writes.Outbox, MaxHintBytes: m.writes.MaxHintBytes, View: m.view.Load,
		Gaps: parts.Gaps, Repairer: parts.Repairer, Horizon: parts.Horizon, Rescue: parts.Rescue,
	}
}

// mayDrop is storage.Options.MayDrop. The storage opens before the member.
func (n *Node) mayDrop(before int64) (allowed int64) {
	if n.cfg.Cluster.Name == "" {
		return before
	}
	if m := n.membership.Load(); m != nil {
		return m.replicas.MayDrop(before)
	}
	return math.MinInt64
}

// codeOf returns the code that a sender gets for an error of the storage.
func codeOf(err error) stream.Code {
	if errors.Is(err, storage.ErrFull) {
		return stream.Full
	}
	return stream.Unavailable
}

// replicaStore implements replica.Store.
type replicaStore struct {
	*storage.DB
	dropped func() // see Config.dropped
}

func (s replicaStore) Receive(ctx context.Context, set chunk.SeriesSet) error {
	_, err := s.DB.Receive(ctx, set)
	return err
}

func (s replicaStore) Mend(ctx context.Context, set chunk.SeriesSet, sel series.Selector) (int64, error) {
	info, err := s.DB.Mend(ctx, set, sel)
	return info.Samples, err
}

func (s replicaStore) DropShards(ctx context.Context, shards *series.ShardSet, before uint32) error {
	if s.dropped != nil {
		defer s.dropped()
	}
	return s.DB.DropShards(ctx, shards, before)
}
