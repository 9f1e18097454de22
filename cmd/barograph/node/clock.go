package node

import (
	"context"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ingest/limit"
)

// clocks returns the time in a cluster. It asks the other nodes once for many requests.
type clocks struct {
	now func() time.Time
	ask func(context.Context) (earliest, latest time.Time)

	mu struct {
		sync.Mutex
		next *timeRequest // nil: no write waits for a request that has yet to be sent
	}
}

var _ limit.Clock = (*clocks)(nil)

// timeRequest is a request to the other nodes, for whose response several writes wait.
type timeRequest struct {
	done             chan struct{}
	earliest, latest time.Time
}

// batchWindow is how long a timeRequest waits for more writes.
const batchWindow = 10 * time.Millisecond

// Now implements limit.Clock.
func (c *clocks) Now() time.Time { return c.now() }

// Times implements limit.Clock. It asks the other nodes after the call, since this machine may have been suspended
// before it.
func (c *clocks) Times(ctx context.Context) (earliest, latest time.Time) {
	c.mu.Lock()
	q, first := c.mu.next, c.mu.next == nil
	if first {
		q = &timeRequest{done: make(chan struct{})}
		c.mu.next = q
	}
	c.mu.Unlock()
	if !first {
		<-q.done // This is soon, since the first request waits for a fixed time.
		return q.earliest, q.latest
	}
	time.Sleep(batchWindow)
	c.mu.Lock()
	c.mu.next = nil
	c.mu.Unlock()
	defer close(q.done)
	q.earliest, q.latest = c.ask(context.WithoutCancel(ctx)) // Other requests need the answer, too.
	return q.earliest, q.latest
}

// openClock sets the clock that limits the timestamps of samples: in a cluster the time of its nodes, on a single node
// its own clock.
func (s *stack) openClock() {
	if s.member != nil {
		s.member.cluster.ServeTime()
		s.limits.SetClock(&clocks{now: s.member.cluster.Now, ask: s.member.cluster.Times})
		return
	}
	own, started := &ownClock{}, time.Now()
	own.check(s.clock.Now(), 0)
	s.background = append(s.background, func(ctx context.Context) error {
		tick := time.NewTicker(ownClockInterval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return nil
			case <-tick.C:
				own.check(s.clock.Now(), time.Since(started))
			}
		}
	})
	s.limits.SetClock(&clocks{now: s.clock.Now, ask: func(context.Context) (earliest, latest time.Time) {
		return own.times(s.clock.Now(), time.Since(started))
	}})
}

// ownClock is the clock of a single node. When the clock is changed, it is unknown whether the old or the new time is
// right. A wrong one is usually corrected within minutes. For that long, samples are not permanently rejected if either
// time would accept them.
type ownClock struct {
	mu struct {
		sync.Mutex
		ahead time.Duration // difference of the clock to the monotonic clock, which can't be changed
		set   time.Duration // time of the last change, by the monotonic clock
		by    time.Duration // size of the last change; 0: there was none
	}
}

const (
	// ownClockInterval is the interval at which the clock is checked for changes.
	ownClockInterval = 15 * time.Second
	// ownClockDoubt is the time after a change in which either time may be right.
	ownClockDoubt = 5 * time.Minute
	// ownClockStep is the smallest change that counts.
	ownClockStep = time.Second
)

// check checks whether the clock was changed since the last call. wall is its time, and passed the time by the monotonic
// clock.
func (c *ownClock) check(wall time.Time, passed time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ahead := time.Duration(wall.UnixNano()) - passed
	by := ahead - c.mu.ahead
	if by.Abs() < ownClockStep {
		return
	}
	if c.mu.ahead != 0 {
		if c.mu.by != 0 && passed-c.mu.set < ownClockDoubt {
			by += c.mu.by // The time before the first of these changes may still be right.
		}
		c.mu.set, c.mu.by = passed, by
	}
	c.mu.ahead = ahead
}

// times returns the clock's time and, after a recent change, the time that it would have without the change.
func (c *ownClock) times(wall time.Time, passed time.Duration) (earliest, latest time.Time) {
	c.check(wall, passed)
	c.mu.Lock()
	defer c.mu.Unlock()
	before := wall
	if passed-c.mu.set < ownClockDoubt {
		before = wall.Add(-c.mu.by)
	}
	if before.Before(wall) {
		return before, wall
	}
	return wall, before
}
