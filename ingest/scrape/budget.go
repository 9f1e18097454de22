package scrape

import (
	"context"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// budget limits the memory of concurrent scrapes by making them wait. A scrape does not know its size in advance, so if all
// simply waited for more, each could wait for the others forever. Therefore one at a time may exceed the limit. It never
// waits, and its user limits its size.
type budget struct {
	limit int64
	waits prometheus.Counter
	spare spare // counts against the limit only as far as a response is expected to fill it

	mu struct {
		sync.Mutex
		used    int64        // by all reservations except exempt
		exempt  *reservation // the one that may exceed the limit
		waiting []*waiter    // oldest first
	}
}

// smallBytes is the size up to which a reservation may use the last quarter of a budget, so that large responses that
// arrive slowly don't delay ordinary ones.
const smallBytes = 256 << 10

// reservation is the memory of one scrape in a budget. It is used by one goroutine.
type reservation struct {
	budget *budget
	bytes  int64
	// pause is called before waiting, and its result afterwards; may be nil.
	pause func() (resume func())
}

type waiter struct {
	*reservation
	wanted  int64
	granted chan struct{}
}

// grow raises the reservation to a total of n bytes. It fails only if ctx ends.
func (r *reservation) grow(ctx context.Context, n int64) error {
	if n <= r.bytes {
		return nil
	}
	b := r.budget
	b.mu.Lock()
	if b.grantLocked(r, n) {
		b.mu.Unlock()
		return nil
	}
	w := &waiter{r, n, make(chan struct{})}
	b.mu.waiting = append(b.mu.waiting, w)
	b.mu.Unlock()
	b.waits.Inc()
	if r.pause != nil {
		defer r.pause()()
	}
	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
		b.mu.Lock()
		defer b.mu.Unlock()
		b.mu.waiting = slices.DeleteFunc(b.mu.waiting, func(o *waiter) bool { return o == w })
		return context.Cause(ctx)
	}
}

func (b *budget) grantLocked(r *reservation, n int64) bool {
	limit := b.limit
	if n > smallBytes {
		limit -= limit / 4
	}
	switch {
	case b.mu.exempt == r:
	case b.mu.used+n-r.bytes <= limit:
		b.mu.used += n - r.bytes
	case b.mu.exempt == nil:
		b.mu.exempt, b.mu.used = r, b.mu.used-r.bytes
	default:
		return false
	}
	r.bytes = n
	return true
}

// release returns the memory to the budget.
func (r *reservation) release() {
	if r.bytes == 0 {
		return
	}
	b := r.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.exempt == r {
		b.mu.exempt = nil
	} else {
		b.mu.used -= r.bytes
	}
	r.bytes = 0
	b.mu.waiting = slices.DeleteFunc(b.mu.waiting, func(w *waiter) bool {
		if !b.grantLocked(w.reservation, w.wanted) {
			return false
		}
		close(w.granted)
		return true
	})
}
