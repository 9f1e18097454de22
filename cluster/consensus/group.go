package consensus

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/storage/base/diskfull"
)

// Group is this node's member of the Raft group.
type Group struct {
	opts    Options
	config  *raft.Config
	metrics *metrics
	failure *failure
	store   *store
	fsm     *fsm
	layer   *layer
	disk    *diskfull.FS // of the store
	version protocol.State

	raft     atomic.Pointer[raft.Raft] // set while Run runs
	halted   atomic.Pointer[StateError]
	stuck    atomic.Bool
	caughtUp atomic.Uint64 // the last term in which this node was the leader and had applied all earlier entries
	changed  chan struct{} // for Changed
	news     chan struct{} // wakes watch
	places   chan struct{} // one for each proposal in progress
	setting  chan struct{} // held by SetServers

	bootstrapID sync.Mutex // held by Bootstrap and Refound, and while Run starts Raft
	meeting     sync.Mutex // held while foundings are compared

	mu struct {
		sync.Mutex
		state  runState
		next   chan struct{}  // closed by the next change
		asking sync.WaitGroup // calls that wait for Raft; added only while running
	}
}

type runState uint8

const (
	opened runState = iota
	running
	ended
)

// Open reads the store and restores the states.
func Open(o Options) (*Group, error) {
	o.EnsureDefaults()
	if err := o.Validate(); err != nil {
		return nil, fmt.Errorf("options of the Raft group: %w", err)
	}
	g := &Group{
		opts: o, config: o.config(), metrics: newMetrics(o.Registerer), failure: newFailure(),
		changed: make(chan struct{}, 1), news: make(chan struct{}, 1),
		places: make(chan struct{}, o.MaxProposals), setting: make(chan struct{}, 1),
	}
	g.addVersionState()
	g.mu.next = make(chan struct{})
	g.layer = newLayer(&g.opts, g.dial)
	g.layer.meet = g.meet
	g.layer.abstains = g.Empty
	g.layer.halted = func() bool { return g.Halted() != nil }
	g.layer.bootstrapID = func() (bootstrapID, error) { return g.store.bootstrapID(bootstrapIDKey) }
	g.disk = diskfull.New(o.FS, g.stall)
	g.opts.FS = g.disk
	store, err := openStore(&g.opts, g.failure, g.metrics)
	if err != nil {
		return nil, err
	}
	g.store = store
	g.fsm = &fsm{states: g.opts.States, max: o.MaxSnapshotBytes, store: store, failure: g.failure, halt: g.halt, changed: func() { poke(g.news) }}
	store.check = func(data []byte) error { _, err := g.fsm.check(data); return err }
	if err := g.fsm.open(); err != nil {
		return nil, errors.Join(fmt.Errorf("open the Raft group: %w", err), store.close())
	}
	observe(o.Registerer, g)
	return g, nil
}

// Close closes the store. It must be called after Run has returned.
func (g *Group) Close() error {
	g.layer.stop()
	g.disk.GiveUp()
	return g.store.close()
}

// Run takes part in the Raft group until ctx is done, and then transfers the leadership if this node has it. It returns
// an error if it had to stop earlier. The states remain as they are.
func (g *Group) Run(ctx context.Context) error {
	r, err := g.start()
	if errors.Is(err, errRunBefore) {
		return err
	}
	if err == nil {
		g.announce()
		g.watch(ctx, r)
		g.disk.GiveUp() // Raft can't stop while a write waits for space.
		g.handOver(r)
	}
	g.layer.stop()
	g.mu.Lock()
	g.mu.state = ended
	g.mu.Unlock()
	if r != nil {
		g.end(r)
	}
	g.layer.served.Wait()
	g.announce()
	if err == nil {
		err = g.failure.get()
	}
	if err != nil {
		return fmt.Errorf("raft: %w", err)
	}
	return nil
}

// start starts Raft in a goroutine of its own: that one ends if the store fails meanwhile (see halting).
func (g *Group) start() (r *raft.Raft, err error) {
	g.bootstrapID.Lock()
	defer g.bootstrapID.Unlock()
	g.mu.Lock()
	state := g.mu.state
	g.mu.state = max(state, running)
	g.mu.Unlock()
	if state != opened {
		return nil, errRunBefore
	}
	t := g.layer.transport(g.config, g.store.term)
	var wg sync.WaitGroup
	wg.Go(func() {
		s := halting{g.store}
		r, err = raft.NewRaft(g.config, g.fsm, s, s, g.store, t)
	})
	wg.Wait()
	if r == nil {
		return nil, errors.Join(err, g.failure.get(), t.Close())
	}
	g.raft.Store(r)

	// A short timeout would do as well, but would limit the lease, and so wake the leader many times a second.
	if g.opts.ElectAtOnce {
		g.CheckLastContact()
	}
	return r, nil
}

// CheckLastContact makes a follower check now when it has last heard from the leader, which Raft otherwise does at random intervals.
// It only starts an election if that was at least HeartbeatTimeout ago, so the leader's lease stays safe.
func (g *Group) CheckLastContact() {
	r := g.raft.Load()
	if r == nil {
		return
	}

	// Raft checks whenever the timeout gets shorter, even by a nanosecond.
	config := r.ReloadableConfig()
	for _, timeout := range []time.Duration{g.opts.HeartbeatTimeout - 1, g.opts.HeartbeatTimeout} {
		config.HeartbeatTimeout = timeout
		if err := r.ReloadConfig(config); err != nil {
			g.opts.Logger.Warn("Could not check the last contact with the Raft leader early", "err", err)
		}
	}
}

var errRunBefore = errors.New("the Raft group has already run")

// handOver transfers the leadership to another voter if there is one.
func (g *Group) handOver(r *raft.Raft) {
	if g.failure.get() != nil || g.Halted() != nil || g.Stuck() || r.State() != raft.Leader {
		return
	}
	voters := 0
	for _, s := range g.Servers() {
		if s.Voter {
			voters++
		}
	}
	if voters > 1 {
		if err := r.LeadershipTransfer().Error(); err != nil {
			g.opts.Logger.Warn("Could not transfer Raft leadership before shutdown", "err", err)
		}
	}
}

// spawn runs f in a goroutine. f may wait for Raft.
func (g *Group) spawn(f func(*raft.Raft)) error {
	r := g.raft.Load()
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.mu.state != running || r == nil {
		return ErrClosed
	}
	g.mu.asking.Go(func() {
		f(r)
	})
	return nil
}

// ask runs f, which may wait for Raft, and returns when f does or ctx is done.
func (g *Group) ask(ctx context.Context, f func(*raft.Raft) error) error {
	done := make(chan error, 1)
	if err := g.spawn(func(r *raft.Raft) { done <- f(r) }); err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// end shuts Raft down. Raft would never answer calls whose entries are committed but not applied yet, so end waits for
// them first. That takes no longer than a leader needs to notice that nobody answers it.
func (g *Group) end(r *raft.Raft) {
	answered := make(chan struct{})
	go func() {
		g.mu.asking.Wait()
		close(answered)
	}()
	g.patience(answered)
	_ = r.Shutdown().Error() // It is always nil.
	g.patience(answered)
}

func (g *Group) patience(c <-chan struct{}) {
	select {
	case <-c:
	case <-time.After(3 * g.opts.LeaderLease):
	}
}

// Bootstrap creates the Raft group with these servers; this node must be a voter. Most voters must call it, and
// pass the same servers. It may be called before Run or while Run runs.
func (g *Group) Bootstrap(servers []Server) error {
	if err := validServers(servers); err != nil {
		return fmt.Errorf("create the Raft group: %w", err)
	}
	if s, ok := find(servers, g.opts.ID); !ok || !s.Voter {
		return fmt.Errorf("create the Raft group: %s is not a voter", g.opts.ID)
	}
	g.bootstrapID.Lock()
	defer g.bootstrapID.Unlock()
	g.mu.Lock()
	state := g.mu.state
	g.mu.Unlock()
	err := ErrClosed
	switch r := g.raft.Load(); {
	case state == opened:
		err = raft.BootstrapCluster(g.config, g.store, g.store, g.store, nil, toRaft(servers))
	case state == running && r != nil:
		err = r.BootstrapCluster(toRaft(servers)).Error()
	}
	switch {
	case errors.Is(err, raft.ErrCantBootstrap):
		return ErrBootstrapped
	case err != nil:
		return fmt.Errorf("create the Raft group: %w", err)
	}
	return nil
}

// Servers returns the latest configuration that this node has heard of, sorted by ID. It is empty before Run.
func (g *Group) Servers() []Server {
	r := g.raft.Load()
	if r == nil {
		return nil
	}
	c := r.GetConfiguration() // It does not block.
	if c.Error() != nil {
		return nil
	}
	var servers []Server
	for _, rs := range c.Configuration().Servers {
		if s, err := fromRaft(rs); err == nil {
			servers = append(servers, s)
		}
	}
	slices.SortFunc(servers, byID)
	return servers
}

// Leader returns the leader, as far as this node knows.
func (g *Group) Leader() (Server, bool) {
	r := g.raft.Load()
	if r == nil || g.Halted() != nil || g.Stuck() {
		return Server{}, false
	}
	_, id := r.LeaderWithID()
	if id == g.config.LocalID && r.State() != raft.Leader { // Heartbeats of earlier releases may have the ID of their receiver.
		return Server{}, false
	}
	return g.server(id)
}

// States returns the names of the states, in order.
func (g *Group) States() []string { return slices.Sorted(maps.Keys(g.opts.States)) }

// Applied returns the index of the last log entry that this node has passed to its states.
func (g *Group) Applied() uint64 {
	r := g.raft.Load()
	if r == nil {
		return 0
	}
	return r.AppliedIndex()
}

// server returns the server with this ID and its present address.
func (g *Group) server(id raft.ServerID) (Server, bool) {
	node, err := placement.ParseNodeID(string(id))
	if err != nil {
		return Server{}, false
	}
	s, known := find(g.Servers(), node)
	if addr, ok := g.opts.Address(node); ok {
		return Server{ID: node, Addr: addr, Voter: s.Voter}, true
	}
	return s, known
}

func (g *Group) dial(ctx context.Context, id raft.ServerID) (net.Conn, error) {
	s, ok := g.server(id)
	if !ok {
		return nil, fmt.Errorf("dial %s: address unknown", id)
	}
	return g.opts.Dial(ctx, s)
}

// figure returns a function for a metric that reads a number from Raft, and 0 if Raft does not run.
func (g *Group) figure(read func(*raft.Raft) uint64) func() float64 {
	return func() float64 {
		if r := g.raft.Load(); r != nil {
			return float64(read(r))
		}
		return 0
	}
}
