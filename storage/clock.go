package storage

import (
	"time"

	"github.com/barograph-db/barograph/storage/base/wallclock"
)

// Clock gives a DB the time, and says how far that can be trusted. Package wallclock has the implementation.
type Clock interface {
	// Now returns the time.
	Now() time.Time
	// Reached returns the time that has certainly been reached when the clock has shown now. It decides the age of samples.
	Reached(now time.Time) time.Time
	// Jumps returns how often the time has jumped, and whether it did so recently that nothing may expire.
	Jumps() (count int, onTrial bool)
}

// trial is how long after the first maintenance no part is dropped for its age.
const trial = wallclock.Trial

// clockWatch remembers what maintenance has seen of the Clock, to tell whether it can be trusted.
type clockWatch struct {
	db *DB

	since, seen time.Time // the first reading and the last one
	jumps       int
}

// observe notes a reading of the clock, and reports whether a trial has begun since the last one.
func (c *clockWatch) observe(now time.Time) (newTrial bool) {
	jumps, _ := c.db.opts.Clock.Jumps()
	c.seen = now

	switch {
	case jumps != c.jumps:
		c.db.reschedule(c.db.opts.Clock.Now()) // The reading may be from before the jump.
	case c.since.IsZero():
		c.db.flusher.rewind(now)
	default:
		return false
	}
	c.since, c.jumps = now, jumps
	return true
}

// onTrial reports whether the DB has started, or its clock has jumped, too recently for anything to expire.
func (c *clockWatch) onTrial() bool {
	if jumps, onTrial := c.db.opts.Clock.Jumps(); jumps > 0 {
		return onTrial
	}
	return c.since.IsZero() || c.seen.Sub(c.since) < trial
}
