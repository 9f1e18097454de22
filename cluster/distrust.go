package cluster

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster/gossip"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// trustCheckInterval is the time between two rounds of checkTrust.
const trustCheckInterval = 5 * time.Second

// Distrust describes a living node to which this one could not connect again, because one refuses the other's certificate.
type Distrust struct{ Node, Reason string }

// Distrusted returns the nodes that have failed a handshake since this node's certificates last changed, by name.
func (c *Cluster) Distrusted() []Distrust {
	if list := c.distrusted.Load(); list != nil {
		return *list
	}
	return nil
}

// LastDialError returns why the last attempt to connect to a node failed, or "" if it succeeded.
func (c *Cluster) LastDialError(id placement.NodeID) string { return c.rpc.LastDialError(id) }

// checkTrust repeats the handshake with every living node after this node's certificate or CAs have changed, until it succeeds.
// Links stay up when a CA is removed, so a node that has missed a step of the rotation would go unnoticed until the next restart.
// The certificates of those links prove nothing, since they may have been renewed in the meantime.
func (c *Cluster) checkTrust(ctx context.Context) error {
	store := c.opts.Trust
	if store == nil || !store.TLS() {
		<-ctx.Done()
		return nil
	}

	checkedAt := map[placement.NodeID]uint64{} // the number of changes at the last successful handshake
	for backoff.Sleep(ctx, trustCheckInterval) {
		changes := store.Changes()
		var distrusted []Distrust
		for _, m := range c.pool.Members() {
			if m.ID == c.Self() || m.State != gossip.Alive || checkedAt[m.ID] == changes {
				continue
			}
			switch reason, err := c.rpc.CheckTrust(ctx, rpc.Peer{ID: m.ID, Addr: m.RPCAddr}); {
			case err != nil: // Other problems report a node that can't be reached.
			case reason != "":
				distrusted = append(distrusted, Distrust{Node: m.Name, Reason: reason})
			default:
				checkedAt[m.ID] = changes
			}
		}
		slices.SortFunc(distrusted, func(a, b Distrust) int { return strings.Compare(a.Node, b.Node) })
		c.distrusted.Store(&distrusted)
	}
	return nil
}
