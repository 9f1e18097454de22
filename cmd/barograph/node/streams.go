package node

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ingest/replication/outbox"
	"github.com/barograph-db/barograph/ingest/replication/router"
	"github.com/barograph-db/barograph/ingest/replication/stream"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// peer is a node to which this one sends frames and delivers hints. It can be this node.
type peer struct {
	sender *stream.Sender // nil for this node
	stop   context.CancelFunc
}

// meet starts a peer for this node, for the nodes that share shards with it, and for those that it has hints for. It stops
// all others.
func (r *member) meet(ctx context.Context, p *placement.Placement) {
	self := r.cluster.Self()
	wanted := slices.Concat(p.Peers(self), r.outbox.Waiting(), []placement.NodeID{self})
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range wanted {
		if n, ok := p.Node(id); ok && r.mu.peers[id] == nil {
			r.mu.peers[id] = r.startPeer(ctx, n)
		}
	}
	for id, other := range r.mu.peers {
		if _, ok := p.Node(id); !ok || !slices.Contains(wanted, id) {
			other.stop()
		}
	}
}

// startPeer starts the stream and the deliveries to a node. The peer stays in the map until both have ended, since there may
// be only one of each at a time.
func (r *member) startPeer(ctx context.Context, n placement.Node) *peer {
	ctx, stop := context.WithCancel(ctx)
	other := &peer{stop: stop}
	var sending sync.WaitGroup
	to := outbox.Destination{Ready: func() bool { return r.cluster.Alive(n.ID) && r.deleter.UpToDate(n.ID) }}
	if n.ID == r.cluster.Self() {
		to.Refs, to.Send = r.db.Refs, func(f *frame.Frame, done func([]frame.Rejected, error)) error {
			f.Hint = true
			done(r.db.Append(ctx, f))
			return nil
		}
	} else {
		other.sender = r.senders.New(n.ID, n.Name, r.opener(n.ID))
		to.Refs, to.Send = r.router.Refs, func(f *frame.Frame, done func([]frame.Rejected, error)) error {
			f.Hint = true
			return other.sender.Send(f, done)
		}
		sending.Go(func() {
			if err := other.sender.Run(ctx); err != nil {
				r.node.logger.Error("The write stream to a node has ended", "node", n.Name, "err", err)
			}
		})
	}
	r.running.Go(func() {
		r.outbox.Run(ctx, n.ID, to)
		sending.Wait()
		r.beats.Forget(n.ID)
		r.mu.Lock()
		delete(r.mu.peers, n.ID)
		r.mu.Unlock()
		select {
		case r.peerEnded <- struct{}{}:
		default:
		}
	})
	return other
}

// reportPeers exchanges with the other nodes which peers are silent, and asks to be released from former replicas.
func (r *member) reportPeers() {
	r.lacking.SetReports(r.cluster.Silent(), r.cluster.Alive)
	err := r.cluster.HandOff(r.outbox.HasGap)
	if silent := r.lacking.SilentPeers(); r.silentPeers == nil || !slices.Equal(silent, *r.silentPeers) {
		r.silentPeers, err = &silent, errors.Join(err, r.cluster.PublishSilent(silent))
	}
	if err != nil {
		r.node.logger.Error("Could not publish the state of this node's peers", "err", err)
	}
}

// opener returns a function that opens streams of frames to a node.
func (r *member) opener(id placement.NodeID) stream.Open {
	return func(ctx context.Context) (stream.OutConn, error) {
		return r.cluster.Open(ctx, id, framesMethod)
	}
}

// reach returns the sender to another node for the router.
func (r *member) reach(id placement.NodeID) (router.Sender, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.mu.peers[id]; p != nil && p.sender != nil {
		return p.sender, true
	}
	return nil, false
}

// missed buffers a frame for a node that could not write it.
func (r *member) missed(id placement.NodeID, f *frame.Frame, labels func(series.Ref) series.Labels) error {
	return r.outbox.Put(id, f, labels)
}
