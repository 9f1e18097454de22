package replication

import (
	"context"
	"errors"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/replication/forward"
	"github.com/barograph-db/barograph/ingest/replication/gather"
	"github.com/barograph-db/barograph/ingest/replication/outbox"
	"github.com/barograph-db/barograph/ingest/replication/router"
	"github.com/barograph-db/barograph/ingest/replication/stream"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// OutboxDir is the folder of the hints in the data directory.
	OutboxDir = "outbox"

	framesMethod = "ingest.frames"
	// outboxSegments is the minimum number of segments in an outbox, so that it discards only a small part at a time.
	outboxSegments = 8
)

// Replicator is the write path between this node and the others.
type Replicator struct {
	// Router is the ingest.Store of the node's Writer, and Forwarder takes the shards that this node has no replica of.
	Router    *router.Router
	Forwarder *forward.Forwarder
	// Outbox has the hints for other nodes, and at most MaxHintBytes for each.
	Outbox       *outbox.Outbox
	MaxHintBytes int64

	// Replicas and Writer are built on top of the fields above, so the caller of Open sets them. Writer takes forwarded batches.
	Replicas Replicas
	Writer   *ingest.Writer

	opts     Options
	self     placement.NodeID
	beats    *stream.Beats
	senders  *stream.Senders
	receiver *stream.Receiver

	running     sync.WaitGroup // the peers, and a request for a newer placement
	fetching    atomic.Bool    // set during that request
	peerStopped chan struct{}

	mu struct {
		sync.Mutex
		peers map[placement.NodeID]*peer
	}
}

// Open opens the outbox, and builds the write path. It starts nothing.
func Open(opts Options) (*Replicator, error) {
	r := &Replicator{opts: opts, self: opts.Cluster.Self(), peerStopped: make(chan struct{}, 1)}
	r.mu.peers = map[placement.NodeID]*peer{}

	hints := outbox.Options{
		Dir: filepath.Join(opts.Dir, OutboxDir), FS: opts.FS, MaxBytes: opts.MaxHintBytes, Logger: opts.Logger, Registerer: opts.Registerer,
	}
	hints.EnsureDefaults()
	hints.SegmentBytes = min(hints.SegmentBytes, max(1, hints.MaxBytes/outboxSegments))
	box, err := outbox.Open(hints)
	if err != nil {
		return nil, err
	}
	r.Outbox, r.MaxHintBytes = box, hints.MaxBytes

	for _, step := range []func() error{r.beginOutbox, r.openStreams, r.openForwarding} {
		if err := step(); err != nil {
			return nil, errors.Join(err, box.Close())
		}
	}
	return r, nil
}

// beginOutbox initializes a new outbox. If the node is new too, no node lacks samples because of it. Otherwise the old outbox was
// lost, so any node may lack any samples.
func (r *Replicator) beginOutbox() error {
	if r.Outbox.Known() {
		return nil
	}

	var affected []placement.NodeID // including this node, which may lack samples from a time when its disk was full
	if p := r.opts.Cluster.Placement(); p != nil && !r.opts.NewID {
		affected = append(p.Peers(r.self), r.self)
	}
	return r.Outbox.Begin(affected, math.MinInt64, r.opts.Clock.Now().Add(r.opts.MaxAhead).UnixMilli())
}

// openStreams builds the router, and both ends of the streams between replicas.
func (r *Replicator) openStreams() (err error) {
	opts := &r.opts
	local := newLocalStore(opts)
	r.Router, err = router.New(router.Options{
		Self: r.self, Local: local, LocalLabels: opts.Store.AppendLabels, Reach: r.sender, Stale: isStale, CatchUp: r.catchUp,
		Missed: func(id placement.NodeID, f *frame.Frame, labels func(series.Ref) series.Labels) error {
			return r.Outbox.Put(id, f, labels)
		},
		Unresponsive: func(id placement.NodeID, allowance time.Duration) bool { return r.beats.Unresponsive(id, allowance) },
		Allowance:    opts.Admission.Allowance, Registerer: opts.Registerer,
	})
	if err != nil {
		return err
	}

	// The node has announced that it rejects some frames, and must do so from the first one on.
	if p := opts.Cluster.Placement(); p != nil {
		r.Router.SetPlacement(p)
	}

	r.beats = stream.NewBeats(r.Router.Epoch, r.Outbox.Keeps)
	r.senders, err = stream.NewSenders(stream.Options{
		Labels: r.Router.Labels, Beats: r.beats, Logger: opts.Cluster.PeerLogger(), Registerer: opts.Registerer,
	})
	if err != nil {
		return err
	}
	r.receiver, err = stream.NewReceiver(local, stream.ReceiverOptions{
		Beats: r.beats, Code: opts.Code, Stale: r.Router.Stale, Registerer: opts.Registerer,
	})
	return err
}

// isStale reports whether a node has rejected this node's placement as too old.
func isStale(err error) bool {
	refused, ok := errors.AsType[*stream.RefusedError](err)
	return ok && refused.Code == stream.Stale
}

// openForwarding builds both sides of forwarding.
func (r *Replicator) openForwarding() (err error) {
	opts := &r.opts
	coordinator := forward.NewServer(forward.ServerOptions{
		Placements: r.Router, Gaps: r.Outbox.Gaps, Coordinate: r.coordinate, Registerer: opts.Registerer,
		Reserve: func(bytes int64) (func(), error) {
			hold := opts.Limits.PriorityHold()
			return hold.Release, hold.Grow(bytes)
		},
	})
	r.Forwarder, err = forward.New(forward.Options{
		Self: r.self, Placements: r.Router, Call: coordinator.Register(opts.Cluster),
		Healthy: func(id placement.NodeID) bool {
			return opts.Cluster.Alive(id) && !r.Replicas.Silent(id) && opts.Fit(id)
		},
		Allowance: opts.Admission.Allowance, Registerer: opts.Registerer,
	})
	return err
}

// coordinate writes a batch that another node has forwarded. It waits until this node has its place in the cluster.
func (r *Replicator) coordinate(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
	select {
	case <-r.Replicas.Joined():
		return r.Writer.Coordinate(ctx, b)
	case <-ctx.Done():
		return ingest.Result{}, context.Cause(ctx)
	}
}

// Serve registers the method with which other nodes send their frames.
func (r *Replicator) Serve() {
	method := rpc.Method{Name: framesMethod, MaxMessage: stream.MaxMessage}
	r.opts.Cluster.Handle(method, func(ctx context.Context, from rpc.Identity, s rpc.Stream) error {
		return r.receiver.Serve(ctx, from.Node, s)
	})
}

// Heartbeats returns the latest heartbeat of each connection with another node.
func (r *Replicator) Heartbeats() []peers.Heartbeat { return r.beats.Received() }

// RelayedGaps returns the gaps that the coordinators of this node's forwarded writes have reported ahead of gossip.
func (r *Replicator) RelayedGaps() []placement.Gap { return r.Forwarder.Gaps() }

// RelayedChanges counts the changes to RelayedGaps.
func (r *Replicator) RelayedChanges() uint64 { return r.Forwarder.Changes() }

// StopWriting ends this node's writes before it leaves the cluster. If no peer depends on its hints, its streams end with a
// goodbye, and its absence opens no gap.
func (r *Replicator) StopWriting() {
	r.Forwarder.Close()
	r.Router.Stop()

	p := r.Router.Placement()
	if p != nil && p.Forwarding && !slices.ContainsFunc(p.Peers(r.self), r.Outbox.HasGap) {
		r.beats.SayGoodbye()
	}
}

// Close waits for the peers, whose context must have ended, and closes the outbox.
func (r *Replicator) Close() error {
	r.running.Wait()
	return r.Outbox.Close()
}

// localStore batches the frames for this node's storage, from this node and from others.
type localStore struct {
	Store
	frames *gather.Gatherer
	hints  *gather.Gatherer // Hints are batched separately, because they are not due for remote write.
}

func newLocalStore(opts *Options) localStore {
	appendHint := func(ctx context.Context, f *frame.Frame, applied func()) ([]frame.Rejected, error) {
		f.Hint = true
		return opts.Append(ctx, f, applied)
	}
	return localStore{
		Store:  opts.Store,
		frames: gather.New(opts.Append, gather.Options{Delayed: opts.Admission.Observe, Registerer: opts.Registerer}),
		hints:  gather.New(appendHint, gather.Options{}),
	}
}

func (l localStore) Append(ctx context.Context, f *frame.Frame) ([]frame.Rejected, error) {
	return l.frames.Append(ctx, f)
}

func (l localStore) Add(ctx context.Context, f *frame.Frame, bytes int, done gather.Done) error {
	if f.Hint {
		return l.hints.Add(ctx, f, bytes, done)
	}
	return l.frames.Add(ctx, f, bytes, done)
}
