package gather

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/storage/frame"
)

// busyFor is how long frames are delayed after two writes have overlapped. A single client that waits for each answer is
// never delayed, since no other frame could join its own.
const busyFor = time.Second

// batchTimeout limits the write of a batch with frames of several callers. It is longer than a replica may take.
const batchTimeout = 15 * time.Second

// Batcher joins the small frames that other nodes forward to a coordinator, before they are replicated. Unlike a Gatherer
// it writes several batches at a time, so that a slow replica delays no later batch. It has no goroutine: the caller that
// opens a batch writes it.
type Batcher struct {
	append          Append
	unaffected      func(*frame.Frame, error) bool
	spare           sync.Pool // of *batch
	frames, batches prometheus.Counter
	split           prometheus.Counter

	mu struct {
		sync.Mutex
		open      *openBatch // nil if no frame is waiting
		writes    int        // calls of Append in progress
		busyUntil time.Time
	}
}

// openBatch is a batch that frames can join.
type openBatch struct {
	*batch
	full chan struct{} // closed if the batch is due early
	done chan struct{} // closed when all frames have their result
}

// NewBatcher returns a Batcher for a store. unaffected reports whether a frame might be stored alone although its batch has
// failed with an error. reg takes the metrics, and may be nil.
func NewBatcher(store Append, unaffected func(*frame.Frame, error) bool, reg prometheus.Registerer) *Batcher {
	counter := func(name, help string) prometheus.Counter {
		return promauto.With(reg).NewCounter(prometheus.CounterOpts{Name: "barograph_coordinator_" + name, Help: help})
	}
	b := &Batcher{
		append: store, unaffected: unaffected,
		frames:  counter("batched_frames_total", "Small writes that were batched with others before they were replicated."),
		batches: counter("batches_total", "Batches of small writes that were replicated."),
		split:   counter("split_batches_total", "Batches of several writes that failed. Writes without samples of the failed shards are retried one by one."),
	}
	b.spare.New = func() any { return new(batch) }
	return b
}

// Append writes f together with the frames that arrive before the next multiple of delay. If their batch fails because
// of another caller's shards, f is retried alone. Other failures are final: repeating the write would multiply the load on
// replicas that are already too slow.
func (b *Batcher) Append(ctx context.Context, f *frame.Frame, delay time.Duration) (rejected []frame.Rejected, err error) {
	now := time.Now()
	shared := false
	open, first := b.join(f, now, func(r []frame.Rejected, e error) func() {
		rejected, err = r, e
		return nil
	})
	defer b.leave()
	switch {
	case open == nil:
		return b.append(ctx, f)
	case first:
		shared = b.write(ctx, open, now.Truncate(delay).Add(delay).Sub(now))
	default:
		shared = true
		<-open.done // Even if ctx ends: the batch refers to the histograms of f.
	}
	if err != nil && shared && ctx.Err() == nil && b.unaffected(f, err) {
		return b.append(ctx, f)
	}
	return rejected, err
}

// join adds f to the open batch, and reports whether it has opened it. It returns nil if f should not wait.
func (b *Batcher) join(f *frame.Frame, now time.Time, done Done) (open *openBatch, first bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.writes++; b.mu.writes > 1 {
		b.mu.busyUntil = now.Add(busyFor)
	}
	if now.After(b.mu.busyUntil) || sizeOf(f) >= large {
		return nil, false
	}
	if first = b.mu.open == nil; first {
		b.mu.open = &openBatch{batch: b.spare.Get().(*batch), full: make(chan struct{}), done: make(chan struct{})}
	}
	open = b.mu.open
	if open.add(f, 0, done); sizeOf(&open.frame) >= large {
		b.mu.open = nil
		close(open.full)
	}
	return open, first
}

func (b *Batcher) leave() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.writes--
}

// write waits until a batch is due, and writes it. It reports whether other frames had joined.
func (b *Batcher) write(ctx context.Context, open *openBatch, wait time.Duration) (shared bool) {
	due := time.NewTimer(wait)
	defer due.Stop()
	select {
	case <-due.C:
	case <-open.full:
	}
	b.mu.Lock()
	if b.mu.open == open {
		b.mu.open = nil
	}
	b.mu.Unlock()
	if shared = len(open.parts) > 1; shared { // The others must not fail because this caller has gone.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), batchTimeout)
		defer cancel()
	}
	b.frames.Add(float64(len(open.parts)))
	b.batches.Inc()
	rejected, err := b.append(ctx, &open.frame)
	if err != nil && shared {
		b.split.Inc()
	}
	open.answer(rejected, err)
	close(open.done)
	open.reset()
	b.spare.Put(open.batch)
	return shared
}

// sizeOf returns the number of elements in f.
func sizeOf(f *frame.Frame) int { return f.Samples() + len(f.Exemplars) + len(f.Metadata) }
