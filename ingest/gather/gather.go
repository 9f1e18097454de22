package gather

import (
	"context"
	"sync"
	"time"

	"github.com/barograph-db/barograph/storage/frame"
)

const (
	// gatherTime is the maximum time for which a batch waits for more frames, and enough is the size from which it does not
	// wait.
	gatherTime = 10 * time.Millisecond
	enough     = 1 << 20
	// maxBytes limits the size of a batch, as declared by the callers of Add.
	maxBytes = 4 << 20
	// large is the number of samples from which a frame does not benefit from batching.
	large = 4000
	// floatBytes is the memory of a float sample.
	floatBytes = 32
	// maxKept limits the samples of a batch whose memory is reused.
	maxKept = 64 << 10
)

// Append appends a frame to the store. It returns when the samples of f are stored, with the rejected ones in the order of
// the frame. f may be reused afterwards.
type Append = func(ctx context.Context, f *frame.Frame) ([]frame.Rejected, error)

// Done is called with the result for a frame: the rejected samples, numbered as in that frame, which it may keep, or the
// reason why none is known to be stored. It must not block. The function that it returns, unless nil, is called after the
// callbacks of the whole batch, so that a caller with several frames in it is woken only once.
type Done = func(rejected []frame.Rejected, err error) (after func())

// Gatherer batches frames for a store. It has a goroutine only while there are batches.
type Gatherer struct {
	append  Append
	metrics *metrics
	ready   chan struct{} // capacity 1: the current batch may be worth taking

	mu struct {
		sync.Mutex
		next  *batch
		spare *batch        // nil while it is in use
		busy  bool          // A goroutine is writing batches.
		room  chan struct{} // Closed when next is taken; nil if nobody waits for that.
		out   int           // number of unanswered frames
		crowd int           // how many there recently were at once
	}
}

// New returns a Gatherer for a store.
func New(store Append, opts Options) *Gatherer {
	g := &Gatherer{append: store, metrics: newMetrics(opts.Registerer), ready: make(chan struct{}, 1)}
	g.mu.next, g.mu.spare = &batch{}, &batch{}
	return g
}

// Add copies f, whose size is about bytes, to the current batch, and ensures that done is called once. It waits if the batch
// is full. An error means that ctx ended meanwhile and done will not be called.
func (g *Gatherer) Add(ctx context.Context, f *frame.Frame, bytes int, done Done) error {
	g.mu.Lock()
	for g.mu.next.bytes > 0 && g.mu.next.bytes+bytes > maxBytes {
		if err := g.waitLocked(ctx); err != nil {
			g.mu.Unlock()
			return err
		}
	}
	g.mu.next.add(f, bytes, done)
	g.mu.out++
	g.mu.crowd = max(g.mu.crowd, g.mu.out)
	begin, ready := !g.mu.busy, g.readyLocked()
	g.mu.busy = true
	g.mu.Unlock()
	if ready {
		select {
		case g.ready <- struct{}{}:
		default:
		}
	}
	if begin {
		go g.run()
	}
	return nil
}

// waitLocked waits until the current batch is taken.
func (g *Gatherer) waitLocked(ctx context.Context) error {
	if g.mu.room == nil {
		g.mu.room = make(chan struct{})
	}
	room := g.mu.room
	g.mu.Unlock()
	defer g.mu.Lock()
	g.metrics.waits.Inc()
	select {
	case <-room:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Append adds a frame and waits for the result, for callers that don't depend on the order. If ctx ends first, the fate of f
// is unknown.
func (g *Gatherer) Append(ctx context.Context, f *frame.Frame) ([]frame.Rejected, error) {
	if n := len(f.Refs); n >= large || n < f.Samples() || len(f.Exemplars)+len(f.Metadata) > 0 {
		return g.append(ctx, f)
	}
	type response struct {
		rejected []frame.Rejected
		err      error
	}
	answered := make(chan response, 1)
	if err := g.Add(ctx, f, len(f.Refs)*floatBytes, func(rejected []frame.Rejected, err error) func() {
		answered <- response{rejected, err}
		return nil
	}); err != nil {
		return nil, err
	}
	select {
	case a := <-answered:
		return a.rejected, a.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// run writes batches until there are none.
func (g *Gatherer) run() {
	timer := time.NewTimer(gatherTime)
	defer timer.Stop()
	for b := g.take(nil, timer); b != nil; b = g.take(b, timer) {
		g.metrics.frames.Add(float64(len(b.parts)))
		g.metrics.batches.Inc()
		// The batch has frames of several callers, so none of their contexts applies.
		rejected, err := g.append(context.Background(), &b.frame)
		b.answer(rejected, err)
	}
}

// readyLocked reports whether there is no frame worth waiting for.
func (g *Gatherer) readyLocked() bool {
	return len(g.mu.next.parts) >= g.mu.crowd || g.mu.next.bytes >= enough
}

// gatherMore waits until the current batch is worth taking. It returns true if there is none.
func (g *Gatherer) gatherMore(timer *time.Timer) (idle bool) {
	timer.Reset(gatherTime)
	for {
		g.mu.Lock()
		ready := g.readyLocked()
		if g.mu.out == 0 {
			g.mu.busy = false
		}
		idle = !g.mu.busy
		g.mu.Unlock()
		if ready || idle {
			return idle
		}
		select {
		case <-g.ready: // It may be left over from the previous batch.
		case <-timer.C:
			g.mu.Lock()
			g.mu.crowd = len(g.mu.next.parts)
			g.mu.Unlock()
			return false
		}
	}
}

// take returns the current batch, nil if there is none, and recycles the last one.
func (g *Gatherer) take(last *batch, timer *time.Timer) *batch {
	if last != nil {
		n := len(last.parts)
		last.reset()
		g.mu.Lock()
		g.mu.spare, g.mu.out = last, g.mu.out-n
		g.mu.Unlock()
	}
	if g.gatherMore(timer) {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	b := g.mu.next
	g.mu.next, g.mu.spare = g.mu.spare, nil
	if g.mu.room != nil {
		close(g.mu.room)
		g.mu.room = nil
	}
	return b
}
