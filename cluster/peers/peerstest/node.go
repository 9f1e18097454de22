package peerstest

import (
	"context"
	"maps"
	"slices"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
)

// Node is the peers.Peers of one node of a Cluster.
type Node struct {
	cluster *Cluster
	id      placement.NodeID

	// The remaining fields are guarded by the cluster's lock.
	uptime    context.Context // ends when the node goes down
	endUptime context.CancelFunc
	placement *placement.Placement
	handlers  map[string]rpc.Handler
	published map[string]gossip.Entry
}

// SetDown takes the node down, or brings it back with the methods and the gossip state that it had.
func (n *Node) SetDown(down bool) {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()

	if down {
		n.endUptime()
	} else if n.uptime.Err() != nil {
		n.uptime, n.endUptime = context.WithCancel(context.Background())
	}
	n.cluster.notifyLocked()
}

// Down reports whether the node is down.
func (n *Node) Down() bool {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	return n.uptime.Err() != nil
}

// Reset removes the node's methods and its gossip state, for a test that starts the feature again.
func (n *Node) Reset() {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()

	clear(n.handlers)
	clear(n.published)
	n.cluster.notifyLocked()
}

// SetPlacement changes the placement that this node knows. The other nodes keep theirs.
func (n *Node) SetPlacement(p *placement.Placement) {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()

	n.placement = p
	n.cluster.notifyLocked()
}

// Methods returns the names of the methods that the node has registered, sorted.
func (n *Node) Methods() []string {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	return slices.Sorted(maps.Keys(n.handlers))
}

// Self implements peers.Peers.
func (n *Node) Self() placement.NodeID { return n.id }

// Placement implements peers.Peers.
func (n *Node) Placement() *placement.Placement {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	return n.placement
}

// Alive implements peers.Peers. To a node that is down, only that node itself is alive.
func (n *Node) Alive(id placement.NodeID) bool {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	return id == n.id || n.reachableLocked(id) != nil
}

// reachableLocked returns the node with an ID, or nil if it or this node is down.
func (n *Node) reachableLocked(id placement.NodeID) *Node {
	if n.uptime.Err() != nil {
		return nil
	}
	return n.cluster.upLocked(id)
}

// IsMajority implements peers.Peers. The voters are all nodes that have been added.
func (n *Node) IsMajority(has func(placement.NodeID) bool) bool {
	n.cluster.mu.Lock()
	voters := len(n.cluster.mu.nodes)
	n.cluster.mu.Unlock()

	count := 0
	for i := range voters {
		if has(ID(i)) {
			count++
		}
	}
	return 2*count > voters
}

// AllSupport implements peers.Peers.
func (n *Node) AllSupport(version uint8) bool {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	return version <= n.cluster.mu.version
}

// Changed implements peers.Peers.
func (n *Node) Changed() <-chan struct{} {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	return n.cluster.mu.changed
}

// Leader implements peers.Peers.
func (n *Node) Leader() (placement.NodeID, bool) {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()

	if !n.cluster.mu.hasQuorum {
		return placement.NodeID{}, false
	}
	return ID(n.cluster.mu.leader), true
}

// Propose implements peers.Peers. It fails if the state can't read the command.
func (n *Node) Propose(ctx context.Context, state string, command []byte) ([]byte, error) {
	_, hasLeader := n.Leader()
	if !hasLeader || n.Down() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return n.cluster.apply(state, command)
}

// Applied implements peers.Peers. It is the number of commands so far.
func (n *Node) Applied() uint64 {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	return n.cluster.mu.applied
}

// Publish implements peers.Peers. An empty value deletes the entry.
func (n *Node) Publish(key string, value []byte) error {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()

	n.published[key] = gossip.Entry{Node: n.id, Version: n.published[key].Version + 1, Key: key, Value: slices.Clone(value)}
	n.cluster.notifyLocked()
	return nil
}

// Published implements peers.Peers.
func (n *Node) Published(key string) []gossip.Entry {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()

	var entries []gossip.Entry
	for _, node := range n.cluster.mu.nodes {
		if entry := node.published[key]; len(entry.Value) > 0 {
			entries = append(entries, entry)
		}
	}
	return entries
}
