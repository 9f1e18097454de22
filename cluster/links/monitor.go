package links

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// brokenAfter is two probes that time out. By then, gossip has noticed if the other node has crashed.
	brokenAfter = 2 * rpc.ProbeTimeout
	// healTime is how long probes must succeed, so that work does not move back and forth.
	healTime = time.Minute
	// confirmTime lets the other nodes probe both ends of a single link, and report what they find.
	confirmTime = brokenAfter + time.Second

	checkInterval = 500 * time.Millisecond
	// republishInterval repeats a report, since gossip may be losing packets too.
	republishInterval = 2 * time.Second
	// maxProbed bounds the nodes that are probed at once.
	maxProbed = 2 * maxReported
)

// Options of a Monitor. All are required.
type Options struct {
	Peers peers.Peers
	// Suspects returns the nodes that there is a new reason to probe.
	Suspects func() []placement.NodeID
	Probe    func(context.Context, placement.NodeID) (rpc.Fault, error)
	// IsDelayed reports whether this node or its peers have recently been too busy to answer in time.
	IsDelayed func() bool
}

// Monitor probes links, and knows the reports of all nodes.
type Monitor struct {
	opts   Options
	view   atomic.Pointer[view]
	yields atomic.Bool

	mu struct {
		sync.Mutex
		probed map[placement.NodeID]probeState
	}

	// The remaining fields belong to Run.
	published   []byte
	publishedAt time.Time
	followedUp  map[Link]bool // the reports whose ends this node has probed
}

// view has the links between the living nodes of the placement.
type view struct {
	links []Link
	ranks map[placement.NodeID]rank
	// failingSince is from when this node has been an end of a link that fails, or zero.
	failingSince time.Time
}

// probeState is what the probes of one node have found.
type probeState struct {
	fault rpc.Fault
	err   error
	// since is the start of the first probe of those that have all failed, or all succeeded.
	since    time.Time
	isBroken bool
}

func (s probeState) after(began, now time.Time, fault rpc.Fault, err error) probeState {
	if (fault == rpc.NoFault) != (s.fault == rpc.NoFault) {
		s.since = began
	}
	s.fault, s.err = fault, err

	if lasted := now.Sub(s.since); fault != rpc.NoFault && lasted >= brokenAfter {
		s.isBroken = true
	} else if fault == rpc.NoFault && lasted >= healTime {
		s.isBroken = false
	}
	return s
}

// NewMonitor replaces the report of an earlier process.
func NewMonitor(opts Options) (*Monitor, error) {
	m := &Monitor{opts: opts}
	m.view.Store(&view{})
	m.mu.probed = map[placement.NodeID]probeState{}
	return m, opts.Peers.Publish(gossipKey, nil)
}

// Run probes and reports until ctx ends.
func (m *Monitor) Run(ctx context.Context) error {
	var probing sync.WaitGroup
	defer probing.Wait()
	for backoff.Sleep(ctx, checkInterval) {
		v := m.exchange()
		for _, id := range slices.Concat(m.withWitnesses(m.opts.Suspects()), m.newlyReported(v)) {
			if m.beginProbing(id) {
				probing.Go(func() { m.keepProbing(ctx, id) })
			}
		}
	}
	return nil
}

// exchange updates the view, and publishes this node's report.
func (m *Monitor) exchange() *view {
	cluster, self, p := m.opts.Peers, m.opts.Peers.Self(), m.opts.Peers.Placement()
	if p == nil {
		return m.view.Load()
	}
	isAway := func(id placement.NodeID) bool {
		_, isPlaced := p.Node(id)
		return !isPlaced || !cluster.Alive(id)
	}

	own := report{links: m.ownLinks()}
	v := &view{links: slices.Clone(own.links), ranks: map[placement.NodeID]rank{}}
	for _, e := range cluster.Published(gossipKey) {
		if e.Node != self {
			r := decodeReport(e.Node, e.Value)
			v.links, v.ranks[e.Node] = append(v.links, r.links...), r.rank
		}
	}
	v.links = slices.DeleteFunc(v.links, func(l Link) bool { return isAway(l.From) || isAway(l.To) })

	if slices.ContainsFunc(v.links, func(l Link) bool { return l.Has(self) }) {
		own.rank = m.ownRank()
		v.ranks[self] = own.rank
	}
	if slices.ContainsFunc(v.links, func(l Link) bool { return l.Has(self) && !l.IsHealing() }) {
		v.failingSince = m.view.Load().failingSince
		if v.failingSince.IsZero() {
			v.failingSince = time.Now()
		}
	}
	m.view.Store(v)

	value := own.encode()
	isDue := !bytes.Equal(value, m.published) || value != nil && time.Since(m.publishedAt) >= republishInterval
	if isDue && cluster.Publish(gossipKey, value) == nil { // After an error, the next check tries again.
		m.published, m.publishedAt = value, time.Now()
	}
	return v
}

func (m *Monitor) ownRank() rank {
	switch {
	case m.yields.Load():
		return yielding
	case peers.IsLeader(m.opts.Peers):
		return leading
	}
	return following
}

func (m *Monitor) ownLinks() (links []Link) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range slices.SortedFunc(maps.Keys(m.mu.probed), placement.NodeID.Compare) {
		if s := m.mu.probed[id]; s.isBroken {
			links = append(links, Link{From: m.opts.Peers.Self(), To: id, Fault: s.fault})
		}
	}
	return links
}

// withWitnesses adds a few other nodes to living suspects. If the fault is this node's own, it then learns that without a second round.
func (m *Monitor) withWitnesses(suspects []placement.NodeID) []placement.NodeID {
	const witnesses = 2
	cluster, p := m.opts.Peers, m.opts.Peers.Placement()
	isNew := func(id placement.NodeID) bool { return cluster.Alive(id) && m.LastError(id) == nil }
	if p == nil || !slices.ContainsFunc(suspects, isNew) {
		return suspects
	}

	others := slices.DeleteFunc(slices.Clone(p.Peers(cluster.Self())), func(id placement.NodeID) bool {
		return !cluster.Alive(id) || slices.Contains(suspects, id)
	})
	return append(suspects, others[:min(len(others), witnesses)]...)
}

// newlyReported returns the ends of the links that have begun to fail. This node may have had no reason to call them.
func (m *Monitor) newlyReported(v *view) (ends []placement.NodeID) {
	current := map[Link]bool{}
	for _, l := range v.links {
		current[l] = true
		if !m.followedUp[l] && !l.IsHealing() {
			ends = append(ends, l.From, l.To)
		}
	}
	m.followedUp = current
	return ends
}

func (m *Monitor) beginProbing(id placement.NodeID) bool {
	if id == m.opts.Peers.Self() || !m.opts.Peers.Alive(id) {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.mu.probed[id]; ok || len(m.mu.probed) >= maxProbed {
		return false
	}
	m.mu.probed[id] = probeState{}
	return true
}

// keepProbing probes a node until its link is in order, or it is dead.
func (m *Monitor) keepProbing(ctx context.Context, id placement.NodeID) {
	defer func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.mu.probed, id)
	}()

	for s := (probeState{}); m.opts.Peers.Alive(id); {
		began := time.Now()
		fault, err := m.opts.Probe(ctx, id)
		if fault != rpc.Rejected && !s.isBroken && m.opts.IsDelayed() {
			fault = rpc.NoFault
		}
		s = s.after(began, time.Now(), fault, err)
		m.mu.Lock()
		m.mu.probed[id] = s
		m.mu.Unlock()

		// A node that waits for a cluster has to say why, whatever the error is.
		matters := s.isBroken || s.fault != rpc.NoFault || err != nil && m.opts.Peers.Placement() == nil
		if !backoff.Sleep(ctx, rpc.ProbeTimeout-time.Since(began)) || !matters {
			return
		}
	}
}

// Links returns the links that are broken or healing. The result must not be changed.
func (m *Monitor) Links() []Link { return m.view.Load().links }

// Reaches reports whether this node has no reason to doubt that it can call another.
func (m *Monitor) Reaches(id placement.NodeID) bool {
	m.mu.Lock()
	s := m.mu.probed[id]
	m.mu.Unlock()
	return m.opts.Peers.Alive(id) && (!s.isBroken || s.fault == rpc.NoFault)
}

// LastError returns the error of the last probe of a node, or nil.
func (m *Monitor) LastError(id placement.NodeID) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.probed[id].err
}

// Yielding decides whether this node should leave its work to the others, and says whether any of its links fails now.
func (m *Monitor) Yielding(canSpare Sparing) (yields, isFailing bool) {
	v, self := m.view.Load(), m.opts.Peers.Self()
	isFailing = !v.failingSince.IsZero()
	isConfirmed := len(neighbours(v.links)[self]) > 1 || time.Since(v.failingSince) >= confirmTime

	mayYield := m.yields.Load() || isFailing && isConfirmed
	yields = mayYield && slices.Contains(whoYields(v.links, v.ranks, canSpare), self)
	m.yields.Store(yields)
	return yields, isFailing
}
