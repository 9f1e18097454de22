package catalog

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// appliedMethod returns the index of the last Raft entry that a node has applied.
	appliedMethod = "catalog.applied"
	// importedMethod takes a catalog with the snapshots whose samples were imported.
	importedMethod = "catalog.imported"
	// callTimeout is the timeout of Sync, and of telling the other nodes about an import.
	callTimeout = 5 * time.Second
	// appliedInterval is how often Sync checks whether this node has caught up.
	appliedInterval = 10 * time.Millisecond
)

// ClusterOptions are the options of a Cluster.
type ClusterOptions struct {
	Peers peers.Peers
	// Barrier commits a Raft command that changes nothing. It is nil on a standalone node, which is always up to date.
	Barrier func(context.Context) error
	Origin  *Origin
	Logger  *slog.Logger
}

// Cluster is the cluster half of reading and importing catalogs.
type Cluster struct{ opts ClusterOptions }

// NewCluster registers the methods for other nodes.
func NewCluster(opts ClusterOptions) *Cluster {
	c := &Cluster{opts}
	opts.Peers.Handle(rpc.Method{Name: appliedMethod}, rpc.Unary(func(context.Context, rpc.Identity, []byte) ([]byte, error) {
		return binary.AppendUvarint(nil, opts.Peers.Applied()), nil
	}))
	opts.Peers.Handle(rpc.Method{Name: importedMethod, MaxMessage: 2 * maxSnapshotBytes}, rpc.Unary(c.serveImported))
	return c
}

// Origin returns the snapshot on which this node was started.
func (c *Cluster) Origin() *Origin { return c.opts.Origin }

// Sync waits until this node has applied all Raft commands that were committed before the call. Without it, a node that has
// just started or is cut off would report an outdated catalog, and a standby would remove the groups that are missing from it.
func (c *Cluster) Sync(ctx context.Context) error {
	if c.opts.Barrier == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	index, err := c.committed(ctx)
	for err == nil && c.opts.Peers.Applied() < index {
		if !backoff.Sleep(ctx, appliedInterval) {
			err = errors.New("this node is still catching up")
		}
	}
	if err != nil {
		return fmt.Errorf("read the cluster's rule groups and pushed groups: %w", err)
	}
	return nil
}

// committed returns a Raft index that includes all commands that were committed before the call.
func (c *Cluster) committed(ctx context.Context) (uint64, error) {
	p := c.opts.Peers
	leader, _ := p.Leader()
	for {
		if err := c.opts.Barrier(ctx); err != nil {
			return 0, err
		}
		now, ok := p.Leader()
		if ok && now == leader { // Another leader may not have applied the barrier yet.
			break
		}
		leader = now
	}
	if leader == p.Self() {
		return 0, nil
	}
	response, err := p.Call(ctx, leader, appliedMethod, nil)
	if rpc.CodeOf(err) == rpc.NotFound {
		return 0, fmt.Errorf("the leader %s has not been upgraded yet", peers.Name(p, leader))
	}
	if err != nil {
		return 0, err
	}
	index, n := binary.Uvarint(response)
	if n <= 0 {
		return 0, errors.New("the response of the leader is corrupt")
	}
	return index, nil
}

// Announce tells all live nodes that the samples of some snapshots were imported.
func (c *Cluster) Announce(ctx context.Context, snapshots []*Snapshot) {
	if len(snapshots) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	p := c.opts.Peers
	for _, r := range peers.AskAll(ctx, append(peers.Others(p), p.Self()), func(ctx context.Context, id placement.NodeID) (none struct{}, err error) {
		if id == p.Self() {
			return none, c.opts.Origin.imported(snapshots)
		}
		for i := 0; i < len(snapshots) && err == nil; i++ {
			_, err = p.Call(ctx, id, importedMethod, (&Catalog{Snapshots: snapshots[i : i+1]}).Encode())
		}
		return none, err
	}) {
		if r.Err != nil && rpc.CodeOf(r.Err) != rpc.NotFound {
			c.opts.Logger.Warn("Could not tell a node about imported snapshots; if it was started on a snapshot, it still reports their shards as missing",
				"node", peers.Name(p, r.Node), "err", r.Err)
		}
	}
}

func (c *Cluster) serveImported(_ context.Context, _ rpc.Identity, request []byte) ([]byte, error) {
	cat, err := decode(request, 1)
	if err != nil {
		return nil, &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
	}
	return nil, c.opts.Origin.imported(cat.Snapshots)
}
