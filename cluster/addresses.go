package cluster

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"os"
	"time"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	// addressesFile has the gossip addresses of the cluster's nodes, with which they find each other while DNS is down.
	addressesFile     = "addresses"
	addressesVersion  = 1
	maxAddressesBytes = 1 << 20
	// addressesRetryInterval is the pause after a failed write.
	addressesRetryInterval = time.Minute
)

// savedAddresses is the content of addressesFile.
type savedAddresses struct {
	// AdvertiseHost is the setting for which the node's own address is valid.
	AdvertiseHost string                    `json:"advertise_host"`
	Nodes         map[string]gossip.Address `json:"nodes"` // by ID
}

func (c *Cluster) addressesPath() string { return c.opts.FS.PathJoin(c.opts.Dir, addressesFile) }

// loadAddresses returns the addresses that the last run has saved, and this node's own even if its flags have changed. A node can
// start without them, so errors are only logged.
func (c *Cluster) loadAddresses() (all gossip.Addresses, own netip.AddrPort) {
	var saved savedAddresses
	text, err := durable.Read(c.opts.FS, c.addressesPath(), maxAddressesBytes)
	if err == nil {
		err = durable.DecodeChecked(text, addressesVersion, &saved)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		c.opts.Logger.Warn("Could not read the saved addresses of the other nodes; using only --cluster.join", "file", c.addressesPath(), "err", err)
	}
	own = saved.Nodes[c.Self().String()].Gossip
	if err != nil || saved.AdvertiseHost != c.opts.AdvertiseHost {
		return nil, own
	}

	addresses := gossip.Addresses{}
	for node, addr := range saved.Nodes {
		if id, err := placement.ParseNodeID(node); err == nil {
			addresses[id] = addr
		}
	}
	return addresses, own
}

// verifyByHandshake returns a function that checks whether a node is at an address: the handshake of a connection fails with any
// other node. An RPC would do too, but its failure would make other calls to that node back off.
func verifyByHandshake(dial func(context.Context, rpc.Peer) (net.Conn, error)) func(context.Context, placement.NodeID, netip.AddrPort) bool {
	return func(ctx context.Context, id placement.NodeID, addr netip.AddrPort) bool {
		conn, err := dial(ctx, rpc.Peer{ID: id, Addr: addr.String()})
		if err != nil {
			return false
		}
		_ = conn.Close() // Nothing was sent.
		return true
	}
}

// saveAddresses saves the addresses whenever they change, until ctx is done. It has its own goroutine, so that a stalled disk
// holds up neither gossip nor the reconciler.
func (c *Cluster) saveAddresses(ctx context.Context) error {
	var saved gossip.Addresses
	for {
		changed := c.Changed()
		if current := c.placedAddresses(); !maps.Equal(current, saved) {
			if err := c.writeAddresses(current); err != nil {
				c.opts.Logger.Warn("Could not save the addresses of the other nodes; retrying", "err", err)
				if !backoff.Sleep(ctx, addressesRetryInterval) {
					return nil
				}
				continue
			}
			saved = current
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// placedAddresses returns the addresses of the placement's nodes. Gossip may also know removed nodes, and those of other clusters.
func (c *Cluster) placedAddresses() gossip.Addresses {
	p := c.Placement()
	if p == nil {
		return nil
	}
	addresses := c.pool.Addresses()
	maps.DeleteFunc(addresses, func(id placement.NodeID, _ gossip.Address) bool {
		_, placed := p.Node(id)
		return !placed
	})
	return addresses
}

func (c *Cluster) writeAddresses(addresses gossip.Addresses) error {
	saved := savedAddresses{AdvertiseHost: c.opts.AdvertiseHost, Nodes: map[string]gossip.Address{}}
	for id, addr := range addresses {
		saved.Nodes[id.String()] = addr
	}
	return durable.Replace(c.opts.FS, c.addressesPath(), durable.EncodeChecked(addressesVersion, saved))
}
