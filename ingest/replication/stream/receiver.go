package stream

import (
	"context"
	"fmt"
	"sync"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Store is the storage behind a Receiver. Reference zero means no series: the Store must reject it with frame.UnknownRef,
// like that of a removed series.
type Store interface {
	// Refs appends to dst the reference of each label set, creating missing series. It keeps nothing of sets.
	Refs(ctx context.Context, dst []series.Ref, sets []series.Labels) ([]series.Ref, error)
	// Add adds f, whose size in memory is about bytes. It may wait for room; an error means that ctx ended meanwhile. Frames
	// are stored in the order of the calls, except that hints and other frames may pass each other. done is called once: when
	// all samples are stored, with the rejected ones in the order of the frame, or with an error. It does not block. The
	// function that it returns must be called after the callbacks of other frames that were stored together with it.
	Add(ctx context.Context, f *frame.Frame, bytes int, done func([]frame.Rejected, error) (after func())) error
}

// Receiver serves the streams of other nodes' senders. It is safe for concurrent use.
type Receiver struct {
	store   Store
	opts    ReceiverOptions
	metrics *receiverMetrics

	mu struct {
		sync.Mutex
		streams map[placement.NodeID]int
	}
}

// NewReceiver returns a Receiver that writes to store.
func NewReceiver(store Store, opts ReceiverOptions) (*Receiver, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	r := &Receiver{store: store, opts: opts, metrics: newReceiverMetrics(opts.Registerer)}
	r.mu.streams = make(map[placement.NodeID]int)
	return r, nil
}

// Serve serves a stream from another node until it ends, and returns nil if it ended regularly. conn must fail once ctx has
// ended.
func (r *Receiver) Serve(ctx context.Context, from placement.NodeID, conn Conn) error {
	msg, err := conn.Recv(nil)
	if err != nil {
		return fmt.Errorf("wait for hello: %w", err)
	}
	if err = readHello(msg); err != nil {
		return fmt.Errorf("read hello: %w", err)
	}
	if err = r.enter(from); err != nil {
		return err
	}
	defer r.leave(from)
	l := r.opts.Beats.join(from, nil)
	defer l.leave()
	if err = conn.Send(appendWelcome(nil, uint32(r.opts.MaxRefs))); err == nil {
		err = r.newIncoming(conn, l).serve(ctx)
	}
	if err != nil {
		r.metrics.broken.Inc()
	}
	return err
}

// enter counts a new stream of a node, or rejects it.
func (r *Receiver) enter(node placement.NodeID) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.streams[node] >= r.opts.MaxStreams {
		r.metrics.turnedAway.Inc()
		return fmt.Errorf("node %s has %d streams, the limit is %d", node, r.mu.streams[node], r.opts.MaxStreams)
	}
	r.mu.streams[node]++
	r.metrics.streams.Inc()
	return nil
}

func (r *Receiver) leave(node placement.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.streams[node]--; r.mu.streams[node] == 0 {
		delete(r.mu.streams, node)
	}
	r.metrics.streams.Dec()
}
