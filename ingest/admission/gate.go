package admission

import (
	"cmp"
	"context"
	"math"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ingest"
)

const (
	// retryAfter is how long the sender of a request that has waited in vain should pause.
	retryAfter = 2 * time.Second
	// idleAfter is the time without writes after which the window returns to its initial size.
	idleAfter = 5 * time.Second
	// A peer may take longer by allowancePerWait times a wait on this node, up to maxAllowance.
	allowancePerWait, maxAllowance = 4, 5 * time.Second
	// Background work is slower by the factor slowdown until yieldFor after a request has waited.
	slowdown, yieldFor = 10, time.Second
	// The node counts as overloaded for overloadedFor after a request has waited for longWait, or in vain.
	longWait, overloadedFor = time.Second, 10 * time.Second
)

// Gate admits the writes of clients. See the package documentation.
type Gate struct {
	opts    Options
	meter   meter
	metrics *metrics

	mu struct {
		sync.Mutex
		window   window
		inFlight int // samples
		queue    queue
		pacer    pacer
		paced    *time.Timer // admits the next request when the pacer allows it
		interval interval
		adjusted time.Time
		// waited and overloaded are when a request last stopped waiting, and when it did so after longWait or in vain.
		waited, overloaded time.Time
	}
}

// New returns a Gate.
func New(opts Options) *Gate {
	opts.EnsureDefaults()
	g := &Gate{opts: opts}
	g.mu.window = window{initial: opts.Window, size: opts.Window}
	g.mu.paced = time.AfterFunc(math.MaxInt64, func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.advanceLocked()
	})
	g.mu.paced.Stop()
	g.metrics = newMetrics(opts.Registerer, g)
	return g
}

// Observe records how long a write has waited for this node's store, not counting the disk's sync.
func (g *Gate) Observe(delay time.Duration) { g.meter.observe(delay) }

// Allowance returns how much longer than usual a healthy peer may take under the present load.
func (g *Gate) Allowance() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.allowanceLocked()
}

func (g *Gate) allowanceLocked() time.Duration {
	now := time.Now()
	store, core := g.meter.waits(now)
	wait := max(store, core)
	if g.queuedLocked() && now.Sub(g.mu.window.congested) <= calmFor { // A peer need not have its lulls when this node does.
		wait = max(wait, highDelay, g.meter.delay(now))
	}
	return min(allowancePerWait*wait, maxAllowance)
}

// Slowdown returns the factor by which background work should be slower now: 1, unless writes are waiting.
func (g *Gate) Slowdown() int {
	if g.queued() {
		return slowdown
	}
	return 1
}

func (g *Gate) queued() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.queuedLocked()
}

// queuedLocked reports whether requests are waiting, or were a moment ago.
func (g *Gate) queuedLocked() bool { return g.mu.queue.len > 0 || time.Since(g.mu.waited) < yieldFor }

// tryEnter admits a write if it need not wait.
func (g *Gate) tryEnter(samples int) bool {
	g.meter.probeIfDue(time.Now()) // When a burst begins, nothing reaches the store for a while.
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.advanceLocked(); g.mu.inFlight >= g.mu.window.size || g.mu.queue.len > 0 {
		return false
	}
	g.mu.inFlight += samples
	return true
}

// wait returns nil once w is admitted, and otherwise an error with the reason ingest.Overloaded.
func (g *Gate) wait(ctx context.Context, w *waiter) error {
	began, limit := time.Now(), cmp.Or(w.maxWait, maxWait(ctx))
	g.enqueue(w)

	timeout := time.NewTimer(limit)
	defer timeout.Stop()
	var admitted, timedOut bool
	select {
	case admitted = <-w.verdict:
	case <-w.urgent:
		admitted = g.admitNow(w)
	case <-timeout.C:
		admitted, timedOut = g.withdraw(w), true
	case <-ctx.Done():
		admitted = g.withdraw(w)
	}
	g.recordWait(w.class, time.Since(began), admitted)

	switch {
	case admitted:
		return nil
	case ctx.Err() != nil:
		g.metrics.abandoned[w.class].Inc()
		return &ingest.Error{Reason: ingest.Overloaded, Detail: "the sender stopped waiting", Err: context.Cause(ctx)}
	case timedOut:
		g.metrics.refused[w.class].Inc()
		err := ingest.Errorf(ingest.Overloaded, "the request has waited for %s", limit.Round(time.Millisecond))
		err.RetryAfter = retryAfter
		return err
	default:
		g.metrics.refused[w.class].Inc()
		return ingest.Errorf(ingest.Overloaded, "waiting requests have used up their share of in_flight_bytes")
	}
}

// enqueue adds w to the queue. If w has to wait and memory is scarce, it refuses one request, which may be w itself.
func (g *Gate) enqueue(w *waiter) {
	w.verdict = make(chan bool, 1)

	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.queue.add(w)
	g.advanceLocked()
	if w.element != nil && g.opts.MemoryScarce() {
		g.mu.queue.shed().verdict <- false
	}
}

// recordWait records that a request has left the queue.
func (g *Gate) recordWait(c class, waited time.Duration, admitted bool) {
	g.metrics.wait[c].Observe(waited.Seconds())

	g.mu.Lock()
	defer g.mu.Unlock()
	g.mu.waited = time.Now()
	if !admitted || waited >= longWait {
		g.mu.overloaded = g.mu.waited
	}
}

// withdraw takes w out of the queue, and reports whether it has been admitted meanwhile.
func (g *Gate) withdraw(w *waiter) (admitted bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if w.element == nil {
		return <-w.verdict
	}
	g.mu.queue.remove(w)
	return false
}

// leave ends a write that was admitted at began.
func (g *Gate) leave(samples int, began time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !began.Before(g.mu.window.changed) {
		if g.mu.interval.writes++; time.Since(began) > slowWrite+g.allowanceLocked() {
			g.mu.interval.slowWrites++
		}
	}
	g.mu.pacer.observe(time.Since(began), samples, g.mu.window.size)
	g.advanceLocked() // The window is adjusted to what was in flight with this write.
	g.mu.inFlight -= samples
	g.admitLocked()
}

// advanceLocked adjusts the window if that is due, and admits the requests that fit.
func (g *Gate) advanceLocked() {
	if now := time.Now(); now.Sub(g.mu.adjusted) >= adjustInterval {
		if now.Sub(g.mu.adjusted) > idleAfter && g.mu.inFlight == 0 {
			g.mu.window.size = g.mu.window.initial
		}
		g.mu.window.adjust(now, g.meter.delay(now), g.mu.inFlight, g.mu.interval)
		g.mu.interval, g.mu.adjusted = interval{}, now
	}
	g.admitLocked()
}

func (g *Gate) admitLocked() {
	g.mu.interval.waited = g.mu.interval.waited || g.mu.queue.len > 0
	for g.mu.queue.len > 0 && g.mu.inFlight < g.mu.window.size {
		if early := g.mu.pacer.delay(time.Now()); early > 0 {
			g.mu.paced.Reset(early)
			return
		}
		w := g.mu.queue.next()
		g.mu.pacer.admit(w.samples, g.mu.window.size)
		g.mu.inFlight += w.samples
		w.verdict <- true
	}
}
