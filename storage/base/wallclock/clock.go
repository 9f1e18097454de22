package wallclock

import (
	"sync"
	"time"
)

const (
	// Tolerance is how far two clocks may differ and still agree.
	Tolerance = 500 * time.Millisecond
	// Trial is how long nothing expires after a start or a jump. A machine that starts with a wrong clock corrects it within minutes.
	Trial = time.Hour

	// minJump is the change of the time beyond which a trial begins.
	minJump = time.Minute
	// maxBelievedJump is the largest forward jump that needs neither a confirmation nor Probation.
	maxBelievedJump = time.Hour
	// minDispute is the smallest difference between nodes that matters to a query. Samples are often that late anyway.
	minDispute = 5 * time.Second
)

// Clock is the time of a node. It is safe for concurrent use.
//
// Now, Since, Until, Reached, Confirmed and Disputed also work on a nil Clock, which is the machine's clock and always trusted.
type Clock struct {
	wall func() time.Time

	mu struct {
		sync.Mutex
		last       Reading       // of the wall clock
		correction time.Duration // is added to the wall clock
		confirmed  bool
		dispute    time.Duration

		jumps       int
		jumpedAt    time.Time
		jumpedAhead bool
		// bound is zero unless a jump is on probation. It was last advanced at boundAt.
		bound   Bound
		boundAt time.Time
	}
}

// New returns an unconfirmed Clock. wall is the wall clock; nil is the machine's.
func New(wall func() time.Time) *Clock {
	c := &Clock{wall: wall}
	c.mu.last = Read(wall)
	return c
}

// Now returns the time.
func (c *Clock) Now() time.Time {
	if c == nil {
		return time.Now()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.readLocked()
}

// Since is time.Since by this clock.
func (c *Clock) Since(t time.Time) time.Duration { return c.Now().Sub(t) }

// Until is time.Until by this clock.
func (c *Clock) Until(t time.Time) time.Duration { return t.Sub(c.Now()) }

// Reached returns the time that has certainly been reached when the clock has shown now. That is now itself, unless a jump is on
// probation or the time is disputed.
func (c *Clock) Reached(now time.Time) time.Time {
	if c == nil {
		return now
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readLocked()

	reached := now.Add(-c.mu.dispute)
	if b := c.mu.bound; !b.IsZero() && b.Reached < reached.UnixMilli() {
		return time.UnixMilli(b.Reached)
	}
	return reached
}

// Jumps returns how often the time has jumped, and whether it last did less than Trial ago.
func (c *Clock) Jumps() (count int, onTrial bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readLocked()
	return c.mu.jumps, c.mu.jumps > 0 && time.Since(c.mu.jumpedAt) < Trial
}

// Confirm sets the time to that on which other nodes agree, and ends any probation or dispute.
func (c *Clock) Confirm(agreed Reading) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readLocked()

	// The network adds some error to each comparison, which must not make the time jitter.
	before, wanted := c.mu.correction, agreed.AheadOf(c.mu.last)
	switch {
	case wanted.Abs() < Tolerance/2, before == 0 && wanted.Abs() <= Tolerance:
		c.mu.correction = 0
	case (wanted - before).Abs() >= Tolerance/2:
		c.mu.correction = wanted
	}

	c.jumpLocked(c.mu.correction - before)
	c.mu.confirmed, c.mu.dispute, c.mu.bound = true, 0, Bound{}
}

// Confirmed returns the time, and whether other nodes have confirmed it.
func (c *Clock) Confirmed() (_ Reading, confirmed bool) {
	if c == nil {
		return Read(nil), true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.readLocked()
	return Reading{Time: now, At: c.mu.last.At}, c.mu.confirmed
}

// Release makes the Clock follow the wall clock again, because no other node is left to confirm a change.
func (c *Clock) Release() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readLocked()

	step := -c.mu.correction
	c.mu.correction, c.mu.confirmed, c.mu.dispute = 0, false, 0
	c.jumpLocked(step)
}

// Dispute records by how much the clocks of the nodes differ while nothing tells which is right. A confirmed Clock ignores it.
func (c *Clock) Dispute(by time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.dispute = 0
	if !c.mu.confirmed && by >= minDispute {
		c.mu.dispute = by
	}
}

// Disputed reports whether the clocks of the nodes differ, and nothing tells which is right.
func (c *Clock) Disputed() bool {
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.dispute > 0
}

// Bound returns the state of the probation of a jump, or zero if there is none.
func (c *Clock) Bound() Bound {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readLocked()
	return c.mu.bound
}

// Resume continues the probation that an earlier process has saved.
func (c *Clock) Resume(b Bound) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.bound, c.mu.boundAt = b, time.Now()
}

// DoubtGap puts the time since the last known moment, in Unix milliseconds, on probation, and reports whether it is long enough
// for that. A clock that was set ahead while no process ran looks like a long stop.
func (c *Clock) DoubtGap(since int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.readLocked().UnixMilli()
	if c.mu.confirmed || !c.mu.bound.IsZero() || since >= now-maxBelievedJump.Milliseconds() {
		return false
	}

	c.mu.bound, c.mu.boundAt = Bound{Reached: since, Claimed: now}, c.mu.last.At
	return true
}

// JumpedAhead reports whether this process has seen a forward jump that is too large to be believed at once.
func (c *Clock) JumpedAhead() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readLocked()
	return c.mu.jumpedAhead
}

// readLocked reads the wall clock, deals with a step, and returns the time.
func (c *Clock) readLocked() time.Time {
	previous := c.mu.last
	c.mu.last = Read(c.wall)

	switch step := c.mu.last.AheadOf(previous); {
	case step.Abs() <= Tolerance:
	case c.mu.confirmed:
		c.mu.correction -= step
	default:
		c.jumpLocked(step)
	}
	c.advanceBoundLocked()

	if c.mu.correction == 0 {
		return c.mu.last.Time
	}
	// Add would shift the monotonic part too, so that this time would seem far from those before the step.
	return c.mu.last.Time.Round(0).Add(c.mu.correction)
}

// jumpLocked notes that the time has just changed.
func (c *Clock) jumpLocked(by time.Duration) {
	if by.Abs() <= minJump {
		return
	}
	c.mu.jumps++
	c.mu.jumpedAt = c.mu.last.At
	c.mu.jumpedAhead = c.mu.jumpedAhead || by > maxBelievedJump

	// A further jump waits for the next claim. Otherwise nothing would ever expire on a machine that is suspended every night.
	if by > maxBelievedJump && c.mu.bound.IsZero() {
		now := c.mu.last.Time.UnixMilli()
		c.mu.bound, c.mu.boundAt = Bound{Reached: now - by.Milliseconds(), Claimed: now}, c.mu.last.At
	}
}

// advanceBoundLocked ends a probation once the date is believed, or the clock has been set back.
func (c *Clock) advanceBoundLocked() {
	if c.mu.bound.IsZero() {
		return
	}

	// Fractions of a millisecond are left for the next reading.
	now, elapsed := c.mu.last.Time.UnixMilli(), c.mu.last.At.Sub(c.mu.boundAt).Truncate(time.Millisecond)
	c.mu.bound, c.mu.boundAt = c.mu.bound.Advance(now, elapsed), c.mu.boundAt.Add(elapsed)
	if now-c.mu.bound.Reached <= maxBelievedJump.Milliseconds() {
		c.mu.bound = Bound{}
	}
}
