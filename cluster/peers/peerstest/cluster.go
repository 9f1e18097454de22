package peerstest

import (
	"context"
	"fmt"
	"sync"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/rpc"
)

// ID returns the ID of the node with an index. Indexes count from zero, in the order in which nodes are added.
func ID(index int) placement.NodeID { return placement.NodeID{byte(index + 1)} }

// Members returns the first nodes of a Cluster as input for a placement. Their names are n0, n1 and so on.
func Members(count int) []placement.Node {
	members := make([]placement.Node, count)
	for i := range members {
		members[i] = placement.Node{ID: ID(i), Name: fmt.Sprint("n", i), Weight: 1}
	}
	return members
}

// State is the part of a replicated state that a proposal uses.
type State interface {
	Reads(command []byte) error
	Apply(command []byte) (result []byte)
}

// Cluster is a set of nodes in memory.
type Cluster struct {
	placement *placement.Placement // with which each node begins

	// applying makes commands apply one at a time, as in Raft. It is taken before mu.
	applying sync.Mutex

	mu struct {
		sync.Mutex
		nodes        []*Node
		changed      chan struct{}
		version      uint8
		leader       int
		hasQuorum    bool
		states       map[string]State
		applied      uint64
		nextProposal error
	}
}

// New returns a cluster without nodes. It has a quorum and the current protocol version, and its first node leads. A node of
// the placement counts as down until it is added. The placement may be nil.
func New(p *placement.Placement) *Cluster {
	c := &Cluster{placement: p}
	c.mu.changed = make(chan struct{})
	c.mu.version = protocol.Current
	c.mu.hasQuorum = true
	c.mu.states = map[string]State{}
	return c
}

// Add adds the next node, which is up. It need not be in the placement.
func (c *Cluster) Add() *Node {
	c.mu.Lock()
	defer c.mu.Unlock()

	n := &Node{
		cluster: c, id: ID(len(c.mu.nodes)), placement: c.placement,
		handlers: map[string]rpc.Handler{}, published: map[string]gossip.Entry{},
	}
	n.uptime, n.endUptime = context.WithCancel(context.Background())

	c.mu.nodes = append(c.mu.nodes, n)
	c.notifyLocked()
	return n
}

// SetState sets the state to which the nodes apply the commands for a name.
func (c *Cluster) SetState(name string, s State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.states[name] = s
}

// SetVersion sets the protocol version that the cluster uses.
func (c *Cluster) SetVersion(version uint8) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.version = version
}

// SetLeader makes the node with an index the leader.
func (c *Cluster) SetLeader(index int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.leader = index
}

// Leader returns the index of the node that leads while there is a quorum.
func (c *Cluster) Leader() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.leader
}

// SetQuorum sets whether Raft has a quorum. Without one, no node knows a leader, and new proposals wait until their context ends.
func (c *Cluster) SetQuorum(has bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.hasQuorum = has
}

// FailNextProposal makes the next proposal return an error instead of being applied.
func (c *Cluster) FailNextProposal(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.nextProposal = err
}

// apply commits a command.
func (c *Cluster) apply(name string, command []byte) ([]byte, error) {
	c.applying.Lock()
	defer c.applying.Unlock()

	c.mu.Lock()
	state, failure := c.mu.states[name], c.mu.nextProposal
	c.mu.nextProposal = nil
	c.mu.Unlock()

	if failure != nil {
		return nil, failure
	}
	if state == nil {
		return nil, fmt.Errorf("the cluster has no state %q", name)
	}
	if err := state.Reads(command); err != nil {
		return nil, fmt.Errorf("read a command for the state %q: %w", name, err)
	}

	// The state is called without mu, so that it may use the nodes.
	result := state.Apply(command)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.applied++
	return result, nil
}

// upLocked returns the node with an ID, or nil if it is down or has not been added.
func (c *Cluster) upLocked(id placement.NodeID) *Node {
	for _, n := range c.mu.nodes {
		if n.id == id && n.uptime.Err() == nil {
			return n
		}
	}
	return nil
}

// notifyLocked wakes those that wait for Changed.
func (c *Cluster) notifyLocked() {
	close(c.mu.changed)
	c.mu.changed = make(chan struct{})
}
