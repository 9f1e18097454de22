package share

import (
	"context"
	"encoding/binary"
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
	// gossipKey is the key of each node's Word.
	gossipKey = "share"
	// notifyMethod sends a node's Word directly, since gossip is slower.
	notifyMethod = "share.Tell"
	// notifyTimeout is the timeout for the other nodes' responses.
	notifyTimeout = 2 * time.Second
	// notifyIntervalPerNode times the number of nodes is the minimum time between two changes that a node sends directly.
	notifyIntervalPerNode = 50 * time.Millisecond
	// MaxAlwaysNotify is the largest cluster that sends changes directly even if it has no pushed groups. Without groups,
	// the delay of gossip only means that a target is scraped twice for a little longer, which is harmless.
	MaxAlwaysNotify = 12
)

// Sharing is this node's part in the work that the nodes divide: scraping targets, and keeping pushed groups. Each node
// publishes by gossip which of this work it does. Changes are rare, and are also sent to each node directly, since two
// nodes may do the same work until all know the change.
type Sharing struct {
	opts     Options
	peers    peers.Peers
	metrics  *metrics
	groups   atomic.Pointer[Shares]
	fence    *Fence
	pauses   Pauses
	scraping scraping
	left     chan struct{} // closed when the other nodes have taken over
	unsent   chan struct{} // signals that mu.unsent is set
	// majority is set while this node sees most of the cluster. Otherwise the others may have replaced it, and don't ask it
	// before they repeat its groups.
	majority atomic.Bool

	mu struct {
		sync.Mutex
		published    NodeState
		keepsGroups  bool      // this node accepts pushes
		leaving      bool      // this node does no shared work any more
		disagreement time.Time // since when the nodes disagree on the keepers of groups; zero if they agree
		received     map[placement.NodeID]notification
		unsent       *notification // the latest change that has not been sent directly yet
	}
}

// notification is an encoded Word that is sent directly. It replaces the one from gossip if that has the same version or an
// older one.
type notification struct {
	version uint64
	value   []byte
}

// NewSharing registers the methods for other nodes, and replaces the Word that an earlier process has published.
func NewSharing(opts Options) (*Sharing, error) {
	p := opts.Peers
	s := &Sharing{opts: opts, peers: p, metrics: newMetrics(opts.Registerer, opts.Lists), left: make(chan struct{}), unsent: make(chan struct{}, 1)}
	s.groups.Store(New(p.Self()))
	s.mu.received = map[placement.NodeID]notification{}
	s.fence = NewFence(FenceOptions{
		Self: p.Self(), Applied: p.Applied, Ask: s.askReport, IsMajority: p.IsMajority, Keepers: s.Keepers, Witnesses: s.witnesses,
	})
	s.scraping.targets.Store(NewTargets(p.Self()))
	s.scraping.warned, s.scraping.drifted = map[placement.NodeID]bool{}, make(chan placement.NodeID)
	p.Handle(rpc.Method{Name: notifyMethod, MaxMessage: 1 << 10}, rpc.Unary(s.receive))
	p.Handle(rpc.Method{Name: reportMethod, MaxMessage: 1 << 10}, rpc.Unary(s.serveReport))
	p.Handle(rpc.Method{Name: jobsMethod, MaxMessage: maxJobsBytes}, rpc.Unary(s.serveJobs))
	return s, p.Publish(gossipKey, NodeState{}.Append(nil))
}

// Run updates the shares of the work until ctx ends. The node must have a placement.
func (s *Sharing) Run(ctx context.Context) error {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { s.sendChanges(ctx) })
	tasks.Go(func() { s.pauses.Run(ctx) })
	tasks.Go(func() { s.explainDrifts(ctx) })
	for {
		changed := s.peers.Changed() // closed at least once a second
		s.Update()
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// Update updates this node's shares. If the node's own work has changed, it informs the other nodes.
func (s *Sharing) Update() {
	change := s.reconcile(time.Now())
	if change == nil {
		return
	}
	s.mu.Lock()
	if s.mu.unsent == nil || s.mu.unsent.version < change.version {
		s.mu.unsent = change
	}
	s.mu.Unlock()
	select {
	case s.unsent <- struct{}{}:
	default:
	}
}

// sendChanges sends this node's changes to the other nodes until ctx ends. A change of one node changes the view of all
// others, which send that to all in turn. So that n nodes that start together do not make n³ calls, each waits after a
// change, and then sends only its latest one.
func (s *Sharing) sendChanges(ctx context.Context) {
	var sending sync.WaitGroup
	defer sending.Wait()
	for {
		select {
		case <-s.unsent:
		case <-ctx.Done():
			return
		}
		s.mu.Lock()
		change := s.mu.unsent
		s.mu.unsent = nil
		s.mu.Unlock()
		nodes := len(s.peers.Placement().Nodes)
		if groups, _, _ := s.opts.Lists.Size(); change == nil || nodes > MaxAlwaysNotify && groups == 0 {
			continue
		}
		sending.Go(func() { s.notify(change) })
		if !backoff.Sleep(ctx, notifyIntervalPerNode*time.Duration(nodes-1)) {
			return
		}
	}
}

// reconcile publishes this node's Word and reads those of the others. It returns a change that must also be sent to each node
// directly, or nil.
func (s *Sharing) reconcile(now time.Time) (change *notification) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var own NodeState
	if !s.mu.leaving {
		own.Groups = s.mu.keepsGroups
		s.describeJobsLocked(&own, now)
	}
	statuses, nodes := s.statusesLocked()
	hasJobs := own.Scrapes
	own = s.yield(own, nodes, statuses)
	statuses[s.peers.Self()] = own
	keepers, agreed := s.keepersLocked(statuses, nodes, now)
	own.View = View(keepers)
	change = s.publishLocked(own)
	shares := s.groups.Load().With(keepers, now)
	if shares != s.groups.Load() {
		s.fence.Invalidate()
	}
	if !agreed {
		shares = shares.Doubted(now)
	}
	s.groups.Store(shares)
	s.majority.Store(s.peers.IsMajority(s.peers.Alive))
	s.scraping.hasAllJobs.Store(s.hasAllJobs(statuses))
	s.metrics.push.Set(float64(len(keepers)))
	if hasJobs { // A node that shuts down keeps its share to the end.
		s.shareTargetsLocked(nodes, statuses, now) // Last, since it modifies statuses.
	}
	return change
}

// keepersLocked returns the nodes that keep groups, and whether all nodes agree on them. If they disagree for long, it
// does not wait for them any more.
func (s *Sharing) keepersLocked(statuses map[placement.NodeID]NodeState, nodes []Node, now time.Time) (keepers []Node, agreed bool) {
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !statuses[n.ID].Groups })
	views := make(map[placement.NodeID]uint64, len(nodes))
	for _, n := range nodes {
		views[n.ID] = statuses[n.ID].View
	}
	self := s.peers.Self()
	keepers, agreed = Keepers(self, nodes, views, true)
	switch {
	case agreed:
		s.mu.disagreement = time.Time{}
	case s.mu.disagreement.IsZero():
		s.mu.disagreement = now
	case now.Sub(s.mu.disagreement) >= Doubt:
		return Keepers(self, nodes, views, false)
	}
	return keepers, agreed
}

// publishLocked publishes a changed Word. It returns the change if more than the digests differ.
func (s *Sharing) publishLocked(own NodeState) (change *notification) {
	before := s.mu.published
	if own == before {
		return nil
	}
	if err := s.peers.Publish(gossipKey, own.Append(nil)); err != nil {
		s.opts.Logger.Error("Could not publish whether this node scrapes targets and accepts pushes", "err", err)
		return nil
	}
	s.mu.published = own
	// Send changes of the view directly, too. A node with an old view might store an old value of a group that is now
	// pushed to another node.
	if own.SameTargets(before) && own.Groups == before.Groups && own.View == before.View {
		return nil
	}
	for _, e := range s.peers.Published(gossipKey) {
		if e.Node == s.peers.Self() {
			change = &notification{e.Version, e.Value}
		}
	}
	return change
}

// statusesLocked returns the Word of each living node, and the nodes that do shared work: those that are not draining or, if
// all are draining, all of them.
func (s *Sharing) statusesLocked() (statuses map[placement.NodeID]NodeState, nodes []Node) {
	statuses = map[placement.NodeID]NodeState{}
	p := s.peers.Placement()
	if p == nil {
		return statuses, nil
	}
	gossiped := make(map[placement.NodeID]notification, len(p.Nodes))
	for _, e := range s.peers.Published(gossipKey) {
		gossiped[e.Node] = notification{e.Version, e.Value}
	}
	var draining []Node
	for _, n := range p.Nodes {
		latest := gossiped[n.ID]
		if direct, ok := s.mu.received[n.ID]; ok && direct.version >= latest.version {
			latest = direct
		}
		status, err := DecodeNodeState(latest.value)
		if err != nil || !s.peers.Alive(n.ID) {
			continue
		}
		statuses[n.ID] = status
		one := Node{ID: n.ID, Weight: n.Weight, Zone: n.Zone}
		if n.State == placement.Active {
			nodes = append(nodes, one)
		} else {
			draining = append(draining, one)
		}
	}
	if len(nodes) == 0 {
		nodes = draining
	}
	return statuses, nodes
}

// UntilHandover returns a context for shared work. When ctx ends, it ends only after the other nodes have taken over.
func (s *Sharing) UntilHandover(ctx context.Context) (context.Context, context.CancelFunc) {
	until, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		s.leave()
		cancel()
	})
	return until, func() { stop(); cancel() }
}

// leave gives this node's shared work to the other nodes. It returns when they have been informed.
func (s *Sharing) leave() {
	s.mu.Lock()
	before := s.mu.leaving
	s.mu.leaving = true
	s.mu.Unlock()
	if before {
		<-s.left
		return
	}
	if change := s.reconcile(time.Now()); change != nil {
		s.notify(change)
	}
	close(s.left)
}

// notify sends a change to all other nodes that do shared work.
func (s *Sharing) notify(change *notification) {
	s.mu.Lock()
	others, _ := s.statusesLocked()
	s.mu.Unlock()
	delete(others, s.peers.Self())
	ctx, cancel := context.WithTimeout(context.Background(), notifyTimeout)
	defer cancel()
	message := append(binary.AppendUvarint(nil, change.version), change.value...)
	for _, r := range peers.AskAll(ctx, slices.Collect(maps.Keys(others)), func(ctx context.Context, id placement.NodeID) ([]byte, error) {
		return s.peers.Call(ctx, id, notifyMethod, message)
	}) {
		if r.Err != nil {
			s.opts.Logger.Info("Could not notify a node directly of a change in shared work; it learns of it by gossip", "node", r.Node, "err", r.Err)
		}
	}
}

// receive serves notifyMethod.
func (s *Sharing) receive(_ context.Context, from rpc.Identity, message []byte) ([]byte, error) {
	version, n := binary.Uvarint(message)
	if n <= 0 {
		return nil, &rpc.Error{Code: rpc.Invalid, Text: "no version"}
	}
	s.mu.Lock()
	if s.mu.received[from.Node].version <= version {
		s.mu.received[from.Node] = notification{version, slices.Clone(message[n:])}
	}
	s.mu.Unlock()
	s.Update()
	return []byte{0}, nil
}
