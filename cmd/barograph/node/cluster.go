package node

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/version"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/completeness"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/recovery"
	"github.com/barograph-db/barograph/cluster/replica/deletions"
	"github.com/barograph-db/barograph/cluster/replica/gaps"
	"github.com/barograph-db/barograph/cluster/replica/horizon"
	"github.com/barograph-db/barograph/cluster/replica/move"
	"github.com/barograph-db/barograph/cluster/replica/repair"
	"github.com/barograph-db/barograph/cluster/replica/rescue"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/cluster/throttle"
	"github.com/barograph-db/barograph/cmd/barograph/internal/losses"
	"github.com/barograph-db/barograph/cmd/barograph/problems"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/dedup"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/replication/forward"
	"github.com/barograph-db/barograph/ingest/replication/gather"
	"github.com/barograph-db/barograph/ingest/replication/outbox"
	"github.com/barograph-db/barograph/ingest/replication/router"
	"github.com/barograph-db/barograph/ingest/replication/stream"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/ingest/share/lists"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/leaf/wire"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	framesMethod = "ingest.frames"
	outboxDir    = "outbox"
	// outboxSegments is the minimum number of segments in an outbox, so that it discards only a small part at a time.
	outboxSegments = 8
)

// member is the node's part in its cluster.
type member struct {
	expired   func() expiry.History
	node      *Node
	db        *storage.DB
	cluster   *cluster.Cluster
	pairs     *dedup.Table // used by all nodes, including those that do not deduplicate HA pairs
	sharing   *share.Sharing
	pushes    *push.Cluster
	outbox    *outbox.Outbox
	room      int64 // maximum bytes in the outbox for each other node
	router    *router.Router
	forwarder *forward.Forwarder
	writer    *ingest.Writer // set before run
	placed    chan struct{}  // closed when the node has its place in the cluster
	beats     *stream.Beats
	senders   *stream.Senders
	receiver  *stream.Receiver
	mover     *move.Mover
	repairer  *repair.Repairer
	throttle  *throttle.Throttle // shared by mover and repairer
	engine    *querier.Engine    // set by serve
	lacking   *gaps.Tracker
	losses    *losses.Detector
	horizon   *horizon.Tracker
	lastLoss  *losses.Latest
	rescue    *rescue.Guard
	dropper   move.Dropper
	dropping  chan struct{} // holds a value while shards are being dropped
	deleter   *deletions.Deleter
	view      atomic.Pointer[plan.View]
	seen      atomic.Uint64  // number of changes that view includes
	seeing    sync.Mutex     // held while a view is created, so that an older view never replaces a newer one
	gossiping sync.Mutex     // held while gaps are published, so that older ones never replace newer ones
	running   sync.WaitGroup // senders, deliveries and questions to other nodes
	asking    atomic.Bool    // set while a node is asked for a newer placement

	mu struct {
		sync.Mutex
		peers map[placement.NodeID]*peer
	}
	peerEnded chan struct{} // receives when a peer was removed from the map
	// silentPeers is what follow has published last; nil before the first time.
	silentPeers *[]placement.NodeID
}

// openMember prepares the node's part in its cluster. It starts nothing. made is true if the node has just got its ID.
func (n *Node) openMember(db *storage.DB, lastLoss *losses.Latest, id placement.NodeID, made bool, common states) (_ *member, err error) {
	c := n.cfg.Cluster
	r := &member{node: n, db: db, lastLoss: lastLoss, throttle: throttle.NewYielding(int64(c.MoveRate), n.admission.Slowdown), pairs: dedup.NewTable()}
	r.dropping = make(chan struct{}, 1)
	deleted, pushed, all := deletions.NewState(), lists.NewState(), common.byName()
	all[dedup.StateName], all[deletions.Name], all[lists.StateName] = r.pairs, deleted, pushed
	r.mu.peers, r.peerEnded, r.placed = map[placement.NodeID]*peer{}, make(chan struct{}, 1), make(chan struct{})
	if r.cluster, err = cluster.New(cluster.Options{
		Name: c.Name, Node: placement.Node{ID: id, Name: n.cfg.Name, Zone: c.Zone, Weight: c.Weight},
		Region: c.Region, Software: version.Version, Protocol: n.cfg.protocol, Join: c.Join, BootstrapExpect: c.BootstrapExpect, ReplaceByName: c.ReplaceByName,
		GossipAddress: c.GossipAddress, RPCAddress: c.RPCAddress, AdvertiseHost: c.AdvertiseHost,
		Shards: n.newClusterShards(db), Factor: c.ReplicationFactor, Hold: time.Duration(c.HoldTime),
		Reseed: func(state string, request recovery.Request) {
			if state == deletions.Name {
				deleted.ContinueAfter(max(request.Deleted, db.Deleted()))
			}
			n.reseed(common, state, request)
		},
		States:     all,
		Standby:    n.standbyStatus,
		Upgrade:    n.upgradeStatus,
		Cached:     n.cachedVersion,
		Scattered:  n.cfg.createAs020,
		Repairing:  r.repairing,
		HasSamples: hasSamples(db),
		Trust:      n.trust, Dir: n.cfg.Storage.Path, FS: n.cfg.disk, Now: n.cfg.clock, Clock: n.clock, Network: n.cfg.network,
		Logger: n.logger, Registerer: n.registry, RaftPaused: &n.raftPaused,
	}); err != nil {
		return nil, fmt.Errorf("--cluster.name=%s: %w", c.Name, err)
	}
	if err := n.shareFitness(r.cluster); err != nil {
		return nil, err
	}
	r.openHorizon()
	r.openRescue()
	if r.sharing, err = share.NewSharing(share.Options{
		Peers: r.cluster, Lists: pushed, MaxScrapers: func() int { return n.file.Load().Barograph.Scrape.Nodes },
		Fit: n.fitness.Fit, Logger: n.logger, Registerer: n.registry,
	}); err != nil {
		return nil, err
	}
	r.pushes = push.NewCluster(r.cluster, r.sharing, pushed, func() bool { return r.router.Isolated() })
	kept := outbox.Options{
		Dir: filepath.Join(n.cfg.Storage.Path, outboxDir), FS: n.cfg.disk, MaxBytes: int64(c.OutboxSize),
		Logger: n.logger, Registerer: n.registry,
	}
	kept.EnsureDefaults()
	kept.SegmentBytes = min(kept.SegmentBytes, max(1, kept.MaxBytes/outboxSegments))
	r.room = kept.MaxBytes
	if r.outbox, err = outbox.Open(kept); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, r.outbox.Close())
		}
	}()
	if err = r.beginOutbox(made); err != nil {
		return nil, err
	}
	store := n.storeOf(db)
	own := local{DB: db, frames: gather.New(store, gather.Options{Delayed: n.admission.Observe, Registerer: n.registry})}
	own.hints = gather.New(func(ctx context.Context, f *frame.Frame, applied func()) ([]frame.Rejected, error) {
		f.Hint = true
		return store(ctx, f, applied)
	}, gather.Options{})
	if r.router, err = router.New(router.Options{
		Self: id, Local: own, Reach: r.reach, Missed: r.missed, Stale: isStale, CatchUp: r.catchUp, Registerer: n.registry,
		LocalLabels:  db.AppendLabels,
		Allowance:    n.admission.Allowance,
		Unresponsive: func(id placement.NodeID, allowance time.Duration) bool { return r.beats.Unresponsive(id, allowance) },
	}); err != nil {
		return nil, err
	}
	if p := r.cluster.Placement(); p != nil {
		r.router.SetPlacement(p) // The node has promised to reject some frames, and must do so from the first one on.
	}
	r.beats = stream.NewBeats(r.router.Epoch, r.outbox.Keeps)
	if r.senders, err = stream.NewSenders(stream.Options{
		Labels: r.router.Labels, Beats: r.beats, Logger: r.cluster.PeerLogger(), Registerer: n.registry,
	}); err != nil {
		return nil, err
	}
	if r.receiver, err = stream.NewReceiver(own, stream.ReceiverOptions{
		Beats: r.beats, Code: codeOf, Stale: r.router.Stale, Registerer: n.registry,
	}); err != nil {
		return nil, err
	}
	if err = r.newTracker(made); err != nil {
		return nil, err
	}
	if err = r.openForwarding(); err != nil {
		return nil, err
	}
	if err = r.newDeleter(deleted); err != nil {
		return nil, err
	}
	if err := r.newRepairer(); err != nil {
		return nil, err
	}
	if err := r.openLosses(made); err != nil {
		return nil, err
	}
	return r, n.setMember(r)
}

// newTracker creates the tracker of this node's gaps. made is true if the node has just got its ID.
func (r *member) newTracker(made bool) (err error) {
	r.lacking, err = gaps.New(gaps.Options{
		Clock: r.node.clock,
		Self:  r.cluster.Self(), Placement: r.cluster.Placement, Fenced: r.cluster.Fenced,
		Heartbeats: func() []gaps.Heartbeat {
			heard := r.beats.Received()
			all := make([]gaps.Heartbeat, len(heard))
			for i, h := range heard {
				all[i] = gaps.Heartbeat(h)
			}
			return all
		},
		Lost:     func(s series.Span) error { return r.repairer.Lacks(repair.Gap{From: s.Mint, To: s.Maxt}) },
		MaxAhead: r.node.options.Limits.MaxFuture(), Created: made,
		Dir: r.node.cfg.Storage.Path, FS: r.node.cfg.disk, Logger: r.node.logger,
	})
	return err
}

// beginOutbox initializes a new outbox. If the node is new too, no node lacks samples because of it. Otherwise the old
// outbox was lost, so any node may lack any samples.
func (r *member) beginOutbox(made bool) error {
	if r.outbox.Known() {
		return nil
	}
	var all []placement.NodeID // including this node, which may lack samples from a time when its disk was full
	if p := r.cluster.Placement(); p != nil && !made {
		all = append(p.Peers(r.cluster.Self()), r.cluster.Self())
	}
	return r.outbox.Begin(all, math.MinInt64, r.latestAccepted())
}

// latestAccepted returns the highest timestamp that the node may have accepted so far.
func (r *member) latestAccepted() int64 {
	return r.node.clock.Now().Add(r.node.options.Limits.MaxFuture()).UnixMilli()
}

// isStale reports whether a node has rejected this node's placement as too old.
func isStale(err error) bool {
	var refused *stream.RefusedError
	return errors.As(err, &refused) && refused.Code == stream.Stale
}

// catchUp fetches the newer placement that a node has. follow then applies it.
func (r *member) catchUp(ctx context.Context, id placement.NodeID) {
	if err := r.cluster.CatchUp(ctx, id, r.router.Epoch()+1); err != nil {
		r.node.logger.Debug("Could not fetch a newer placement", "node", id, "err", err)
	}
}

// local is this node's storage, for frames from this node and from others.
type local struct {
	*storage.DB
	frames *gather.Gatherer
	hints  *gather.Gatherer // Hints are batched separately, because they are not due for remote write.
}

func (l local) Append(ctx context.Context, f *frame.Frame) ([]frame.Rejected, error) {
	return l.frames.Append(ctx, f)
}

func (l local) Add(ctx context.Context, f *frame.Frame, bytes int, done gather.Done) error {
	if f.Hint {
		return l.hints.Add(ctx, f, bytes, done)
	}
	return l.frames.Add(ctx, f, bytes, done)
}

// codeOf returns the code that a sender gets for an error of the storage.
func codeOf(err error) stream.Code {
	if errors.Is(err, storage.ErrFull) {
		return stream.Full
	}
	return stream.Unavailable
}

// serve gives the member its query engine, and registers the methods for other nodes.
func (r *member) serve(engine *querier.Engine) error {
	r.engine = engine
	r.repairer.Register(r.cluster)
	calls := r.cluster
	calls.Handle(rpc.Method{Name: framesMethod, MaxMessage: stream.MaxMessage}, func(ctx context.Context, from rpc.Identity, s rpc.Stream) error {
		return r.receiver.Serve(ctx, from.Node, s)
	})
	for name, handler := range engine.Server().Handlers() {
		calls.Handle(rpc.Method{Name: name, Class: rpc.Bulk}, func(ctx context.Context, from rpc.Identity, s rpc.Stream) error {
			return handler(querier.AskedBy(ctx, querier.Asker{Node: from.Node}), s)
		})
	}
	return r.newMover(engine)
}

// run takes part in the cluster until ctx ends. It closes placed when the node has its place in the placement.
func (r *member) run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var parts sync.WaitGroup
	run := func(ctx context.Context, part func(context.Context) error) {
		parts.Go(func() {
			if err := part(ctx); err != nil {
				cancel(err)
			}
		})
	}
	r.publishGaps() // Other nodes must get the saved gaps with this node's first gossip state.
	run(ctx, r.cluster.Run)
	run(ctx, r.follow)
	run(ctx, r.losses.Run)
	run(ctx, r.node.monitor.PublishHealth)
	if err := r.cluster.Wait(ctx); err != nil {
		cancel(err)
	} else {
		r.adoptShards()
		r.losses.Wait(ctx)
		_ = r.rescue.Check(ctx) // The node starts anyway, and Run retries.
		r.deleter.CatchUp(ctx)
		r.updateView(r.cluster.Placement()) // The first query must know the gaps that other nodes have reported.
		close(r.placed)
		run(ctx, r.horizon.Run)
		run(ctx, r.rescue.Run)
		run(ctx, r.sharing.Run)
		run(ctx, r.deleter.Run)
		run(ctx, r.mover.Run)
		run(ctx, r.dropMoved)
		run(ctx, r.repairer.Run)
		run(ctx, r.watchDamage)
		<-ctx.Done()
	}
	parts.Wait()
	r.running.Wait()
	err := r.outbox.Close()
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		err = errors.Join(cause, err)
	}
	return err
}

// follow updates the router, the senders and the planner when the cluster changes.
func (r *member) follow(ctx context.Context) error {
	tick, keep := time.NewTicker(gaps.UpdateInterval), time.NewTicker(gaps.SaveInterval)
	defer tick.Stop()
	defer keep.Stop()
	defer r.lacking.Save()
	published := uint64(0)
	for {
		changed := r.cluster.Changed()
		r.update(ctx)
		for quiet := true; quiet; {
			if changes := r.lacking.Changes(); changes != published {
				r.publishGaps()
				published = changes
			}
			if r.lacking.Unsaved() {
				r.lacking.Save()
			}
			select {
			case <-changed:
				quiet = false
			case <-r.outbox.Wake():
				r.publishGaps()
				quiet = false
			case <-r.repairer.Wake():
				r.publishGaps()
				quiet = false
			case <-r.peerEnded:
				quiet = false
			case <-tick.C:
				quiet = !r.lacking.Update()
				r.askNewer(ctx)
			case <-keep.C:
				r.lacking.Save()
				r.promise() // It may have failed before because the disk was full.
			case <-ctx.Done():
				return nil
			}
		}
	}
}

func (r *member) update(ctx context.Context) {
	p := r.cluster.Placement()
	if p == nil {
		return
	}
	r.meet(ctx, p)
	r.router.SetPlacement(p)
	r.promise()
	for _, g := range r.cluster.Gaps() {
		if g.Node == r.cluster.Self() {
			r.lacking.NoteHints(g.By, g.Gap)
		}
	}
	r.lacking.Update()
	if p.Forwarding {
		r.reportPeers()
	}
	r.updateView(p)
	r.forgetRemoved()
}

// forgetRemoved drops the hints and losses of nodes that have left the placement.
func (r *member) forgetRemoved() {
	all := r.outbox.Gaps()
	p := r.cluster.Placement() // It is at least as new as the placement for which a gap was recorded.
	for _, g := range all {
		if _, ok := p.Node(g.Peer); !ok {
			if err := r.outbox.Forget(g.Peer); err != nil {
				r.node.logger.Error("Could not drop samples buffered for a removed node", "node", g.Peer, "err", err)
			}
		}
	}
}

// changes returns the number of changes to the gaps that this node knows without gossip.
func (r *member) changes() uint64 {
	return r.outbox.Changes() + r.lacking.Changes() + r.forwarder.Changes()
}

// updateView gives the planner a new view of the cluster, unless the planner has a view of a later placement.
func (r *member) updateView(p *placement.Placement) {
	r.seeing.Lock()
	defer r.seeing.Unlock()
	changes := r.changes()
	state := r.cluster.CollectGaps(r.gapSources(p))
	lost := state.Loss(completeness.Query)
	r.lastLoss.ObserveCluster(horizon.Loss(lost), r.node.clock.Now())

	now := r.view.Load()
	view := plan.NewView(plan.Cluster{
		Placement: p, Self: r.cluster.Self(), Alive: r.cluster.Alive, Silent: r.lacking.Silent,
		Gaps: state.Gaps(completeness.Query), Lost: plan.Loss(lost), Last: now,
	})
	if now == nil || now.Epoch <= view.Epoch {
		r.view.Store(&view)
		r.seen.Store(changes)
	}
}

func (r *member) gapSources(p *placement.Placement) completeness.Sources {
	return completeness.Sources{
		Horizons: func() ([]placement.Gap, completeness.Loss) {
			expired, lost := r.horizon.View()
			return expired, completeness.Loss(lost)
		},
		Unverified: r.losses.Gaps, Unconfirmed: r.lacking.Unconfirmed, UnconfirmedPeers: r.cluster.Unconfirmed,
		Own: r.gaps, Relayed: r.forwarder.Gaps,
		Undeleted: func() []placement.Gap { return r.deleter.Gaps(p) },
	}
}

// now returns the planner's current view.
func (r *member) now() plan.View {
	p, seen := r.cluster.Placement(), r.view.Load()
	// Update the view if this node was suspended, or if there is a new placement. Also update it if a node has just
	// missed an acknowledged write: a client that reads its own writes at once, such as a rule, must not read them
	// there.
	if r.lacking.Update() || seen == nil || p != nil && (p.Epoch > seen.Epoch || r.changes() != r.seen.Load()) {
		r.updateView(p)
	}
	return *r.view.Load()
}

// askNewer fetches the placement from a node that has a newer one. This is known from gossip, or from heartbeats, which
// are faster but reach only nodes that the sender knows.
func (r *member) askNewer(ctx context.Context) {
	p := r.cluster.Placement()
	if p == nil {
		return
	}
	newer, ok := r.cluster.Ahead()
	for _, h := range r.beats.Received() {
		if h.Epoch > p.Epoch && r.cluster.Alive(h.Node) {
			newer, ok = h.Node, true
		}
	}
	if !ok || !r.asking.CompareAndSwap(false, true) {
		return
	}
	r.running.Go(func() {
		defer r.asking.Store(false)
		ctx, cancel := context.WithTimeout(ctx, placementTimeout)
		defer cancel()
		r.catchUp(ctx, newer)
	})
}

// placementTimeout is the timeout for a node's answer about its placement.
const placementTimeout = 2 * time.Second

// promise tells the other nodes that this node now rejects writes that the current placement excludes.
func (r *member) promise() {
	if p := r.cluster.Placement(); p != nil && p.Epoch <= r.router.Epoch() {
		if err := r.cluster.Follow(p); err != nil {
			r.node.logger.Error("Could not publish the placement that this node follows", "err", err)
		}
	}
}

func (r *member) publishGaps() {
	if err := r.tryPublishGaps(); err != nil {
		r.node.logger.Error("Could not publish this node's gaps to the cluster", "err", err)
	}
}

func (r *member) tryPublishGaps() error {
	r.gossiping.Lock()
	defer r.gossiping.Unlock()
	return errors.Join(r.cluster.PublishUnconfirmed(r.lacking.Unconfirmed()), r.cluster.PublishGaps(r.gaps()))
}

// gaps returns the gaps that this node has found itself: its own, and those of the nodes for which it buffers samples.
func (r *member) gaps() []placement.Gap {
	all := r.lacking.Gaps() // Read these first. If a gap then moves from the tracker to repair, it is in at least one of the two.
	return slices.Concat(all, r.hintGaps(), r.repairGaps())
}

// hintGaps returns the gaps of the nodes for which this one has buffered or dropped samples.
func (r *member) hintGaps() (all []placement.Gap) {
	for _, g := range r.outbox.Gaps() {
		to := g.To
		if g.Open {
			to = math.MaxInt64
		}
		all = append(all, placement.Gap{Node: g.Peer, Mint: g.From, Maxt: to})
	}
	return all
}

// querier returns the options with which the querier reaches the other nodes.
func (r *member) querier() querier.Cluster {
	return querier.Cluster{
		Self: r.cluster.Self(),
		View: r.now,
		Fit:  func(id placement.NodeID) bool { return r.node.fitness.Fit(id) },
		CatchUp: func(ctx context.Context, from plan.Node, epoch uint64) (plan.View, error) {
			if err := r.cluster.CatchUp(ctx, from.ID, epoch); err != nil {
				return plan.View{}, err
			}
			r.updateView(r.cluster.Placement())
			return *r.view.Load(), nil
		},
		Placement: r.cluster.Placement,
		Reach: func(n plan.Node) (leaf.Node, error) {
			return wire.NewRemote(func(ctx context.Context, method string) (wire.ClientConn, error) {
				return r.cluster.Open(ctx, n.ID, method)
			}), nil
		},
	}
}

// watched returns the parts that the node's Monitor reads.
func (r *member) watched() *problems.Member {
	return &problems.Member{
		Cluster: r.cluster, DB: r.db, Repairer: r.repairer, Sharing: r.sharing, Outbox: r.outbox, MaxHintBytes: r.room, Gaps: r.lacking, View: r.view.Load,
		Horizon: r.horizon, Rescue: r.rescue,
	}
}
