package wallclock

import "time"

// Reading is what some clock showed at a moment.
type Reading struct {
	Time time.Time
	// At is that moment, from time.Now. Only its monotonic part is used.
	At time.Time
}

// Now returns what that clock shows at present, unless it has been set since.
func (r Reading) Now() time.Time { return r.advancedTo(time.Now()) }

func (r Reading) advancedTo(at time.Time) time.Time { return r.Time.Round(0).Add(at.Sub(r.At)) }

// AheadOf returns how far the clock of r is ahead of that of other. For two readings of one clock, that is how far it was set.
func (r Reading) AheadOf(other Reading) time.Duration { return r.Time.Sub(other.advancedTo(r.At)) }

// Read reads a wall clock; nil is the machine's.
func Read(wall func() time.Time) Reading {
	now := time.Now()
	if wall == nil {
		return Reading{Time: now, At: now}
	}
	return Reading{Time: wall(), At: now}
}
