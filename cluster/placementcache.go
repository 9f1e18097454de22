package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	placementMethod = "cluster.placement"
	maxAgreed       = registerHeader + placement.MaxEncoded
	// catchUpTime is the time limit of CatchUp, since queries wait for it.
	catchUpTime = time.Second
)

// placementCache has placements that this node did not get from Raft. It may be cut off from the Raft group, or not have
// received the latest one yet, while another node already uses a newer epoch. A placement is saved before the node
// announces that it follows it, since that is a promise to reject writes with placements from before its fence.
type placementCache struct {
	newest   atomic.Pointer[agreed] // nil before there is one
	followed atomic.Uint64          // epoch
	changed  chan struct{}          // one reader
	fetching chan struct{}          // held while CatchUp asks a node
	checked  bool                   // The file has a checksum. Only Follow changes this.
}

// openPlacementCache reads the placement that the node followed before its restart.
func (c *Cluster) openPlacementCache() error {
	c.cache.changed, c.cache.fetching = make(chan struct{}, 1), make(chan struct{}, 1)
	data, err := durable.Read(c.opts.FS, c.placementPath(), maxPlacementFileBytes)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the placement: %w", err)
	}
	a, err := decodePlacementFile(data)
	if err != nil {
		return fmt.Errorf("%s: %w; delete this file, since Raft has the placement too", c.placementPath(), err)
	}
	c.cache.checked = hasChecksum(data)
	if c.cachePlacement(c.readSpread(a)) {
		c.cache.followed.Store(a.placement.Epoch)
	}
	return nil
}

func (c *Cluster) placementPath() string { return c.opts.FS.PathJoin(c.opts.Dir, placementFile) }

// latest returns the newest committed placement that this node knows.
func (c *Cluster) latest() agreed {
	now := c.register.get()
	if l := c.cached(); l.placement != nil && l.newer(now) {
		return l
	}
	return now
}

// cached returns the newest placement from other nodes or from before the restart.
func (c *Cluster) cached() agreed {
	if l := c.cache.newest.Load(); l != nil {
		return *l
	}
	return agreed{}
}

// newer reports whether a is a later placement of the same cluster.
func (a agreed) newer(now agreed) bool {
	return now.placement == nil || a.clusterID == now.clusterID && a.placement.Epoch > now.placement.Epoch
}

// cachePlacement stores a committed placement, and reports whether it is new.
func (c *Cluster) cachePlacement(a agreed) bool {
	if a.placement == nil || !a.newer(c.latest()) {
		return false
	}
	if a.placement.Spread == nil {
		a = c.inherit(a)
	}
	c.cache.newest.Store(&a)
	select {
	case c.cache.changed <- struct{}{}:
	default:
	}
	return true
}

// CatchUp returns when this node knows the placement of an epoch, or a later one. It fetches it from a node that knows
// it. Raft and gossip would bring it too, but requests that use the newer placement can't wait for them. The other node
// only has committed placements, so its answer can be trusted.
func (c *Cluster) CatchUp(ctx context.Context, from placement.NodeID, epoch uint64) error {
	if c.epoch() >= epoch {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	select { // One at a time: afterwards, the next caller may already have the placement.
	case c.cache.fetching <- struct{}{}:
		defer func() { <-c.cache.fetching }()
	case <-ctx.Done():
		return fmt.Errorf("catch up to epoch %d: %w", epoch, context.Cause(ctx))
	}
	var err error
	if c.epoch() < epoch {
		err = c.ask(ctx, from)
	}
	for {
		changed := c.Changed()
		if c.epoch() >= epoch {
			c.catchUps.WithLabelValues("done").Inc()
			return nil
		}
		select {
		case <-changed: // Raft may still bring it.
		case <-ctx.Done():
			c.catchUps.WithLabelValues("failed").Inc()
			return fmt.Errorf("catch up from epoch %d to %d: %w", c.epoch(), epoch, errors.Join(context.Cause(ctx), err))
		}
	}
}

// epoch returns the epoch of the latest known placement, or 0 before there is one.
func (c *Cluster) epoch() uint64 {
	if p := c.Placement(); p != nil {
		return p.Epoch
	}
	return 0
}

// ask fetches the placement of another node.
func (c *Cluster) ask(ctx context.Context, node placement.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTime)
	defer cancel()
	to, ok := c.peer(node)
	if !ok {
		return ErrUnknownNode
	}
	answer, err := c.rpc.Call(ctx, to, placementMethod, nil)
	if err != nil {
		return err
	}
	a, err := decodeAgreed(answer)
	if err == nil {
		c.cachePlacement(a)
	}
	return err
}

// saysPlacement answers another node's request for the placement (see ask).
func (c *Cluster) saysPlacement(context.Context, rpc.Identity, []byte) ([]byte, error) {
	a := c.latest()
	if a.placement == nil {
		return nil, &rpc.Error{Code: rpc.NotFound, Text: ErrNoCluster.Error()}
	}
	return a.encode(), nil
}

// Follow records that this node uses a placement for its writes, and rejects writes with placements from before its
// fence. p must come from Placement. Follow saves the placement before it announces this. It must not be called
// concurrently.
func (c *Cluster) Follow(p *placement.Placement) error {
	// The next placement may be months away, so an old file gets its checksum without one.
	followed := c.cache.followed.Load()
	if p.Epoch < followed || p.Epoch == followed && c.cache.checked {
		return nil
	}
	if c.mayBeTooOld() { // At the next start, the checksum would prove the opposite.
		return nil
	}

	data := withChecksum(agreed{c.latest().clusterID, p}.encode())
	if err := durable.Replace(c.opts.FS, c.placementPath(), data); err != nil {
		return fmt.Errorf("save the placement: %w", err)
	}
	c.cache.checked = true
	c.cache.followed.Store(p.Epoch)
	select {
	case c.cache.changed <- struct{}{}:
	default:
	}
	return nil
}

// follows returns the epochs that all nodes, alive or not, have announced to follow.
func (c *Cluster) follows() map[placement.NodeID]uint64 {
	now := c.latest()
	said := map[placement.NodeID]uint64{c.Self(): c.cache.followed.Load()}
	for _, f := range c.pool.Entries(clusterIDKey) {
		if w, ok := decodeNodeState(f.Value); ok && w.clusterID == now.clusterID && f.Node != c.Self() {
			said[f.Node] = w.epoch
		}
	}
	return said
}

// Followed returns the latest epoch that all living nodes follow. It returns false if one of them has announced nothing
// yet.
func (c *Cluster) Followed() (epoch uint64, heard bool) {
	p := c.Placement()
	if p == nil {
		return 0, false
	}
	said := c.follows()
	epoch, heard = p.Epoch, true
	for i := range p.Nodes {
		if id := p.Nodes[i].ID; c.Alive(id) {
			follows, ok := said[id]
			epoch, heard = min(epoch, follows), heard && ok
		}
	}
	return epoch, heard
}

// Newest returns the latest epoch that any node is known to have, or 0 before there is one.
func (c *Cluster) Newest() uint64 {
	newest := c.epoch()
	for _, epoch := range c.follows() {
		newest = max(newest, epoch)
	}
	return newest
}

// Ahead returns a living node that follows a later epoch than this one knows, if any.
func (c *Cluster) Ahead() (node placement.NodeID, ok bool) {
	node, epoch := c.furthest()
	return node, epoch > c.epoch()
}

// furthest returns the other living node that follows the latest epoch. The ID is zero if none has announced one.
func (c *Cluster) furthest() (node placement.NodeID, epoch uint64) {
	for id, follows := range c.follows() {
		if id != c.Self() && c.Alive(id) && (follows > epoch || node == placement.NodeID{}) {
			node, epoch = id, follows
		}
	}
	return node, epoch
}

// Fenced reports whether no write to these shards can be acknowledged any more with a placement from before the epoch.
func (c *Cluster) Fenced(epoch uint64, shards []series.Shard) bool {
	p := c.Placement()
	return p != nil && fenced(p, c.follows(), epoch, shards)
}

// fenced reports whether so many complete replicas of each shard reject such writes that the others can't acknowledge
// one.
func fenced(p *placement.Placement, follows map[placement.NodeID]uint64, epoch uint64, shards []series.Shard) bool {
	for _, s := range shards {
		if !p.Suffice(s, func(id placement.NodeID) bool { return follows[id] >= epoch }) {
			return false
		}
	}
	return true
}

// brings reports whether the node belongs to no cluster and has samples.
func (c *Cluster) brings() bool { return c.opts.HasSamples && c.latest().placement == nil }

// publishState publishes the cluster ID of the node, and the epoch that it follows.
func (c *Cluster) publishState() {
	clusterID := c.latest().clusterID
	c.pool.SetClusterID(clusterID)
	fact := binary.AppendUvarint(clusterID[:], c.cache.followed.Load())
	if c.brings() {
		fact = append(fact, bringsSamples)
	}
	if string(fact) == string(c.reconciler.published) {
		return
	}
	if err := c.pool.Publish(clusterIDKey, fact); err != nil {
		c.opts.Logger.Error("Could not publish the cluster ID by gossip", "err", err)
		return
	}
	c.reconciler.published = fact
}

// nodeState is what a node publishes with publishState.
type nodeState struct {
	clusterID placement.NodeID
	epoch     uint64
	brings    bool
}

// bringsSamples is the last byte if the node brings samples.
const bringsSamples = 1

func decodeNodeState(fact []byte) (w nodeState, ok bool) {
	if len(fact) < len(w.clusterID) {
		return w, false
	}
	fact = fact[copy(w.clusterID[:], fact):]
	epoch, n := binary.Uvarint(fact)
	if n <= 0 {
		return w, false
	}
	w.epoch, w.brings = epoch, len(fact) > n && fact[n] == bringsSamples
	return w, true
}
