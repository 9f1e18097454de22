package peers

import (
	"context"
	"errors"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
)

// Peers is this node's view of its cluster, and its way to the other nodes.
type Peers interface {
	// Self returns the ID of this node.
	Self() placement.NodeID
	// Placement returns the nodes and their shards, or nil before this node knows a placement.
	Placement() *placement.Placement
	// Alive reports whether a node is alive, as far as gossip knows.
	Alive(placement.NodeID) bool
	// IsMajority reports whether a set of nodes would be the larger side of a partition.
	IsMajority(has func(placement.NodeID) bool) bool
	// AllSupport reports whether the cluster uses a version of package protocol, so that all nodes support it for good.
	AllSupport(version uint8) bool
	// Changed returns a channel that is closed when the members, their gossip state, the leader or the placement have changed.
	Changed() <-chan struct{}

	// Handle registers a method that other nodes may call. A node must register a method to call it, too.
	Handle(rpc.Method, rpc.Handler)
	// Call sends one message to another node, and returns its response.
	Call(ctx context.Context, to placement.NodeID, method string, request []byte) ([]byte, error)
	// Open starts a request to another node with any number of messages in each direction.
	Open(ctx context.Context, to placement.NodeID, method string) (rpc.ClientStream, error)

	// Leader returns the leader of the Raft group, if this node knows one.
	Leader() (placement.NodeID, bool)
	// Propose applies a command to a replicated state on all nodes, and returns the result. After an error the command may
	// have been applied all the same.
	Propose(ctx context.Context, state string, command []byte) (result []byte, err error)
	// Applied returns the index of the last Raft entry that this node has applied.
	Applied() uint64

	// Publish replaces this node's gossip state under a key.
	Publish(key string, value []byte) error
	// Published returns the gossip state of all nodes under a key, including that of this node.
	Published(key string) []gossip.Entry
}

// ErrNoAddress is the error of a request to a node whose address is unknown.
var ErrNoAddress error = &rpc.Error{
	Code: rpc.Unavailable, Text: "no address is known for the node: gossip has not reported it since this node started",
}

// Others returns the other nodes of the placement that are alive.
func Others(p Peers) (others []placement.NodeID) {
	if now := p.Placement(); now != nil {
		for i := range now.Nodes {
			if id := now.Nodes[i].ID; id != p.Self() && p.Alive(id) {
				others = append(others, id)
			}
		}
	}
	return others
}

// Name returns the name of a node, or its ID if the name is unknown.
func Name(p Peers, id placement.NodeID) string {
	if now := p.Placement(); now != nil {
		if n, ok := now.Node(id); ok && n.Name != "" {
			return n.Name
		}
	}
	return id.String()
}

// IsLeader reports whether this node leads the Raft group.
func IsLeader(p Peers) bool {
	leader, ok := p.Leader()
	return ok && leader == p.Self()
}

// errNoLeader is the warning for those who read replicated state while it cannot change. It names no nodes, so any user may see it.
var errNoLeader = errors.New("this node knows no Raft leader, so rules and alerts may be outdated, and silences cannot be changed")

// CheckLeader returns an error unless this node knows a leader.
func CheckLeader(p Peers) error {
	if _, known := p.Leader(); !known {
		return errNoLeader
	}
	return nil
}
