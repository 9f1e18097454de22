package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/cluster/completeness"
	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/links"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/cluster/vote"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	raftDir         = "raft"
	raftKind        = "raft"
	proposeMethod   = "cluster.propose"
	clusterIDMethod = "cluster.region"
	placementName   = "placement" // name of the Raft state
	clusterIDKey    = "region"
	// maxVoters is the maximum number of Raft voters.
	maxVoters = 5
	// reconcileInterval is how often the members are checked if nothing has changed, since some decisions depend on time.
	reconcileInterval = time.Second
)

// Cluster is this node's membership in its cluster.
type Cluster struct {
	opts       Options
	rpc        *rpc.Transport
	pool       *gossip.Pool
	links      *links.Monitor
	group      *consensus.Group
	register   *register
	cache      placementCache
	reconciler reconciler
	settings   *vote.Board
	hold       atomic.Int64 // see Hold
	started    time.Time
	isolated   atomic.Pointer[time.Time]  // from when Isolated is true, unless there is a leader before
	recovers   atomic.Bool                // the Raft group will be replaced at the next start
	health     atomic.Pointer[NodeHealth] // last published
	distrusted atomic.Pointer[[]Distrust]
	guarded    atomic.Pointer[Guarded]
	// isNew is set if the data directory had no placement at the start, and awaitsVoters while Wait then waits for the voters.
	isNew           bool
	knowsVersion    bool // The data directory shows that the cluster has at least protocol.Oldest.
	awaitsVoters    atomic.Bool
	newcomer        atomic.Bool // see newcomer.go
	reachedMajority atomic.Bool // at any time since the start
	// lastOutlook caches the last outlook.
	lastOutlook atomic.Pointer[outlook]
	catchUps    *prometheus.CounterVec

	decoded struct {
		sync.Mutex
		byNode map[placement.NodeID]decodedGaps
	}
	// collected has the gaps that CollectGaps has found last.
	collected atomic.Pointer[[]completeness.Gap]
	// lastUnconfirmed is the entry that PublishUnconfirmed has published last.
	lastUnconfirmed atomic.Pointer[[]byte]

	mu struct {
		sync.Mutex
		changed chan struct{} // closed at the next change
		members map[placement.NodeID]gossip.Member
	}
}

// New loads the node's saved cluster state and creates its parts. It starts nothing. RPC methods must be registered
// before Run.
func New(opts Options) (*Cluster, error) {
	givenHold := opts.Hold
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	c := &Cluster{opts: opts, register: newRegister(), catchUps: newCatchUps(opts.Registerer)}
	c.register.inherit = c.inherit
	opts.Registerer.MustRegister(newCollector(c))
	c.mu.changed = make(chan struct{})
	calls := rpc.Options{
		Identity: rpc.Identity{
			Cluster: opts.Name, Name: opts.Node.Name, Region: opts.Region, Software: opts.Software, Node: opts.Node.ID,
		},
		Listen: opts.RPCAddress, Network: opts.Network, Logger: opts.Logger, Registerer: opts.Registerer,
		Allowance: func() time.Duration { return c.pool.Allowance() }, // The pool is created below.
	}
	var keys [][]byte
	if opts.Trust != nil {
		keys = opts.Trust.GossipKeys()
		if opts.Trust.TLS() {
			calls.ServerTLS, calls.ClientTLS, calls.Trusted = opts.Trust.ServerTLS, opts.Trust.ClientTLS, opts.Trust.Trusted
		}
	}
	var err error
	if c.rpc, err = rpc.New(calls); err != nil {
		return nil, err
	}
	listener, dial := c.rpc.Raw(raftKind)
	_, port, _ := splitAddress(opts.RPCAddress) // Validate has checked it.
	remembered, lastAddress := c.loadAddresses()
	if c.pool, err = gossip.New(gossip.Options{
		Cluster: opts.Name, Node: opts.Node.ID, Name: opts.Node.Name, Zone: opts.Node.Zone, Region: opts.Region,
		Software: opts.Software, Weight: opts.Node.Weight,
		Protocol: opts.Protocol, LowestProtocol: rpc.Supported.Lowest,
		RPCAddr: net.JoinHostPort(opts.AdvertiseHost, strconv.Itoa(port)),
		Listen:  opts.GossipAddress, Advertise: opts.AdvertiseHost, Join: opts.Join, Keys: keys,
		Remembered: remembered, LastAddress: lastAddress, Verify: verifyByHandshake(dial),
		Now: opts.Now, Network: opts.Network, Logger: opts.Logger, Registerer: opts.Registerer,
	}); err != nil {
		return nil, err
	}
	if err = c.openSettings(givenHold); err != nil {
		return nil, err
	}
	if c.links, err = c.newLinkMonitor(); err != nil {
		return nil, err
	}
	if err = c.openPlacementCache(); err != nil {
		return nil, err
	}
	if c.group, err = consensus.Open(consensus.Options{
		ID: opts.Node.ID, Dir: opts.FS.PathJoin(opts.Dir, raftDir), FS: opts.FS,
		States:   c.states(),
		Listener: listener,
		Dial: func(ctx context.Context, s consensus.Server) (net.Conn, error) {
			return dial(ctx, rpc.Peer{ID: s.ID, Addr: s.Addr})
		},
		Address: c.address,
		Forward: c.forward,
		// Decisions are rare and not urgent, and writes and queries do not wait for a leader. In an idle cluster, these
		// messages are most of the traffic.
		HeartbeatTimeout: 2 * time.Second, CommitInterval: 500 * time.Millisecond,
		MaxCommandBytes: maxCommand,
		Logger:          c.PeerLogger(), Registerer: opts.Registerer, Paused: opts.RaftPaused,
	}); err != nil {
		return nil, err
	}
	if err = c.rebootstrap(); err != nil {
		return nil, errors.Join(err, c.group.Close())
	}
	c.rpc.Handle(rpc.Method{Name: proposeMethod, MaxMessage: maxCommand + 1<<10}, rpc.Unary(c.forwarded))
	c.rpc.Handle(rpc.Method{Name: clusterIDMethod, MaxMessage: 1 << 10}, rpc.Unary(c.serveClusterID))
	c.rpc.Handle(rpc.Method{Name: placementMethod, MaxMessage: maxAgreed}, rpc.Unary(c.saysPlacement))
	c.isNew = c.Placement() == nil
	c.knowsVersion = c.cache.checked || opts.Cached.For(opts.Name) >= protocol.Oldest
	if err = c.openNewcomer(); err != nil {
		return nil, errors.Join(err, c.group.Close())
	}
	c.publishState() // Before other nodes know this one.
	return c, nil
}

// states returns the states that are replicated with Raft.
func (c *Cluster) states() map[string]consensus.State {
	all := map[string]consensus.State{placementName: c.register}
	maps.Copy(all, c.opts.States)
	return all
}

// Propose applies a command to one of Options.States on all nodes, and returns the result. It waits for a leader until
// ctx is done. After an error the command may have been applied all the same, except after consensus.ErrNoLeader.
func (c *Cluster) Propose(ctx context.Context, state string, command []byte) (result []byte, err error) {
	return c.group.Propose(ctx, state, command)
}

// supportedVersions returns the protocol versions that a member supports.
func supportedVersions(m *gossip.Member) rpc.Versions {
	return rpc.Versions{Lowest: m.LowestProtocol, Highest: m.Protocol}
}

// maxCommand is the maximum size of a Raft command in bytes.
const maxCommand = 8 << 20

// ReloadKeys applies the present gossip keys of Options.Trust. Certificates are applied without a call.
func (c *Cluster) ReloadKeys() error {
	if c.opts.Trust == nil {
		return nil
	}
	return c.pool.SetKeys(c.opts.Trust.GossipKeys())
}

// Self returns this node's ID.
func (c *Cluster) Self() placement.NodeID { return c.opts.Node.ID }

// ID returns the ID of the cluster. It is zero while there is no placement.
func (c *Cluster) ID() placement.NodeID { return c.latest().clusterID }

// Placement returns the latest placement that this node knows, or nil before there is one.
func (c *Cluster) Placement() *placement.Placement { return c.latest().placement }

// Leader returns the leader of the Raft group, as far as this node knows.
func (c *Cluster) Leader() (placement.NodeID, bool) {
	s, ok := c.group.Leader()
	return s.ID, ok
}

const (
	// isolationTimeout is how long a node trusts its placement without a leader. After a start it does not, since it may have been
	// away for any time.
	isolationTimeout = 20 * time.Second
	// removalSilence is how long a node must have been unreachable before it is removed. If it is only cut off, it is isolated by then.
	removalSilence = isolationTimeout + 10*time.Second
)

// Isolated reports whether this node has had no leader, and reached no quorum of the voters, for so long that the
// others may have continued without it, with placements and samples that it does not know. Or the others are all dead.
func (c *Cluster) Isolated() bool {
	if from := c.isolated.Load(); from != nil && !time.Now().After(*from) {
		return false
	}
	voters, away := 0, 0
	for _, s := range c.group.Servers() {
		if s.Voter {
			voters++
			if !c.Alive(s.ID) {
				away++
			}
		}
	}
	return away > voters/2
}

// Alive reports whether a node is alive, as far as gossip knows.
func (c *Cluster) Alive(id placement.NodeID) bool {
	if id == c.Self() {
		return true
	}
	m, ok := c.member(id)
	return ok && m.State == gossip.Alive
}

// peer returns the address of a node.
func (c *Cluster) peer(id placement.NodeID) (rpc.Peer, bool) {
	m, ok := c.member(id)
	return rpc.Peer{ID: id, Addr: m.RPCAddr}, ok
}

func (c *Cluster) member(id placement.NodeID) (gossip.Member, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	m, ok := c.mu.members[id]
	return m, ok
}

func (c *Cluster) address(id placement.NodeID) (string, bool) {
	m, ok := c.member(id)
	return m.RPCAddr, ok
}

// Changed returns a channel that is closed when the members, their published values, the leader or the placement have changed
// since the call.
func (c *Cluster) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.changed
}

// refresh updates the members from gossip, and wakes callers of Changed.
func (c *Cluster) refresh() []gossip.Member {
	members := c.pool.Members()
	byID := make(map[placement.NodeID]gossip.Member, len(members))
	for _, m := range members {
		byID[m.ID] = m
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.members = byID
	close(c.mu.changed)
	c.mu.changed = make(chan struct{})
	return members
}

// aloneAfter is how long a node looks for others at its start before it continues with its saved placement. That is
// enough for three rounds of joining.
const aloneAfter = 5 * time.Second

// tellEvery is how often a starting node logs what it is waiting for.
const tellEvery = 10 * time.Second

// Wait returns when the node has its place in the present placement. The saved placement may be outdated: other nodes
// may have replaced this node's replicas. So Wait first asks another node. If none answers, the node continues with the
// saved placement. A new node also waits until the Raft group has its voters, and returns an error if the cluster is too old.
func (c *Cluster) Wait(ctx context.Context) error {
	if err := c.awaitPlace(ctx); err != nil {
		return err
	}
	c.syncTime(ctx) // Otherwise a node with a wrong clock would use it for its first second.
	if !c.isNew {
		return nil
	}
	return c.awaitVoters(ctx)
}

func (c *Cluster) awaitPlace(ctx context.Context) error {
	patience := time.NewTimer(aloneAfter)
	defer patience.Stop()
	tell, told := time.NewTicker(tellEvery), ""
	defer tell.Stop()
	var tooOld lasting
	for asked, alone := false, false; ; {
		changed := c.Changed()
		if err := c.tooOld(); tooOld.long(time.Now(), err != nil) {
			return err
		}
		if c.epoch() > 0 && !c.mayBeTooOld() {
			best, epoch := c.furthest()
			asked = asked || best != placement.NodeID{} && c.ask(ctx, best) == nil
			p := c.Placement()
			if _, placed := p.Node(c.Self()); placed && epoch <= p.Epoch && (asked || alone || len(p.Nodes) == 1) {
				return nil
			}
		}
		select {
		case <-changed:
		case <-patience.C:
			if rest := time.Until(c.pool.DelayedUntil().Add(aloneAfter)); rest > 0 {
				patience.Reset(rest)
				continue
			}
			if alone = true; c.epoch() > 0 && !asked {
				c.opts.Logger.Warn("No other node has answered with the current placement; continuing with the last known one", "epoch", c.epoch())
			}
		case <-tell.C:
			if why := c.Waits(); why != "" && why != told {
				c.opts.Logger.Warn("This node is not ready yet", "why", why)
				told = why
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// Run takes part in the cluster until ctx is done or one of its parts fails. Then it announces that the node leaves,
// transfers the Raft leadership and closes the connections, in this order.
func (c *Cluster) Run(ctx context.Context) error {
	c.started = time.Now()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	calls := c.start(ctx, cancel, c.rpc.Run)
	votes := c.start(ctx, cancel, c.group.Run)
	words := c.start(ctx, cancel, c.pool.Run)
	looks := c.start(ctx, cancel, c.runReconciler)
	saver := c.start(ctx, cancel, c.saveAddresses)
	prober := c.start(ctx, cancel, c.links.Run)
	trustChecker := c.start(ctx, cancel, c.checkTrust)

	<-ctx.Done()
	cause := context.Cause(ctx)
	leaving, done := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
	defer done()
	err := errors.Join(looks.end(), prober.end(), trustChecker.end())
	if errors.Is(cause, context.Canceled) {
		if leave := c.pool.Leave(leaving); leave != nil {
			c.opts.Logger.Warn("Could not announce shutdown to the cluster", "err", leave)
		}
	}
	err = errors.Join(err, votes.end(), words.end(), calls.end(), saver.end(), c.group.Close())
	return err
}

const leaveTimeout = 5 * time.Second

// part is a goroutine that runs until it is stopped.
type part struct {
	stop context.CancelFunc
	done chan struct{}
	err  error
}

// start runs a part with a context that outlives ctx. If the part fails, everything stops.
func (c *Cluster) start(ctx context.Context, fail context.CancelCauseFunc, run func(context.Context) error) *part {
	own, stop := context.WithCancel(context.WithoutCancel(ctx))
	p := &part{stop: stop, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		if p.err = run(own); own.Err() != nil && errors.Is(p.err, own.Err()) {
			p.err = nil // It was stopped before it had started.
		}
		if p.err != nil || own.Err() == nil {
			fail(errors.Join(p.err, errEnded))
		}
	}()
	return p
}

var errEnded = errors.New("a background task of the cluster stopped")

func (p *part) end() error {
	p.stop()
	<-p.done
	return p.err
}

// forward sends a proposal to the leader.
func (c *Cluster) forward(ctx context.Context, to consensus.Server, request []byte) ([]byte, error) {
	addr, ok := c.address(to.ID)
	if !ok {
		addr = to.Addr
	}

	// A frozen leader holds a request for seconds longer than it takes to elect the next one.
	ctx, stop := c.untilReplaced(ctx, to.ID)
	defer stop()

	stream, err := c.rpc.Open(ctx, rpc.Peer{ID: to.ID, Addr: addr}, proposeMethod)
	if err != nil { // The request was not sent.
		return nil, fmt.Errorf("%w: %w", consensus.ErrNoLeader, err)
	}
	defer stream.Close()
	if err := errors.Join(stream.Send(request), stream.CloseSend()); err != nil {
		return nil, err
	}
	return stream.Recv(nil)
}

func (c *Cluster) forwarded(ctx context.Context, _ rpc.Identity, request []byte) ([]byte, error) {
	answer, err := c.group.Forwarded(ctx, request)
	if err != nil {
		return nil, &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
	}
	return answer, nil
}

// Drain moves all shards of a node to other nodes. node is an ID or a name.
func (c *Cluster) Drain(ctx context.Context, node string) error {
	return c.change(ctx, func(p *placement.Placement) (*placement.Placement, error) {
		n, err := findNode(p, node)
		if err != nil {
			return nil, err
		}
		return p.Drain(n.ID)
	})
}

// Undrain gives a node its share of the shards again, during a drain or after it. It does nothing for a node that is not drained.
func (c *Cluster) Undrain(ctx context.Context, node string) error {
	return c.change(ctx, func(p *placement.Placement) (*placement.Placement, error) {
		n, err := findNode(p, node)
		if err != nil || n.State != placement.Draining {
			return p, err
		}
		return p.Join(n)
	})
}

// Remove removes a node that will not come back. With force it does so even if the node has the only replica of some
// shards. It returns a warning if samples may be lost with the node. It waits for up to removalSilence.
func (c *Cluster) Remove(ctx context.Context, node string, force bool) (warnings []string, err error) {
	var (
		shards int
		wait   time.Duration
	)
	remove := func(p *placement.Placement) (*placement.Placement, error) {
		wait = 0
		n, err := findNode(p, node)
		if err != nil {
			return nil, err
		}
		if c.Alive(n.ID) {
			return nil, ErrAlive
		}
		shards = p.RelyOn(n.ID)
		next, err := p.Remove(n.ID, force)
		if wait = time.Until(c.removableAt(n.ID)); err == nil && wait > 0 {
			return p, nil
		}
		return next, err
	}

	for err = c.change(ctx, remove); err == nil && wait > 0; err = c.change(ctx, remove) {
		if !backoff.Sleep(ctx, wait) {
			return nil, fmt.Errorf("wait until %s has been unreachable for %s: %w", node, removalSilence, context.Cause(ctx))
		}
	}
	if err == nil && shards > 0 {
		c.opts.Logger.Warn("Removed a node that may have had the last copy of some samples", "node", node, "shards", shards)
		warnings = append(warnings, fmt.Sprintf("%s may have had the last copy of some samples in %d shards. "+
			"If its data directory still exists, keep it and restore them with barograph import", node, shards))
	}
	return warnings, err
}

// removableAt returns from when a node that is not alive can no longer answer queries as if it were a member.
func (c *Cluster) removableAt(id placement.NodeID) time.Time {
	m, known := c.member(id)
	switch {
	case !known:
		return c.started.Add(removalSilence)
	case m.State == gossip.Left:
		return m.Since
	}
	return m.Since.Add(removalSilence)
}

// Filled records in the placement that this node's replicas of shards are complete, whose moves started in the epoch
// since or before. It ignores shards whose move was cancelled, also if another has started: writes in between have
// missed this node. When it returns nil, this node knows that placement.
func (c *Cluster) Filled(ctx context.Context, since uint64, shards []series.Shard) error {
	var epoch uint64
	err := c.change(ctx, func(p *placement.Placement) (*placement.Placement, error) {
		if p.Epoch < since { // This node has the later placement from CatchUp. The moves would look cancelled.
			return nil, fmt.Errorf("this node has not received epoch %d from the Raft leader yet", since)
		}
		filling := slices.DeleteFunc(slices.Clone(shards), func(s series.Shard) bool {
			_, r := p.Replicas(s)
			return r == nil || r.Node != c.Self() || r.Since > since
		})
		if len(filling) == 0 {
			return p, nil
		}
		next, err := p.Filled(c.Self(), filling...)
		if err == nil {
			epoch = next.Epoch
		}
		return next, err
	})
	for err == nil {
		changed := c.Changed()
		if c.Placement().Epoch >= epoch {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	return err
}

// change applies a step to the placement. If another change was faster, it tries again.
func (c *Cluster) change(ctx context.Context, step func(*placement.Placement) (*placement.Placement, error)) error {
	for {
		changed, now := c.Changed(), c.register.get()
		if now.placement == nil {
			return ErrNoCluster
		}
		next, err := step(now.placement)
		if err != nil || next == now.placement {
			return err
		}
		taken, err := c.propose(ctx, agreed{now.clusterID, next})
		if err != nil || taken {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// propose proposes a placement, and reports whether it was accepted.
func (c *Cluster) propose(ctx context.Context, a agreed) (taken bool, err error) {
	result, err := c.group.Propose(ctx, placementName, a.encode())
	if err != nil {
		return false, fmt.Errorf("propose epoch %d: %w", a.placement.Epoch, err)
	}
	return slices.Equal(result, []byte{answerTaken}), nil
}

// Status returns what this node knows about the cluster.
func (c *Cluster) Status() Status {
	a := c.latest()
	s := Status{Cluster: c.opts.Name, Region: c.opts.Region, Self: c.Self().String(), Waits: c.Waits()}
	if leader, ok := c.group.Leader(); ok {
		s.Leader = leader.ID.String()
	}
	if c.opts.Standby != nil {
		s.Standby = c.opts.Standby()
	}
	if c.opts.Upgrade != nil {
		s.Upgrade = c.opts.Upgrade()
	}
	nodes := map[placement.NodeID]*NodeStatus{}
	for _, m := range c.pool.Members() {
		nodes[m.ID] = &NodeStatus{
			Name: m.Name, Zone: m.Zone, Region: m.Region, Address: m.RPCAddr, Software: m.Software, Weight: m.Weight,
			Health: m.State.String(), Since: m.Since, State: "outside", Started: m.Started.UTC(),
			Protocol: m.Protocol, LowestProtocol: m.LowestProtocol, Incompatible: c.required().Common(supportedVersions(&m)) == 0,
		}
	}
	for _, f := range c.pool.Entries(clusterIDKey) {
		if w, ok := decodeNodeState(f.Value); ok && w.brings && nodes[f.Node] != nil {
			nodes[f.Node].BringsSamples = true
		}
	}
	if a.placement != nil {
		s.ClusterID = a.clusterID.String()
		for _, n := range a.placement.Nodes {
			if nodes[n.ID] == nil {
				nodes[n.ID] = &NodeStatus{Name: n.Name, Zone: n.Zone, Weight: n.Weight, Health: "unknown"}
			}
			nodes[n.ID].State = n.State.String()
			nodes[n.ID].Replicas, nodes[n.ID].Filling = a.placement.Holding(n.ID)
		}
		o := c.outlook(a.placement)
		o.shards(&s)
		o.addTo(nodes)
		c.addCopies(nodes)
		addGaps(c.Gaps(), nodes)
	}
	c.addHealth(nodes)
	for _, server := range c.group.Servers() {
		if nodes[server.ID] == nil && server.Voter { // It was removed, but still counts for the quorum.
			nodes[server.ID] = &NodeStatus{Name: server.ID.String(), Address: server.Addr, Health: "unknown", State: "outside"}
		}
		if n := nodes[server.ID]; n != nil {
			n.Voter = server.Voter
		}
	}
	for id, n := range nodes {
		n.ID = id.String()
		s.Nodes = append(s.Nodes, *n)
	}
	slices.SortFunc(s.Nodes, func(a, b NodeStatus) int {
		if a.Name != b.Name {
			return slices.Compare([]string{a.Name}, []string{b.Name})
		}
		return slices.Compare([]string{a.ID}, []string{b.ID})
	})
	return s
}
