package throttle

import (
	"context"
	"sync"
	"time"

	"github.com/barograph-db/barograph/storage/base/backoff"
)

// DefaultRate is the default of New, in bytes a second.
const DefaultRate = 64 << 20

// Throttle limits the bytes per second. Unused bytes are not saved for later. Its methods may be called concurrently.
type Throttle struct {
	rate     int64
	slowdown func() int

	mu   sync.Mutex
	next time.Time
}

// New returns a Throttle with a rate in bytes a second; 0 is DefaultRate. The rate must not be negative.
func New(rate int64) *Throttle {
	if rate == 0 {
		rate = DefaultRate
	}
	return &Throttle{rate: rate, slowdown: func() int { return 1 }}
}

// NewYielding is New for a rate that is divided by the present result of slowdown, which is at least 1.
func NewYielding(rate int64, slowdown func() int) *Throttle {
	t := New(rate)
	t.slowdown = slowdown
	return t
}

// Slowdown returns the factor by which work is slowed down now.
func (t *Throttle) Slowdown() int { return t.slowdown() }

// burst is how far ahead of the rate callers may be, so that not every small Take has to wait.
const burst = 100 * time.Millisecond

// Take waits until the caller may copy so many bytes, or ctx is done.
func (t *Throttle) Take(ctx context.Context, bytes int) error {
	now := time.Now()
	ahead := t.reserve(now, bytes*t.slowdown())
	if ahead <= burst {
		return ctx.Err()
	}
	if !backoff.Sleep(ctx, ahead) {
		return context.Cause(ctx)
	}
	return nil
}

func (t *Throttle) reserve(now time.Time, bytes int) (ahead time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.next.Before(now) {
		t.next = now
	}
	t.next = t.next.Add(time.Duration(float64(bytes) / float64(t.rate) * float64(time.Second)))
	return t.next.Sub(now)
}
