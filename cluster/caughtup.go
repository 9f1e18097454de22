package cluster

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster/completeness"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// downTimeout is how long a node must be down before CatchingUp stops waiting for it. It is long enough for a node that
// has just started to hear from all that are up.
const downTimeout = 30 * time.Second

// CatchingUp says what this node still has to receive before the next node of a rolling update may be restarted, and is
// empty if there is nothing to wait for.
//
// Every node must first reach a majority, and one that started empty must take its place (see newcomer.go). After that, it
// equals Lacks while all nodes are up. While one is down, Lacks may never be empty: only that node can confirm that it
// has no hints for this one, and repair may need it. The others must be able to enter service nevertheless, so then only
// what living nodes can give counts: their hints, and the samples that this node has lost.
func (c *Cluster) CatchingUp() string {
	if _, led := c.Leader(); !led && !c.reachedMajority.Load() {
		return "this node has not reached a majority of the cluster. Start the other nodes, and check the network, the certificates and the gossip keys"
	}
	lacks := c.Lacks()
	switch {
	case lacks != "" && !c.hasDownNode():
		return lacks
	case lacks != "" && c.newcomerWaits() != "":
		return lacks + c.blockedCopies()
	case c.opts.Repairing != nil && c.opts.Repairing():
		return "this node may have lost samples, and is comparing itself with the replicas that are up"
	}
	if c.Completeness().Lacks(completeness.Serve, c.Self()) {
		return "other nodes are still delivering the samples that they have buffered for this node"
	}
	return ""
}

// blockedCopies returns a sentence to append if some shards can't be copied, because acknowledged samples may be on dead nodes only.
func (c *Cluster) blockedCopies() string {
	p := c.Placement()
	if c.outlook(p).unreadable == 0 {
		return ""
	}
	return ". Some shards have too few living replicas for that. Start the nodes that are down, or remove them if they are lost: " +
		strings.Join(c.downNodes(p), ", ")
}

// hasDownNode reports whether a node of the placement has been down for downTimeout.
func (c *Cluster) hasDownNode() bool {
	p := c.Placement()
	return slices.ContainsFunc(c.seen(c.pool.Members(), p), func(m member) bool {
		_, placed := p.Node(m.ID)
		return placed && !m.alive && min(time.Since(m.since), time.Since(c.started)) >= downTimeout
	})
}

// reachMajority returns when this node has heard from a leader, or most nodes have answered a request, or ctx ends. Gossip does
// not prove that: it has its own port and keys.
func (c *Cluster) reachMajority(ctx context.Context) {
	for backoff.Sleep(ctx, reconcileInterval) {
		if _, led := c.Leader(); led || c.majorityAnswers(ctx) {
			c.reachedMajority.Store(true)
			return
		}
	}
}

func (c *Cluster) majorityAnswers(ctx context.Context) bool {
	return c.IsMajority(c.Alive) && c.IsMajority(c.Ping(ctx))
}

// Ping sends a request to all other nodes, and returns a function that reports whether a node has answered.
func (c *Cluster) Ping(ctx context.Context) func(placement.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	responses := peers.AskAll(ctx, peers.Others(c), func(ctx context.Context, id placement.NodeID) ([]byte, error) {
		return c.Call(ctx, id, clusterIDMethod, nil)
	})
	answered := map[placement.NodeID]bool{c.Self(): true}
	for _, r := range responses {
		answered[r.Node] = r.Err == nil
	}
	return func(id placement.NodeID) bool { return answered[id] }
}
