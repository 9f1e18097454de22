package server

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// shareRatio limits what one owner holds to this multiple of what remains free, so the first gets at most three quarters.
	shareRatio = 3
	// modestBytes is the size that a head or a body of unknown length is assumed to have, until it turns out to be larger.
	modestBytes = 64 << 10
	// connectionBytes is about what a waiting request holds in stacks and buffers.
	connectionBytes = 32 << 10

	// minRate is how many bytes per second a client must send to keep memory that others are waiting for.
	minRate = 256 << 10
	// maxGrace is how far a client may fall behind minRate. While one stalled client follows another, that shrinks to minGrace.
	maxGrace, minGrace = 2 * time.Second, 250 * time.Millisecond
	// reviewInterval is how often stalled clients are looked for while any request waits.
	reviewInterval = 50 * time.Millisecond
)

// Budget is the memory that the heads of all requests share, or their bodies. It is safe for concurrent use.
//
// A request reserves memory piece by piece as it arrives, so a length in a header costs nothing by itself, and it waits if there
// is none. That alone would let a burst deadlock, with every request holding a part of what it needs. So a request only gets a
// piece if all that it still needs would fit too, as in the banker's algorithm. The one that got the last piece can therefore
// finish, and then all earlier ones are as well off as before.
//
// Three rules keep requests from starving others:
//
//   - Each owner leaves a share to other owners, and each request leaves room for smaller ones.
//   - A client that stalls is interrupted as soon as its memory would help a request that waits.
//   - If too many wait, the largest gives way.
type Budget struct {
	subject string // for errors
	max     int64
	metrics budgetMetrics

	mu struct {
		sync.Mutex
		used   int64
		owners map[string]int64 // has no zeros
		// receiving has the claims that hold memory and depend on their clients.
		receiving map[*claim]struct{}
		// waiting has the claims that wait for memory, in the order of their arrival, and waitingBytes their overhead.
		waiting      []*claim
		waitingBytes int64
		// grace is how far a client may fall behind now, and interrupted when one last was too far.
		grace       time.Duration
		interrupted time.Time
		// review is not nil while there are claims in waiting.
		review *time.Timer
	}
}

// newBudget returns a Budget for one part of requests: "heads" or "bodies".
func newBudget(part string, maxBytes int64, m *Metrics) *Budget {
	b := &Budget{subject: "request " + part, max: maxBytes, metrics: m.budget(part)}
	b.mu.owners, b.mu.receiving = map[string]int64{}, map[*claim]struct{}{}
	b.metrics.limit.Set(float64(maxBytes))
	return b
}

// claim is the memory of one request. Only one goroutine at a time may call reserve.
type claim struct {
	budget *Budget
	owner  string
	// buffered is what the server holds for the request without a reservation, beyond connectionBytes.
	buffered int64
	// interrupt makes the reading of the request fail. It must not block, and is not called after release.
	interrupt func()

	// The lock of the budget guards the other fields.
	held  int64
	total int64 // the most that it will hold
	// caughtUp is the time by which a client that sends at minRate would have got as far as this one.
	caughtUp time.Time
	// While it waits, wanted is what it is to hold next, and overhead is what it holds outside of the budget.
	wanted, overhead int64
	decided          chan struct{}
	err              *Refusal // is final
}

// reserve waits until the claim holds so many bytes, of at most total. It returns the refusal if that has not happened when ctx
// ends, or if the claim had to give way. The total may only grow beyond that for modestBytes.
func (c *claim) reserve(ctx context.Context, bytes, total int64) *Refusal {
	b := c.budget
	decided := b.request(c, bytes, total)
	select {
	case <-decided:
	case <-ctx.Done():
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if c.decided != nil {
		b.refuseLocked(c)
	}
	return c.err
}

// request grants a reservation, refuses it or puts it on the list. The channel is closed once it is decided.
func (b *Budget) request(c *claim, bytes, total int64) <-chan struct{} {
	// A request that is too large for the budget counts as so much that its owner can't have two of them.
	total = min(total, b.max/8*3)
	decided := make(chan struct{})

	b.mu.Lock()
	defer b.mu.Unlock()
	if c.err != nil {
		close(decided)
		return decided
	}

	// A claim that has outgrown its total may not be able to finish, so it must not wait with memory that others count on.
	c.overhead = connectionBytes + c.buffered
	if total > c.total && c.held > 0 {
		c.overhead += c.held
		b.holdLocked(c, 0)
		b.grantLocked()
	}
	c.total, c.wanted = total, min(bytes, total)

	if c.wanted <= c.held || b.fitsLocked(c, 0) {
		b.takeLocked(c)
		close(decided)
		return decided
	}
	c.decided = decided
	b.enqueueLocked(c)
	return decided
}

// fitsLocked reports whether all that a claim still needs is available, or would be with some more bytes of its owner.
func (b *Budget) fitsLocked(c *claim, freed int64) bool {
	remaining := c.total - c.held
	free := b.max - b.mu.used + freed - remaining
	own := max(b.mu.owners[c.owner]-freed, 0) + remaining
	headroom := min(c.total, b.max/8)
	return own+headroom <= shareRatio*free
}

// takeLocked gives a claim what it wants.
func (b *Budget) takeLocked(c *claim) {
	b.holdLocked(c, max(c.held, c.wanted))
	b.watchLocked(c)
}

// watchLocked starts to measure the rate of a claim's client, unless that goes on already.
func (b *Budget) watchLocked(c *claim) {
	if _, ok := b.mu.receiving[c]; !ok {
		b.mu.receiving[c], c.caughtUp = struct{}{}, time.Now()
	}
}

// holdLocked sets what a claim holds.
func (b *Budget) holdLocked(c *claim, bytes int64) {
	b.mu.used += bytes - c.held
	b.mu.owners[c.owner] += bytes - c.held
	if b.mu.owners[c.owner] == 0 {
		delete(b.mu.owners, c.owner)
	}
	c.held = bytes
	b.metrics.used.Set(float64(b.mu.used))
}

// enqueueLocked lets a claim wait. The overhead of all that do is limited to twice the budget.
func (b *Budget) enqueueLocked(c *claim) {
	delete(b.mu.receiving, c)
	b.mu.waiting = append(b.mu.waiting, c)
	b.mu.waitingBytes += c.overhead
	b.metrics.waiting.Inc()
	if b.mu.review == nil {
		b.mu.review = time.AfterFunc(reviewInterval, b.interruptStalled)
	}

	for b.mu.waitingBytes > 2*b.max {
		// Of those that are equally far from finishing, the last to arrive gives way.
		largest := b.mu.waiting[0]
		for _, other := range b.mu.waiting {
			if other.total-other.held >= largest.total-largest.held {
				largest = other
			}
		}
		b.refuseLocked(largest)
	}
}

// dequeueLocked ends the wait of a claim.
func (b *Budget) dequeueLocked(c *claim) {
	b.mu.waiting = slices.DeleteFunc(b.mu.waiting, func(other *claim) bool { return other == c })
	b.mu.waitingBytes -= c.overhead
	b.metrics.waiting.Dec()
	close(c.decided)
	c.decided = nil

	if len(b.mu.waiting) == 0 {
		b.mu.review.Stop()
		b.mu.review = nil
	}
}

// refuseLocked fails a claim that waits.
func (b *Budget) refuseLocked(c *claim) {
	b.dequeueLocked(c)
	b.metrics.full.Inc()
	c.err = &Refusal{NoMemory, fmt.Sprintf("other requests are using the memory for %s, whose limit is %d bytes on this node; try again later", b.subject, b.max)}
}

// grantLocked ends the wait of all claims that fit.
func (b *Budget) grantLocked() {
	for i := 0; i < len(b.mu.waiting); {
		c := b.mu.waiting[i]
		if !b.fitsLocked(c, 0) {
			i++
			continue
		}
		b.takeLocked(c)
		b.dequeueLocked(c)
	}
}

// interruptStalled interrupts the clients that are too slow, if their memory would let any claim end its wait.
func (b *Budget) interruptStalled() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.review == nil {
		return
	}
	b.mu.review.Reset(reviewInterval)
	if time.Since(b.mu.interrupted) > maxGrace {
		b.mu.grace = maxGrace
	}

	var stalled []*claim
	var freed int64
	for c := range b.mu.receiving {
		if time.Since(c.caughtUp) > b.mu.grace {
			stalled = append(stalled, c)
			freed += c.held
		}
	}
	if freed == 0 || !slices.ContainsFunc(b.mu.waiting, func(c *claim) bool { return b.fitsLocked(c, freed) }) {
		return
	}
	for _, c := range stalled {
		if c.err == nil {
			b.metrics.stalled.Inc()
			c.err = &Refusal{TooSlow, fmt.Sprintf("the request arrived too slowly while others were waiting for its memory; the limit is %d bytes per second", minRate)}
		}
		c.interrupt()
	}

	// Otherwise a crowd of stalled clients would hold the others up for the whole grace period each.
	b.mu.grace, b.mu.interrupted = max(b.mu.grace/2, minGrace), time.Now()
}

// progress records that the client has sent n more bytes.
func (c *claim) progress(n int) {
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()

	// A client can't save up time by sending faster at first.
	c.caughtUp = c.caughtUp.Add(min(time.Duration(n)*time.Second/minRate, time.Since(c.caughtUp)))
}

// received records that the claim no longer depends on its client, and returns its refusal if it has had to give way.
func (c *claim) received() *Refusal {
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	delete(c.budget.mu.receiving, c)
	return c.err
}

// awaitClient undoes received.
func (c *claim) awaitClient() {
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	if c.held > 0 {
		c.budget.watchLocked(c)
	}
}

// release returns all memory, and ends a wait for more. Later reservations fail. The claim may be nil.
func (c *claim) release() {
	if c == nil {
		return
	}
	b := c.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.decided != nil {
		b.dequeueLocked(c)
	}
	c.err = cmp.Or(c.err, errReleased)

	delete(b.mu.receiving, c)
	b.holdLocked(c, 0)
	b.grantLocked()
}

// estimateSize returns the size to plan with for a head or a body of unknown length, of which so many bytes have arrived.
func estimateSize(arrived, limit int64) int64 {
	if arrived <= modestBytes {
		return min(modestBytes, limit)
	}
	return limit
}
