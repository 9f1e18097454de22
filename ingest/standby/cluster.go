package standby

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/ingest/standby/wire"
	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/chunk"
)

// Cluster is the cluster half of replication. On a standby it has the nodes agree on State, and distributes old samples to their
// replicas. In a region it records deletions for the standbys.
type Cluster struct {
	// Clock has the cluster's time; nil is the machine's clock. It must be set before the first use.
	Clock *wallclock.Clock

	peers peers.Peers
	state *State
	bulk  *bulk.Cluster
	// worker is nil until a Follower runs.
	worker atomic.Pointer[worker]
}

// NewCluster registers the methods for other nodes.
func NewCluster(p peers.Peers, state *State) *Cluster {
	c := &Cluster{peers: p, state: state}
	p.Handle(rpc.Method{Name: taskMethod}, peers.ServeJSON(c.serveTask))
	return c
}

// serveTask carries out a task of the leader. Its error is part of the result, so that its progress is not lost.
func (c *Cluster) serveTask(ctx context.Context, t task) (result, error) {
	w := c.worker.Load()
	if w == nil {
		return result{}, errNotFollowing
	}
	r, err := w.do(ctx, t)
	if err != nil {
		r.Error = err.Error()
	}
	return r, nil
}

// ImportThrough makes a standby store old samples as an import does, which needs only a quorum of the replicas.
// It must be called before a Follower runs.
func (c *Cluster) ImportThrough(b *bulk.Cluster) { c.bulk = b }

// Configure sets the options with which a Follower takes part in the cluster.
func (c *Cluster) Configure(opts *Options) {
	opts.State, opts.Propose, opts.Import = c.state, c.peers.Propose, c.importBlocks
	opts.cluster = c
	opts.Leads = func() bool { return peers.IsLeader(c.peers) }
}

// RecordDeletion has the standbys of this region repeat a deletion that the region has carried out. began is a time before
// any sample was deleted.
func (c *Cluster) RecordDeletion(ctx context.Context, began time.Time, d feed.Deletion) error {
	if d.Maxt = min(d.Maxt, c.Clock.Now().UnixMilli()); d.Mint > d.Maxt {
		return nil
	}
	if _, err := c.peers.Propose(ctx, feed.DeletionsName, feed.Record(began, d)); err != nil {
		return fmt.Errorf("the samples are deleted here, but standbys of this region may keep them; repeat the request: %w", err)
	}
	return nil
}

// importBlocks has the replicas store those samples of a time range that they lack.
func (c *Cluster) importBlocks(ctx context.Context, of feed.TimeRange, blocks [][]byte) error {
	return inBatches(wire.StoredIn(blocks), of, func(batch []chunk.Series) error { return c.bulk.Import(ctx, batch) })
}
