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

// clock is what maintenance has seen of the Clock.
type clock struct {
	since, seen time.Time // the first reading and the last one
	jumps       int
}

// observeClock notes a reading of the clock, and reports whether a trial has begun since the last one.
func (db *DB) observeClock(now time.Time) (newTrial bool) {
	c := &db.maintenance.clock
	jumps, _ := db.opts.Clock.Jumps()
	c.seen = now

	switch {
	case jumps != c.jumps:
		db.reschedule(db.opts.Clock.Now()) // The reading may be from before the jump.
	case c.since.IsZero():
		db.rescheduleFlush(now)
	default:
		return false
	}
	c.since, c.jumps = now, jumps
	return true
}

// clockOnTrial reports whether the DB has started, or its clock has jumped, too recently for anything to expire.
func (db *DB) clockOnTrial() bool {
	if jumps, onTrial := db.opts.Clock.Jumps(); jumps > 0 {
		return onTrial
	}
	c := &db.maintenance.clock
	return c.since.IsZero() || c.seen.Sub(c.since) < trial
}

// reschedule forgets the times that maintenance has noted before a jump, since it might wait months for them.
func (db *DB) reschedule(now time.Time) {
	m := &db.maintenance
	m.flushedAt, m.lookedAt, m.reclaimAt, m.sweepAt = now, now, now, now
	clear(m.waits)
	clear(m.downsampleRetry)
	db.rescheduleFlush(now)
}

// rescheduleFlush makes the last slot due again if a clock that was ahead has marked future slots as flushed.
func (db *DB) rescheduleFlush(now time.Time) {
	if db.maintenance.flushedBefore > now.UnixMilli() {
		db.maintenance.flushedBefore = db.endedBefore(now) - db.opts.Slot.Milliseconds()
	}
}
