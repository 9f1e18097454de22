package cluster

import (
	"context"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
)

var _ peers.Peers = (*Cluster)(nil)

// Handle registers a method that other nodes may call. It must be called before Run.
func (c *Cluster) Handle(m rpc.Method, h rpc.Handler) { c.rpc.Handle(m, h) }

// Call sends one message to another node, and returns its response.
func (c *Cluster) Call(ctx context.Context, to placement.NodeID, method string, request []byte) ([]byte, error) {
	peer, ok := c.peer(to)
	if !ok {
		return nil, peers.ErrNoAddress
	}
	return c.rpc.Call(ctx, peer, method, request)
}

// Open starts a request to another node with any number of messages in each direction.
func (c *Cluster) Open(ctx context.Context, to placement.NodeID, method string) (rpc.ClientStream, error) {
	peer, ok := c.peer(to)
	if !ok {
		return nil, peers.ErrNoAddress
	}
	return c.rpc.Open(ctx, peer, method)
}

// Publish replaces this node's gossip state under a key.
func (c *Cluster) Publish(key string, value []byte) error { return c.pool.Publish(key, value) }

// Published returns the gossip state of all nodes under a key, sorted by node. The values must not be changed.
func (c *Cluster) Published(key string) []gossip.Entry { return c.pool.Entries(key) }
