package queriertest

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/leaf"
	"github.com/barograph-db/barograph/querier/leaf/wire"
	"github.com/barograph-db/barograph/querier/plan"
	"github.com/barograph-db/barograph/storage/series"
)

// Cluster has an engine for each store. The engines query each other over streams in memory.
type Cluster struct {
	Engines   []*querier.Engine
	placement *placement.Placement
	gaps      []placement.Gap
	private   [][]placement.Gap // By node: gaps that are only in its view.
	traffic   []Traffic
	networks  []*Network
	killed    []atomic.Bool
	dead      []bool
}

// Traffic counts the calls that a node makes, and the bytes of the responses that it receives.
type Traffic struct{ Calls, Bytes atomic.Int64 }

const clusterBits = 4

// NewCluster creates a node for each store. Each shard has the given number of replicas, and each store must have the
// series of its replicas: see Holds. The engines have opts, except for the cluster.
func NewCluster(tb testing.TB, stores []leaf.Store, replicas int, opts querier.Options) *Cluster {
	p := &placement.Placement{Epoch: 1, Bits: clusterBits, Factor: replicas, Forwarding: true}
	for i := range stores {
		p.Nodes = append(p.Nodes, NewNode(i))
	}
	for s := range 1 << clusterBits {
		var on []placement.Replica
		for i := range replicas {
			on = append(on, placement.Replica{Node: nodeID((s + i) % len(stores))})
		}
		slices.SortFunc(on, func(a, b placement.Replica) int { return a.Node.Compare(b.Node) })
		p.Shards = append(p.Shards, on)
	}
	return NewPlacedCluster(tb, p, stores, opts)
}

// NewNode returns the placement's node for a store.
func NewNode(i int) placement.Node {
	return placement.Node{ID: nodeID(i), Name: string(rune('a' + i)), Weight: 1}
}

// NewPlacedCluster is like NewCluster, with a placement of nodes from NewNode in the order of the stores.
func NewPlacedCluster(tb testing.TB, p *placement.Placement, stores []leaf.Store, opts querier.Options) *Cluster {
	c := &Cluster{
		placement: p,
		networks:  make([]*Network, len(stores)),
		private:   make([][]placement.Gap, len(stores)),
		traffic:   make([]Traffic, len(stores)),
		killed:    make([]atomic.Bool, len(stores)),
		dead:      make([]bool, len(stores)),
	}
	if err := c.placement.Validate(); err != nil {
		tb.Fatal(err)
	}
	for i, store := range stores {
		opts.Cluster = querier.Cluster{
			Self: nodeID(i), View: func() plan.View { return c.view(i) }, Placement: func() *placement.Placement { return p },
			Reach: func(n plan.Node) (leaf.Node, error) { return c.reach(i, n) },
			Fit:   func(placement.NodeID) bool { return true },
		}
		e, err := querier.New(store, opts)
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { _ = e.Close() }) // Tests may close it earlier.
		c.Engines = append(c.Engines, e)
		c.networks[i] = &Network{Handlers: e.Server().Handlers(), Window: 4}
		tb.Cleanup(c.networks[i].Wait)
		opts.Registerer = nil // Only the first engine has metrics.
	}
	return c
}

func nodeID(i int) placement.NodeID { return placement.NodeID{15: byte(i + 1)} }

// view returns a node's view. All nodes are alive in it except those of Bury.
func (c *Cluster) view(of int) plan.View {
	return plan.NewView(plan.Cluster{
		Placement: c.placement, Self: nodeID(of), Alive: func(id placement.NodeID) bool { return !c.dead[place(id)] },
		Gaps: slices.Concat(c.gaps, c.private[of]),
	})
}

var errKilled = errors.New("connection refused")

func (c *Cluster) reach(from int, n plan.Node) (leaf.Node, error) {
	i := place(n.ID)
	if c.killed[i].Load() {
		return nil, errKilled
	}
	return wire.NewRemote(func(ctx context.Context, method string) (wire.ClientConn, error) {
		c.traffic[from].Calls.Add(1)
		conn, err := c.networks[i].Open(ctx, method)
		return countingConn{conn, &c.traffic[from].Bytes}, err
	}), nil
}

type countingConn struct {
	wire.ClientConn
	bytes *atomic.Int64
}

// Recv receives a message of the response.
func (c countingConn) Recv(dst []byte) ([]byte, error) {
	msg, err := c.ClientConn.Recv(dst)
	c.bytes.Add(int64(len(msg)))
	return msg, err
}

// Traffic returns the counters of a node.
func (c *Cluster) Traffic(node int) *Traffic { return &c.traffic[node] }

// place returns the index of a node.
func place(id placement.NodeID) int { return int(id[len(id)-1]) - 1 }

// Holds reports whether a node has a replica of a series.
func (c *Cluster) Holds(node int, ls series.Labels) bool {
	return c.placement.Holds(ls.Fingerprint().Shard(c.placement.Bits), nodeID(node))
}

// Move replaces a replica of a shard in the placement. The caller must copy its samples first. No query may be running.
func (c *Cluster) Move(shard series.Shard, from, to int) {
	c.Wait()
	replicas := c.placement.Shards[shard]
	replicas[slices.IndexFunc(replicas, func(r placement.Replica) bool { return r.Node == nodeID(from) })].Node = nodeID(to)
	slices.SortFunc(replicas, func(a, b placement.Replica) int { return a.Node.Compare(b.Node) })
	c.placement.Epoch++
}

// ShardBits returns the number of bits in the number of a shard.
func (c *Cluster) ShardBits() uint8 { return c.placement.Bits }

// Ask makes the engines query the nodes of another cluster with the same data.
func (c *Cluster) Ask(other *Cluster) { c.networks = other.networks }

// Tap sets the Tap of a node's Network. No query may be running.
func (c *Cluster) Tap(node int, tap func(n int, msg []byte) error) { c.networks[node].Tap = tap }

// Kill makes a node unreachable, while the others still take it for alive.
func (c *Cluster) Kill(node int) { c.killed[node].Store(true) }

// Revive makes a killed node reachable again.
func (c *Cluster) Revive(node int) { c.killed[node].Store(false) }

// Bury makes all nodes take a node for dead. No query may be running.
func (c *Cluster) Bury(node int) { c.dead[node] = true }

// AddGap adds a gap of a node to the views of all nodes. No query may be running.
func (c *Cluster) AddGap(node int, mint, maxt int64) {
	c.gaps = append(c.gaps, placement.Gap{Node: nodeID(node), Mint: mint, Maxt: maxt})
}

// AddPrivateGap adds a gap of a node to the view of only one node. No query may be running.
func (c *Cluster) AddPrivateGap(viewer, node int, mint, maxt int64) {
	c.private[viewer] = append(c.private[viewer], placement.Gap{Node: nodeID(node), Mint: mint, Maxt: maxt})
}

// Crash kills and buries a node. Each of its peers gets an open gap in the shards that they share, from the time that
// since returns for it. No query may be running.
func (c *Cluster) Crash(node int, since func(peer int) int64) {
	c.Kill(node)
	c.Bury(node)
	for peer := range c.Engines {
		shared := &series.ShardSet{Bits: c.placement.Bits}
		for i := range c.placement.Shards {
			if s := series.Shard(i); c.placement.Holds(s, nodeID(node)) && c.placement.Holds(s, nodeID(peer)) {
				shared.Add(s)
			}
		}
		if peer != node && shared.Len() > 0 {
			c.gaps = append(c.gaps, placement.Gap{Node: nodeID(peer), Shards: shared, Mint: since(peer), Maxt: math.MaxInt64})
		}
	}
}

// AddLoss adds a time range in which a node has lost acknowledged samples. No query may be running.
func (c *Cluster) AddLoss(node int, mint, maxt int64) {
	c.gaps = append(c.gaps, placement.Gap{Node: nodeID(node), Mint: mint, Maxt: maxt, Kind: placement.LostAcknowledged})
}

// Wait waits until no node is answering a query.
func (c *Cluster) Wait() {
	for _, n := range c.networks {
		n.Wait()
	}
}
