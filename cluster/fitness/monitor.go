package fitness

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/consensus"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// gossipKey has the State of a node that is unfit.
	gossipKey = "unfit"

	checkInterval = time.Second
	// transferInterval is the time between two attempts to transfer the leadership. Raft refuses proposals during each.
	transferInterval = 10 * time.Second
	transferTimeout  = 3 * time.Second
)

// Monitor knows which nodes are fit, and withdraws this one while it is not.
type Monitor struct {
	opts    Options
	metrics *metrics
	cluster atomic.Pointer[Cluster] // nil on a standalone node, and until Join
	view    atomic.Pointer[view]
	probing sync.Mutex // held while this node's disk is probed

	// The remaining fields belong to Run.
	history     history
	published   State
	transferred time.Time
	isSilent    bool // It stays out of the Raft group.
}

// view is the result of the last check.
type view struct {
	own   State
	unfit map[placement.NodeID]State // including this node
	// fitSuffice is set if there are no unfit nodes, or the fit ones accept writes to all shards.
	fitSuffice bool
}

// NewMonitor returns the Monitor of a node that is fit.
func NewMonitor(opts Options) *Monitor {
	m := &Monitor{opts: opts, metrics: newMetrics(opts.Registerer)}
	m.view.Store(&view{})
	return m
}

// Join connects the Monitor to a cluster that is not running yet, and replaces what an earlier process has published.
func (m *Monitor) Join(c Cluster) error {
	c.Peers.Handle(rpc.Method{Name: probeMethod, MaxMessage: 1 << 10}, rpc.Unary(m.serveProbe))
	if err := c.Peers.Publish(gossipKey, nil); err != nil {
		return fmt.Errorf("publish the fitness of this node: %w", err)
	}
	m.cluster.Store(&c)
	return nil
}

// Own returns the state of this node.
func (m *Monitor) Own() State { return m.view.Load().own }

// Unfit returns the live nodes of the cluster that are unfit. The map must not be changed.
func (m *Monitor) Unfit() map[placement.NodeID]State { return m.view.Load().unfit }

// Fit reports whether a node is not known to be unfit. A standalone node always counts as fit.
func (m *Monitor) Fit(id placement.NodeID) bool { return m.Unfit()[id] == Fit }

// Writable reports whether every shard has a write quorum among the live nodes whose disks work.
func (m *Monitor) Writable(cluster peers.Peers) bool {
	p := cluster.Placement()
	if p == nil {
		return false
	}
	working := map[placement.NodeID]bool{}
	for _, n := range p.Nodes {
		if m.canStore(cluster, n.ID) {
			working[n.ID] = true
		}
	}
	return len(working) == len(p.Nodes) || nodeSet(func(id placement.NodeID) bool { return working[id] }).canWrite(p)
}

// Withdrawn reports whether clients should use other nodes: this one is unfit, and fit ones accept writes to all shards.
func (m *Monitor) Withdrawn() bool {
	v := m.view.Load()
	return v.own != Fit && v.fitSuffice
}

// Disconnected reports whether this node has left its work to the others because its connections fail.
func (m *Monitor) Disconnected() bool { return m.Own() == Disconnected }

// Absent is Withdrawn for any node of the cluster.
func (m *Monitor) Absent(id placement.NodeID) bool {
	v := m.view.Load()
	return v.unfit[id] != Fit && v.fitSuffice
}

// Failure returns the error of a recent write or sync that has failed, or nil.
func (m *Monitor) Failure() error { return m.opts.Disk.Failure() }

// Run checks the disk until ctx ends or the node exits.
func (m *Monitor) Run(ctx context.Context) {
	for backoff.Sleep(ctx, checkInterval) {
		stall := m.opts.Disk.stall()
		own := m.history.observe(time.Now(), stall >= StalledAfter || m.opts.Disk.crawls(), m.opts.Full())

		c := m.cluster.Load()
		if c == nil || c.Peers.Placement() == nil {
			m.metrics.set(own, stall)
			m.view.Store(&view{own: own})
			continue
		}
		own = cmp.Or(own, m.networkState(c))
		m.metrics.set(own, stall)
		usable := m.exchange(c, own)

		// A stalled leader can't transfer anything, and would send heartbeats for ever. So may a disconnected one.
		m.isSilent = own == Stalled || own == Disconnected && (m.isSilent || peers.IsLeader(c.Peers))
		c.Raft.SetStalled(m.isSilent && usable.hasQuorum(c.Raft.Servers()))
		if own != Fit && !m.isSilent {
			m.transferLeadership(ctx, c, usable)
		}

		if m.mustExit(ctx, c, usable) {
			m.opts.Exit(fmt.Errorf("the disk of %s has stalled for %s", m.opts.Dir, stall.Round(time.Second)))
			return
		}
	}
}

// networkState returns the state of this node if its disk is healthy.
func (m *Monitor) networkState(c *Cluster) State {
	yields, isFailing := c.Yielding(func(without []placement.NodeID) bool {
		rest := nodeSet(func(id placement.NodeID) bool { return m.canStore(c.Peers, id) && !slices.Contains(without, id) })
		return rest.hasQuorum(c.Raft.Servers()) && rest.canWrite(c.Peers.Placement())
	})
	switch {
	case !yields:
		return Fit
	case isFailing:
		return Disconnected
	}
	return Reconnecting
}

func (m *Monitor) canStore(cluster peers.Peers, id placement.NodeID) bool {
	state := m.Unfit()[id]
	return cluster.Alive(id) && state != Full && state != Stalled
}

// exchange publishes the state of this node, and updates the view. It returns the nodes that are fit and alive.
func (m *Monitor) exchange(c *Cluster, own State) (usable nodeSet) {
	// After an error, the next check tries again.
	if own != m.published && c.Peers.Publish(gossipKey, []byte{byte(own)}) == nil {
		m.published = own
	}

	v := &view{own: own, unfit: map[placement.NodeID]State{}}
	for _, e := range c.Peers.Published(gossipKey) {
		saysUnfit := len(e.Value) > 0 && State(e.Value[0]) != Fit
		if saysUnfit && e.Node != c.Peers.Self() && c.Peers.Alive(e.Node) {
			v.unfit[e.Node] = State(e.Value[0])
		}
	}

	usable = func(id placement.NodeID) bool { return v.unfit[id] == Fit && c.Peers.Alive(id) }
	if own != Fit {
		v.unfit[c.Peers.Self()] = own
	}
	v.fitSuffice = len(v.unfit) == 0 || usable.canWrite(c.Peers.Placement())
	m.view.Store(v)
	return usable
}

// transferLeadership passes the leadership to a usable voter, if this node has it.
func (m *Monitor) transferLeadership(ctx context.Context, c *Cluster, usable nodeSet) {
	if !peers.IsLeader(c.Peers) || time.Since(m.transferred) < transferInterval {
		return
	}
	voters := slices.DeleteFunc(c.Raft.Servers(), func(s consensus.Server) bool { return !s.Voter || !usable(s.ID) })
	if len(voters) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	m.transferred = time.Now()
	// Raft logs a failure. The choice is random, so that the next attempt may go to another voter.
	_ = c.Raft.TransferLeadership(ctx, voters[rand.IntN(len(voters))])
}
