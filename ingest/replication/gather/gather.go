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
	// maxSyncingBytes limits the batches that wait for the disk.
	maxSyncingBytes = 4 * maxBytes
	// slowSync is the time after which even a small batch stops waiting for the sync of earlier ones.
	slowSync = 50 * time.Millisecond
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

// Store is an Append that calls applied, at most once, when the frame has its place in the order of writes and only waits
// for the disk.
type Store = func(ctx context.Context, f *frame.Frame, applied func()) ([]frame.Rejected, error)

// Done is called with the result for a frame: the rejected samples, numbered as in that frame, which it may keep, or the
// reason why none is known to be stored. It must not block. The function that it returns, unless nil, is called after the
// callbacks of the whole batch, so that a caller with several frames in it is woken only once.
type Done = func(rejected []frame.Rejected, err error) (after func())

// Gatherer batches frames for a store. It has goroutines only while there are batches.
type Gatherer struct {
	store   Store
	delayed func(time.Duration)
	metrics *metrics
	ready   chan struct{} // capacity 1: the current batch may be worth taking

	mu struct {
		sync.Mutex
		next         *batch
		spare        *batch // may be nil
		applying     bool   // A goroutine has the turn: it takes the current batch and applies it.
		syncing      int    // number of batches that wait for the disk
		syncingBytes int
		room         chan struct{} // Closed when next is taken; nil if nobody waits for that.
		out          int           // number of unanswered frames
		crowd        int           // how many there recently were at once
		// worked is the total length of all turns before the one that began at turnBegan.
		worked    time.Duration
		turnBegan time.Time
	}
}

// New returns a Gatherer for a store.
func New(store Store, opts Options) *Gatherer {
	g := &Gatherer{store: store, delayed: opts.Delayed, metrics: newMetrics(opts.Registerer), ready: make(chan struct{}, 1)}
	if g.delayed == nil {
		g.delayed = func(time.Duration) {}
	}
	g.mu.next = &batch{}
	return g
}

// Add copies f, whose size is about bytes, to the current batch, and ensures that done is called once. It waits if the batch
// is full. An error means that ctx ended meanwhile and done will not be called.
func (g *Gatherer) Add(ctx context.Context, f *frame.Frame, bytes int, done Done) error {
	g.mu.Lock()
	arrived := g.workedLocked()
	for g.mu.next.bytes > 0 && g.mu.next.bytes+bytes > maxBytes {
		if err := g.waitLocked(ctx); err != nil {
			g.mu.Unlock()
			return err
		}
	}
	b := g.mu.next
	if len(b.parts) == 0 || arrived < b.arrived {
		b.arrived = arrived
	}
	b.add(f, bytes, done)
	g.mu.out++
	g.mu.crowd = max(g.mu.crowd, g.mu.out)
	begin, ready := g.beginTurnLocked(), g.readyLocked()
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
		return g.AppendAlone(ctx, f)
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

// AppendAlone passes a frame to the store directly, concurrently with batches.
func (g *Gatherer) AppendAlone(ctx context.Context, f *frame.Frame) ([]frame.Rejected, error) {
	began := time.Now()
	return g.store(ctx, f, func() { g.delayed(time.Since(began)) })
}

// workedLocked reads a clock that stands still between turns, so that it does not count the waits for the disk.
func (g *Gatherer) workedLocked() time.Duration {
	if g.mu.applying {
		return g.mu.worked + time.Since(g.mu.turnBegan)
	}
	return g.mu.worked
}

// beginTurnLocked reports whether the caller gets the turn. While earlier batches are synced, a small batch keeps gathering,
// since it would have to wait for the next sync anyway.
func (g *Gatherer) beginTurnLocked() bool {
	b := g.mu.next
	if g.mu.applying || len(b.parts) == 0 || g.mu.syncingBytes >= maxSyncingBytes {
		return false
	}
	now := time.Now()
	if g.mu.syncing > 0 && b.bytes < enough && now.Sub(g.mu.turnBegan) < slowSync {
		return false
	}
	g.mu.applying, g.mu.turnBegan = true, now
	return true
}

// run writes batches for as long as it gets the turn. The caller has begun the first one.
func (g *Gatherer) run() {
	for turn := true; turn; {
		b := g.take()
		g.metrics.frames.Add(float64(len(b.parts)))
		g.metrics.batches.Inc()
		began := time.Now()
		endTurn := sync.OnceFunc(func() {
			g.metrics.busy.Add(time.Since(began).Seconds())
			g.endTurn(b)
		})
		// The batch has frames of several callers, so none of their contexts applies.
		rejected, err := g.store(context.Background(), &b.frame, endTurn)
		endTurn()
		b.answer(rejected, err)
		turn = g.recycle(b)
	}
}

// readyLocked reports whether there is no frame worth waiting for.
func (g *Gatherer) readyLocked() bool {
	return len(g.mu.next.parts) >= g.mu.crowd || g.mu.next.bytes >= enough
}

// take waits until the current batch is worth writing, and returns it.
func (g *Gatherer) take() *batch {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.readyLocked() {
		g.gatherMoreLocked()
	}
	b := g.mu.next
	if g.mu.next, g.mu.spare = g.mu.spare, nil; g.mu.next == nil {
		g.mu.next = &batch{}
	}
	if g.mu.room != nil {
		close(g.mu.room)
		g.mu.room = nil
	}
	return b
}

// gatherMoreLocked waits for the frames that are expected. It releases the lock meanwhile.
func (g *Gatherer) gatherMoreLocked() {
	timer := time.NewTimer(gatherTime)
	defer timer.Stop()
	for !g.readyLocked() {
		g.mu.Unlock()
		select {
		case <-g.ready: // It may be left over from the previous batch.
			g.mu.Lock()
		case <-timer.C:
			g.mu.Lock()
			g.mu.crowd = len(g.mu.next.parts)
		}
	}
}

// endTurn lets the next batch be applied while b is synced.
func (g *Gatherer) endTurn(b *batch) {
	g.mu.Lock()
	g.mu.worked = g.workedLocked()
	g.mu.applying = false
	g.mu.syncing++
	g.mu.syncingBytes += b.bytes
	delay, begin := g.mu.worked-b.arrived, g.beginTurnLocked()
	g.mu.Unlock()
	g.delayed(delay)
	if begin {
		go g.run()
	}
}

// recycle takes back a batch that is answered, and reports whether the caller gets the next turn.
func (g *Gatherer) recycle(b *batch) bool {
	frames, bytes := len(b.parts), b.bytes
	b.reset()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.out -= frames
	g.mu.syncingBytes -= bytes
	g.mu.syncing--
	g.mu.spare = b
	return g.beginTurnLocked()
}
