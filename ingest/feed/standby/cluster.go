package standby

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/ingest/feed"
	"github.com/barograph-db/barograph/ingest/feed/standby/wire"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
	"github.com/barograph-db/barograph/storage/wallclock"
)

const (
	// importMethod takes a time range, and then blocks of its series.
	importMethod = "follow.stored"
)

var (
	errOlderNodes       = errors.New("some nodes of this cluster run a release that can't belong to a standby, or have not been seen since the start: upgrade or remove them")
	errPlacementChanged = errors.New("the placement has changed meanwhile")
	errNotStandby       = &rpc.Error{Code: rpc.Unavailable, Text: "this node does not belong to a standby"}
)

// Importer stores those samples of a set that this node lacks, as far as the selector matches them.
type Importer func(context.Context, *wire.Stored, series.Selector) error

// Cluster is the cluster half of replication. On a standby it has the nodes agree on State, and distributes old samples to their
// replicas. In a region it records deletions for the standbys.
type Cluster struct {
	// Clock has the cluster's time; nil is the machine's clock. It must be set before the first use.
	Clock *wallclock.Clock

	peers peers.Peers
	state *State
	local Importer
	bulk  *bulk.Cluster // may be nil
	// worker is nil until a Follower runs.
	worker atomic.Pointer[worker]
}

// NewCluster registers the methods for other nodes. local is nil unless this node belongs to a standby.
func NewCluster(p peers.Peers, state *State, local Importer) *Cluster {
	c := &Cluster{peers: p, state: state, local: local}
	p.Handle(rpc.Method{Name: importMethod, Class: rpc.Bulk, MaxMessage: wire.MaxBlock}, c.serveImport)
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

// ImportThrough makes a standby store old samples as an import does, which needs only a quorum of the replicas. Without it, and
// while some nodes do not support it, all nodes must be alive. It must be called before a Follower runs.
func (c *Cluster) ImportThrough(b *bulk.Cluster) { c.bulk = b }

func (c *Cluster) usesBulk() bool { return c.bulk != nil && c.bulk.Supported() }

// Configure sets the options with which a Follower takes part in the cluster.
func (c *Cluster) Configure(opts *Options) {
	opts.State, opts.Propose, opts.Import, opts.Complete = c.state, c.propose, c.importBlocks, c.canImport
	opts.cluster = c
	opts.Leads = func() bool { return peers.IsLeader(c.peers) }
}

// Promote makes the standby the region itself.
func (c *Cluster) Promote(ctx context.Context) error {
	return promote(ctx, c.state, c.propose, c.Clock.Now())
}

func (c *Cluster) propose(ctx context.Context, state string, command []byte) ([]byte, error) {
	if !c.peers.AllSupport(protocol.Standbys) {
		return nil, errOlderNodes
	}
	return c.peers.Propose(ctx, state, command)
}

// RecordDeletion has the standbys of this region repeat a deletion that the region has carried out. began is a time before
// any sample was deleted.
func (c *Cluster) RecordDeletion(ctx context.Context, began time.Time, d feed.Deletion) error {
	if d.Maxt = min(d.Maxt, c.Clock.Now().UnixMilli()); d.Mint > d.Maxt || !c.peers.AllSupport(protocol.Standbys) {
		return nil
	}
	if _, err := c.peers.Propose(ctx, feed.DeletionsName, feed.Record(began, d)); err != nil {
		return fmt.Errorf("the samples are deleted here, but standbys of this region may keep them; repeat the request: %w", err)
	}
	return nil
}

// canImport returns an error if importBlocks needs a node that is not alive.
func (c *Cluster) canImport() error {
	if c.usesBulk() {
		return nil
	}
	p := c.peers.Placement()
	if p == nil {
		return errors.New("there is no placement yet")
	}
	for _, n := range p.Nodes {
		if !c.peers.Alive(n.ID) {
			return fmt.Errorf("%s is not alive", n.Name)
		}
	}
	return nil
}

// importBlocks has the replicas store those samples of a time range that they lack.
func (c *Cluster) importBlocks(ctx context.Context, of feed.TimeRange, blocks [][]byte) error {
	if !c.usesBulk() {
		return c.importEverywhere(ctx, of, blocks)
	}
	return inBatches(wire.StoredIn(blocks), of, func(batch []chunk.Series) error { return c.bulk.Import(ctx, batch) })
}

// importEverywhere sends blocks to all nodes that have replicas of their shards, and fails if one of them does.
func (c *Cluster) importEverywhere(ctx context.Context, of feed.TimeRange, blocks [][]byte) error {
	p := c.peers.Placement()
	var replicas []placement.NodeID
	wanted := map[placement.NodeID]feed.TimeRange{}
	for _, n := range p.Nodes {
		if own := partsOn(p, n.ID).And(of.Partitions); !own.Empty() {
			replicas, wanted[n.ID] = append(replicas, n.ID), feed.TimeRange{Span: of.Span, Partitions: own}
		}
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	peers.AskAll(ctx, replicas, func(ctx context.Context, id placement.NodeID) (_ struct{}, err error) {
		if id == c.peers.Self() {
			err = c.importHere(ctx, wanted[id], wire.StoredIn(blocks))
		} else if err = c.sendBlocks(ctx, id, wanted[id], blocks); err != nil {
			err = fmt.Errorf("%s: %w", peers.Name(c.peers, id), err)
		}
		if err != nil {
			fail(err) // The whole import is repeated.
		}
		return struct{}{}, err
	})
	if err := context.Cause(ctx); err != nil {
		return err
	}
	if c.peers.Placement() != p {
		return errPlacementChanged // A new replica may lack the samples.
	}
	return nil
}

func (c *Cluster) importHere(ctx context.Context, of feed.TimeRange, set *wire.Stored) error {
	if c.local == nil {
		return errNotStandby
	}
	return c.local(ctx, set, series.Selector{Mint: of.Mint, Maxt: of.Maxt, Shards: of.Partitions.Shards()})
}

// partsOn returns the parts of which a node has replicas, also incomplete ones. In a cluster with more shards than there
// are parts, they include shards that the node does not hold. It drops these later, like shards that have moved away.
func partsOn(p *placement.Placement, id placement.NodeID) feed.Partitions {
	held := &series.ShardSet{Bits: p.Bits}
	for s := range p.Shards {
		if p.Holds(series.Shard(s), id) {
			held.Add(series.Shard(s))
		}
	}
	return feed.PartitionsOf(held.Overlapping(feed.PartitionBits))
}

// sendBlocks sends blocks to another node, and waits until it has stored them.
func (c *Cluster) sendBlocks(ctx context.Context, to placement.NodeID, of feed.TimeRange, blocks [][]byte) error {
	s, err := c.peers.Open(ctx, to, importMethod)
	if err != nil {
		return err
	}
	defer s.Close()
	err = s.Send(wire.AppendTimeRange(nil, of))
	for i := 0; i < len(blocks) && err == nil; i++ {
		err = s.Send(blocks[i])
	}
	if err == nil {
		err = s.CloseSend()
	}
	if err != nil && !errors.Is(err, io.EOF) { // After io.EOF, Recv returns the handler's error.
		return err
	}
	if _, err = s.Recv(nil); errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (c *Cluster) serveImport(ctx context.Context, _ rpc.Identity, s rpc.Stream) error {
	msg, err := s.Recv(nil)
	if err != nil {
		return err
	}
	of, err := wire.DecodeTimeRange(msg)
	if err != nil {
		return &rpc.Error{Code: rpc.Invalid, Text: err.Error()}
	}
	return c.importHere(ctx, of, wire.NewStored(func() (block []byte, err error) {
		msg, err = s.Recv(msg[:0])
		return msg, err
	}))
}
