package gossip

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Settings for memberlist. doc.go explains them.
const (
	probeInterval  = 300 * time.Millisecond
	probeTimeout   = 150 * time.Millisecond
	suspicionMult  = 4
	gossipInterval = 100 * time.Millisecond
	retransmitMult = 8
	exchange       = 15 * time.Second // Between exchanges of states with one other node.
	leaveTimeout   = 4 * time.Second  // Time limit for the announcement that this node leaves.
	streamTimeout  = 10 * time.Second // Time limit of an exchange of states.
	reclaimAddress = time.Millisecond // After its death, a node may have any address.
	// protocolVersion is memberlist's version that all releases use, even if it has newer ones.
	protocolVersion uint8 = 2
)

// Pool is this node's member of the gossip.
type Pool struct {
	opts    Options
	seeds   []seed
	log     *slog.Logger
	metrics *metrics
	keys    keyring
	changed chan struct{}
	rivals  chan struct{} // Signals that a rival was reported.
	bulky   chan struct{} // Signals that there are entries to relay.
	queue   memberlist.TransmitLimitedQueue
	alive   atomic.Int64 // Number of living members. The queue reads it under its lock, where p.mu must not be locked.
	stopped atomic.Pointer[[]Member]

	affiliated chan struct{} // Signals that the cluster ID has changed.
	suspects   chan Member   // that may not hear of their suspicion by UDP
	startsAt   atomic.Pointer[time.Time]

	extension extension
	transport *transport // Set before memberlist starts.

	// life is held while memberlist leaves or shuts down, since it can't do both at the same time.
	life struct {
		sync.Mutex
		list *memberlist.Memberlist // Set while Run runs.
		left bool
	}
	meta metadata // Does not change after memberlist has started.

	mu struct {
		sync.Mutex
		members map[placement.NodeID]Member
		entries *entryTable
		// unmet has the nodes that are only known from entries that others have sent, and since when.
		unmet   map[placement.NodeID]time.Time
		rivals  map[netip.AddrPort]rival
		bulky   map[entryKey]Entry // Entries to relay in streams.
		clocks  map[placement.NodeID]clockProbe
		self    netip.AddrPort
		leaving bool
		// unreached has the addresses that did not answer in the last round of joining, and trying those of the current
		// round.
		unreached, trying []Unreached

		affiliation affiliation
		strangers   map[placement.NodeID]Member // Since is when each was last refused.
		// sharer is a node with this one's address that has refuted its death, and so is not a predecessor.
		sharer placement.NodeID
		// tcpOnly counts the probes in a row that have succeeded only over TCP.
		tcpOnly map[placement.NodeID]int
	}
}

// New returns a Pool. It does nothing before Run.
func New(opts Options) (*Pool, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	p := &Pool{
		opts: opts, log: opts.Logger, metrics: newMetrics(opts.Registerer),
		changed: make(chan struct{}, 1), rivals: make(chan struct{}, 1), bulky: make(chan struct{}, 1),
		affiliated: make(chan struct{}, 1), suspects: make(chan Member, maxSuspects),
		meta: metadata{
			protocol: opts.Protocol, lowest: opts.LowestProtocol, weight: opts.Weight, rpcAddr: opts.RPCAddr,
			name: opts.Name, zone: opts.Zone, region: opts.Region, software: opts.Software,
		},
	}
	if len(opts.Keys) > 0 {
		if err := p.SetKeys(opts.Keys); err != nil {
			return nil, err
		}
	}
	for _, s := range opts.Join {
		parsed, err := parseSeed(s)
		if err != nil {
			return nil, err
		}
		p.seeds = append(p.seeds, parsed)
	}
	longest := p.meta
	longest.started = 1 << 62
	longest.rpcAddr += "[0000:0000:0000:0000:0000:0000:0000:0000]"
	if _, err := longest.encode(); err != nil {
		return nil, err
	}
	p.initQueue()
	p.mu.members = map[placement.NodeID]Member{}
	p.mu.strangers = map[placement.NodeID]Member{}
	p.mu.tcpOnly = map[placement.NodeID]int{}
	p.mu.clocks = map[placement.NodeID]clockProbe{}
	p.mu.entries = newEntryTable(opts.Node)
	p.mu.unmet = map[placement.NodeID]time.Time{}
	p.mu.rivals = map[netip.AddrPort]rival{}
	p.mu.bulky = map[entryKey]Entry{}
	observeExtension(opts.Registerer, &p.extension)
	return p, nil
}

// Run takes part in gossip until ctx is done, or until another node with the same ID is found. It may only be called
// once.
func (p *Pool) Run(ctx context.Context) error {
	p.resolveSelf(ctx)
	p.vacateLastAddress(ctx)
	t, err := newTransport(ctx, &p.opts, p.metrics, &p.extension)
	if err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	p.transport = t
	p.setSelf(t.self)
	list, err := p.start(t)
	if err != nil {
		return fmt.Errorf("gossip at %v: %w", t.self, err)
	}
	p.log.Info("Gossip started", "cluster", p.opts.Cluster, "node", p.opts.Node.String(), "address", t.self)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return p.keepJoining(ctx, list) })
	g.Go(func() error { return p.relay(ctx, list) })

	var others sync.WaitGroup
	defer others.Wait()
	others.Go(func() { p.rejoin(ctx, list) })
	others.Go(func() { p.announceAffiliation(ctx, list) })
	for range maxSuspects {
		others.Go(func() { p.letSuspectsRefute(ctx, list) })
	}

	g.Go(func() error {
		<-ctx.Done()
		p.stop(list) // The other goroutines wait for calls that this ends.
		return nil
	})
	return g.Wait()
}

// setSelf sets the address of this node and the time of its start.
func (p *Pool) setSelf(self netip.AddrPort) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.self = self
	p.meta.started = uint64(max(time.Now().UnixMilli(), 0))
	if host, port, err := net.SplitHostPort(p.meta.rpcAddr); err == nil && host == "" {
		p.meta.rpcAddr = net.JoinHostPort(self.Addr().String(), port)
	}
}

// start creates a memberlist that uses the transport.
func (p *Pool) start(t *transport) (*memberlist.Memberlist, error) {
	c := memberlist.DefaultLANConfig()
	c.Name, c.Label = p.opts.Node.String(), p.opts.Cluster
	c.Transport = t
	c.ProtocolVersion = protocolVersion
	c.ProbeInterval, c.ProbeTimeout = probeInterval, probeTimeout
	c.GossipInterval, c.RetransmitMult = gossipInterval, retransmitMult
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = suspicionMult, 1
	c.PushPullInterval = exchange
	c.TCPTimeout = streamTimeout
	c.DeadNodeReclaimTime = reclaimAddress
	c.EnableCompression = false // LZW costs more than it saves with packets this small.
	c.Logger = newMemberlistLogger(p.log, p.metrics.keyMismatches, p.observeLog)
	d := delegate{p}
	c.Delegate, c.Events, c.Alive, c.Merge, c.Conflict, c.Ping = d, d, d, d, d, d
	c.Keyring = &p.keys.ring // Without keys there is no encryption.
	list, err := memberlist.Create(c)
	if err != nil {
		_ = t.Shutdown() // It never fails.
		return nil, err
	}
	p.life.Lock()
	defer p.life.Unlock()
	p.life.list = list
	return list, nil
}

// stop shuts memberlist down. Only the first call has an effect.
func (p *Pool) stop(list *memberlist.Memberlist) {
	p.life.Lock()
	defer p.life.Unlock()
	if p.life.list != nil {
		p.life.list = nil
		_ = list.Shutdown() // It never fails.
	}
}

// Leave announces that this node leaves, so that the others do not consider it dead. Run continues until its context is
// done, to answer nodes that have not received the announcement yet. Leave takes up to 4 s.
func (p *Pool) Leave(ctx context.Context) error {
	p.life.Lock()
	defer p.life.Unlock()
	if p.life.list == nil || p.life.left {
		return nil
	}
	p.mu.Lock()
	p.mu.leaving = true
	started := time.UnixMilli(int64(p.meta.started))
	p.mu.Unlock()
	if err := p.publish(leavingKey, []byte(leavingValue(started))); err != nil {
		return fmt.Errorf("leave the cluster: %w", err)
	}
	timeout := leaveTimeout
	if end, ok := ctx.Deadline(); ok {
		timeout = min(timeout, max(time.Until(end), time.Millisecond))
	}
	if err := p.life.list.Leave(timeout); err != nil {
		return fmt.Errorf("leave the cluster: %w", err)
	}
	p.life.left = true
	return nil
}

// Wake receives a value after members or entries have changed. Several changes may cause only one value.
func (p *Pool) Wake() <-chan struct{} { return p.changed }

func (p *Pool) notify() {
	select {
	case p.changed <- struct{}{}:
	default:
	}
}

// encodedMetadata returns the encoded metadata of this node.
func (p *Pool) encodedMetadata() []byte {
	meta := p.meta
	p.mu.Lock()
	meta.clusterID = p.mu.affiliation.id
	p.mu.Unlock()

	b, err := meta.encode()
	if err != nil {
		panic(fmt.Sprintf("gossip: metadata that were checked: %v", err))
	}
	return b
}

func (p *Pool) self() netip.AddrPort {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.self
}

func (p *Pool) isLeaving() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mu.leaving
}
