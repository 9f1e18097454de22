package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/replica/deletions"
	"github.com/barograph-db/barograph/cluster/replica/gaps"
	"github.com/barograph-db/barograph/cluster/replica/horizon"
	"github.com/barograph-db/barograph/cluster/replica/losses"
	"github.com/barograph-db/barograph/cluster/replica/move"
	"github.com/barograph-db/barograph/cluster/replica/repair"
	"github.com/barograph-db/barograph/cluster/replica/rescue"
	"github.com/barograph-db/barograph/storage/series"
)

// Manager keeps the replicas of this node complete.
type Manager struct {
	opts    Options
	self    placement.NodeID
	cluster *cluster.Cluster
	store   Store
	reader  ShardReader // set by Serve

	tracker  *gaps.Tracker
	detector *losses.Detector
	repairer *repair.Repairer
	horizon  *horizon.Tracker
	guard    *rescue.Guard
	deleter  *deletions.Deleter
	mover    *move.Mover // set by Serve

	joined   chan struct{} // closed when the node has its place in the cluster
	dropping chan struct{} // holds a value while shards are being dropped

	publishing sync.Mutex // held while gaps are published, so that older ones never replace newer ones
	viewing    sync.Mutex // held while a View is made, for the same reason
	viewed     atomic.Pointer[viewVersion]

	// silentPeers is what reconcile has published last; nil before the first time.
	silentPeers *[]placement.NodeID
}

// Open reads the saved state of the replicas, and opens gaps for what the storage has lost. It starts nothing.
func Open(opts Options) (_ *Manager, err error) {
	c := opts.Cluster
	m := &Manager{
		opts: opts, self: c.Self(), cluster: c, store: opts.Store,
		joined: make(chan struct{}), dropping: make(chan struct{}, 1),
	}

	m.horizon = horizon.Open(horizon.Options{
		Peers: c, Oldest: m.store.OldestRetained, Retention: opts.Retention.Longest,
		SizeLimited: opts.Retention.MaxBytes() > 0, JustUpgraded: opts.Start.WithoutHorizon,
		ExpectsFile: opts.Start.ExpectsFiles, ReportedLoss: opts.LatestLoss.ReportedBefore(),
		Dir: opts.Dir, FS: opts.FS, Clock: opts.Clock, Logger: opts.Logger,
	})
	c.OnRemoval(m.horizon.Removed)
	m.guard = rescue.Open(rescue.Options{
		Self: m.self, Placement: c.Placement, Newest: c.Newest, LossesAfter: m.horizon.LossesAfter, Store: guardedStore{m},
		Empty: opts.Start.Empty, Dir: opts.Dir, FS: opts.FS, Logger: opts.Logger,
	})

	m.tracker, err = gaps.New(gaps.Options{
		Self: m.self, Placement: c.Placement, Fenced: c.Fenced, Heartbeats: opts.Writes.Heartbeats,
		Lost:     func(s series.Span) error { return m.repairer.Lacks(repair.Gap{From: s.Mint, To: s.Maxt}) },
		MaxAhead: opts.MaxAhead, Created: opts.Start.NewID,
		Dir: opts.Dir, FS: opts.FS, Clock: opts.Clock, Logger: opts.Logger,
	})
	if err != nil {
		return nil, err
	}
	if err := m.openDeleter(); err != nil {
		return nil, err
	}
	if err := m.openRepairer(); err != nil {
		return nil, err
	}

	// The detector comes last, because it gives the repairer its gaps at once.
	m.detector, err = losses.Open(losses.Options{
		Peers: c, IsNew: opts.Start.NewID, Store: m.store, Hints: opts.Hints, Repairer: m.repairer, GapsChanged: m.announceGaps,
		Now: c.Now, LastRun: m.tracker.LastRun(), MaxAhead: opts.MaxAhead,
		Dir: opts.Dir, FS: opts.FS, Logger: opts.Logger, Registerer: opts.Registerer,
	})
	if err != nil {
		return nil, err
	}
	return m, nil
}

// Serve registers the methods that other nodes call, and gives the Manager the means to copy from them. The reader can't be an
// option, since it needs the Manager's views.
func (m *Manager) Serve(reader ShardReader) (err error) {
	m.reader = reader
	m.repairer.Register(m.cluster)
	m.mover, err = move.New(move.Options{
		Self: m.self, Cluster: m.cluster, Replica: fillingReplica{m}, Retention: m.opts.Retention.Longest, Throttle: m.opts.Throttle,
		Dir: m.opts.Dir, FS: m.opts.FS, Clock: m.opts.Clock, Logger: m.opts.Logger, Registerer: m.opts.Registerer,
	})
	return err
}

// Run runs the cluster, and keeps the replicas complete until ctx ends. It also runs the given jobs, so that the first failure of
// any part stops all of them at once: a node must not go on gossiping without its write streams.
func (m *Manager) Run(ctx context.Context, beside ...func(context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	start := func(jobs ...func(context.Context) error) {
		for _, job := range jobs {
			group.Go(func() error { return job(ctx) })
		}
	}

	// Other nodes must get the saved gaps with this node's first gossip state.
	m.publishGaps()

	// They write to this node, and ask it for their stamps, as soon as a placement has it.
	start(m.cluster.Run, m.reconcile, m.detector.Run)
	start(beside...)

	// Everything that copies or drops samples waits until the node knows what it lacks.
	group.Go(func() error {
		if err := m.join(ctx); err != nil {
			return err
		}
		start(m.horizon.Run, m.guard.Run, m.deleter.Run, m.mover.Run, m.dropMovedShards, m.repairer.Run, m.watchDamage)
		return nil
	})

	// An error counts only if it is why the jobs have stopped.
	_ = group.Wait()
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}

// join waits for this node's place in the cluster, and makes up for what has happened while it was down.
func (m *Manager) join(ctx context.Context) error {
	if err := m.cluster.Wait(ctx); err != nil {
		return err
	}
	m.adoptShards()
	m.detector.Wait(ctx)

	// The snapshot comes first, because catching up with deletions may drop shards. After a failure the node starts anyway, and
	// the guard retries.
	_ = m.guard.Check(ctx)
	m.deleter.CatchUp(ctx)

	// The first query must know the gaps that other nodes have reported.
	m.UpdateView()
	close(m.joined)
	return nil
}

// adoptShards gives the data directory the shards of the cluster that the node has joined. A directory drops only whole shards of
// its own, so with fewer of them moves would free no disk space. It must be called before the node copies any shard.
func (m *Manager) adoptShards() {
	p := m.cluster.Placement()
	if flag := m.opts.Shards; flag != 0 && flag != len(p.Shards) {
		m.opts.Logger.Warn("Ignoring --cluster.shards: the number of shards of an existing cluster can't be changed",
			"flag", flag, "shards", len(p.Shards))
	}

	err := m.store.SetShardBits(max(p.Bits, m.opts.MinShardBits))
	if bits := m.store.ShardBits(); err != nil && bits < p.Bits {
		m.opts.Logger.Warn("The data directory has fewer shards than the cluster, so shards that move away may free no disk space. "+
			"If other nodes have replicas of all its shards, stop the node, remove store/ and wal/, and start it to copy them again",
			"directory", 1<<bits, "shards", len(p.Shards), "err", err)
	}
}

// reconcile brings the write path, the published gaps and the View up to date whenever something changes, until ctx ends.
func (m *Manager) reconcile(ctx context.Context) error {
	check, save := time.NewTicker(gaps.UpdateInterval), time.NewTicker(gaps.SaveInterval)
	defer check.Stop()
	defer save.Stop()
	defer m.tracker.Save()

	var (
		clusterChanged <-chan struct{}
		published      uint64 // the number of the tracker's changes that gossip has
	)
	for isOutdated := true; ; {
		if isOutdated {
			clusterChanged = m.cluster.Changed() // Taken first, so that no change during the update is missed.
			m.applyClusterState(ctx)
		}

		// Queries update the tracker too, so it may have changed in any round.
		if changes := m.tracker.Changes(); changes != published {
			m.publishGaps()
			published = changes
		}
		if m.tracker.Unsaved() {
			m.tracker.Save()
		}

		isOutdated = true
		select {
		case <-clusterChanged:
		case <-m.opts.Writes.PeerStopped():
		case <-m.opts.Hints.Wake():
			m.publishGaps()
		case <-m.repairer.Wake():
			m.publishGaps()
		case <-check.C:
			isOutdated = m.tracker.Update()
			m.opts.Writes.FetchNewerPlacement(ctx)
		case <-save.C:
			isOutdated = false
			m.tracker.Save()
			m.opts.Writes.AnnouncePlacement() // It may have failed before because the disk was full.
		case <-ctx.Done():
			return nil
		}
	}
}

// applyClusterState adapts this node to the current placement and gossip.
func (m *Manager) applyClusterState(ctx context.Context) {
	p := m.cluster.Placement()
	if p == nil {
		return
	}
	m.opts.Writes.SetPlacement(ctx, p)

	// The tracker remembers which nodes have hints for this one, in case they disappear before they have delivered them.
	for _, g := range m.cluster.Gaps() {
		if g.Node == m.self {
			m.tracker.NoteHints(g.By, g.Gap)
		}
	}
	m.tracker.Update()
	if p.Forwarding {
		m.exchangePeerReports()
	}

	m.updateView(p)
	m.opts.Writes.ForgetRemovedNodes()
}

// exchangePeerReports shares with the other nodes which peers are silent, and asks to be released from former replicas.
func (m *Manager) exchangePeerReports() {
	m.tracker.SetReports(m.cluster.Silent(), m.cluster.Alive)
	err := m.cluster.HandOff(m.opts.Hints.HasGap)

	silent := m.tracker.SilentPeers()
	if m.silentPeers == nil || !slices.Equal(silent, *m.silentPeers) {
		m.silentPeers = &silent
		err = errors.Join(err, m.cluster.PublishSilent(silent))
	}
	if err != nil {
		m.opts.Logger.Error("Could not publish the state of this node's peers", "err", err)
	}
}

// Joined returns a channel that is closed when the node has its place in the cluster, and knows what it lacks.
func (m *Manager) Joined() <-chan struct{} { return m.joined }

// Parts are the parts of a Manager whose state a node reports.
type Parts struct {
	Gaps     *gaps.Tracker
	Repairer *repair.Repairer
	Horizon  *horizon.Tracker
	Rescue   *rescue.Guard
}

// Parts returns the parts. The caller may only read their state.
func (m *Manager) Parts() Parts {
	return Parts{Gaps: m.tracker, Repairer: m.repairer, Horizon: m.horizon, Rescue: m.guard}
}
