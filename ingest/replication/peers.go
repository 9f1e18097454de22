package replication

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/replication/outbox"
	"github.com/barograph-db/barograph/ingest/replication/router"
	"github.com/barograph-db/barograph/ingest/replication/stream"
	"github.com/barograph-db/barograph/storage/frame"
)

// placementTimeout is the timeout for a node's response with its placement.
const placementTimeout = 2 * time.Second

// peer is a node to which this one sends frames and delivers hints. It can be this node.
type peer struct {
	sender *stream.Sender // nil for this node
	stop   context.CancelFunc
}

// SetPlacement makes writes follow a placement. The peers that it starts run until ctx ends, or until they are no longer needed.
func (r *Replicator) SetPlacement(ctx context.Context, p *placement.Placement) {
	// The streams come first, so that the router finds a sender for each replica.
	r.updatePeers(ctx, p)
	r.Router.SetPlacement(p)
	r.AnnouncePlacement()
}

// AnnouncePlacement tells the other nodes that this one rejects the writes that the current placement excludes, once that is true.
func (r *Replicator) AnnouncePlacement() {
	p := r.opts.Cluster.Placement()
	if p == nil || p.Epoch > r.Router.Epoch() {
		return
	}
	if err := r.opts.Cluster.Follow(p); err != nil {
		r.opts.Logger.Error("Could not publish the placement that this node follows", "err", err)
	}
}

// FetchNewerPlacement asks a node that has a newer placement for it, in the background.
func (r *Replicator) FetchNewerPlacement(ctx context.Context) {
	p := r.opts.Cluster.Placement()
	if p == nil {
		return
	}

	// Heartbeats are faster than gossip, but reach only the nodes that their sender knows.
	ahead, found := r.opts.Cluster.Ahead()
	for _, h := range r.beats.Received() {
		if h.Epoch > p.Epoch && r.opts.Cluster.Alive(h.Node) {
			ahead, found = h.Node, true
		}
	}
	if !found || !r.fetching.CompareAndSwap(false, true) {
		return
	}

	r.running.Go(func() {
		defer r.fetching.Store(false)
		ctx, cancel := context.WithTimeout(ctx, placementTimeout)
		defer cancel()
		r.catchUp(ctx, ahead)
	})
}

// catchUp fetches the newer placement that a node has. The cluster then reports a change, which leads to SetPlacement.
func (r *Replicator) catchUp(ctx context.Context, id placement.NodeID) {
	if err := r.opts.Cluster.CatchUp(ctx, id, r.Router.Epoch()+1); err != nil {
		r.opts.Logger.Debug("Could not fetch a newer placement", "node", id, "err", err)
	}
}

// ForgetRemovedNodes drops the hints and the losses of nodes that have left the placement.
func (r *Replicator) ForgetRemovedNodes() {
	// The placement is read last, so that it is at least as new as the one for which a gap was recorded.
	gaps := r.Outbox.Gaps()
	p := r.opts.Cluster.Placement()

	for _, g := range gaps {
		if _, isMember := p.Node(g.Node); isMember {
			continue
		}
		if err := r.Outbox.Forget(g.Node); err != nil {
			r.opts.Logger.Error("Could not drop samples buffered for a removed node", "node", g.Node, "err", err)
		}
	}
}

// PeerStopped returns a channel that receives when a peer has ended. SetPlacement must then be called, since it may be needed again.
func (r *Replicator) PeerStopped() <-chan struct{} { return r.peerStopped }

// updatePeers starts a peer for this node, for the nodes that share shards with it, and for those that it has hints for. It stops
// all others.
func (r *Replicator) updatePeers(ctx context.Context, p *placement.Placement) {
	needed := slices.Concat(p.Peers(r.self), r.Outbox.Waiting(), []placement.NodeID{r.self})

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range needed {
		if node, isMember := p.Node(id); isMember && r.mu.peers[id] == nil {
			r.mu.peers[id] = r.startPeer(ctx, node)
		}
	}
	for id, other := range r.mu.peers {
		if _, isMember := p.Node(id); !isMember || !slices.Contains(needed, id) {
			other.stop()
		}
	}
}

// startPeer starts the stream and the delivery of hints to a node.
func (r *Replicator) startPeer(ctx context.Context, node placement.Node) *peer {
	ctx, stop := context.WithCancel(ctx)
	other := &peer{stop: stop}
	hints := outbox.Destination{Ready: func() bool { return r.opts.Cluster.Alive(node.ID) && r.Replicas.AcceptsHints(node.ID) }}

	// This node has hints for itself from times when its disk was full. Those for others share the stream of new writes.
	var sending sync.WaitGroup
	if node.ID == r.self {
		hints.Refs = r.opts.Store.Refs
		hints.Send = func(f *frame.Frame, done func([]frame.Rejected, error)) error {
			f.Hint = true
			done(r.opts.Store.Append(ctx, f))
			return nil
		}
	} else {
		other.sender = r.senders.New(node.ID, node.Name, func(ctx context.Context) (stream.OutConn, error) {
			return r.opts.Cluster.Open(ctx, node.ID, framesMethod)
		})
		hints.Refs = r.Router.Refs
		hints.Send = func(f *frame.Frame, done func([]frame.Rejected, error)) error {
			f.Hint = true
			return other.sender.Send(f, done)
		}
		sending.Go(func() {
			if err := other.sender.Run(ctx); err != nil {
				r.opts.Logger.Error("The write stream to a node has ended", "node", node.Name, "err", err)
			}
		})
	}

	// The peer stays in the map until both have ended, since there may be only one of each at a time.
	r.running.Go(func() {
		r.Outbox.Run(ctx, node.ID, hints)
		sending.Wait()
		r.removePeer(node.ID)
	})
	return other
}

func (r *Replicator) removePeer(id placement.NodeID) {
	r.beats.Forget(id)
	r.mu.Lock()
	delete(r.mu.peers, id)
	r.mu.Unlock()

	select {
	case r.peerStopped <- struct{}{}:
	default:
	}
}

// sender returns the stream to another node, if there is one.
func (r *Replicator) sender(id placement.NodeID) (router.Sender, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.mu.peers[id]; p != nil && p.sender != nil {
		return p.sender, true
	}
	return nil, false
}
