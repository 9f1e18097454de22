package backup

import (
	"time"

	"github.com/barograph-db/barograph/storage/base/wallclock"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// clockSettles is how long the clock must run without a jump before it decides that anything has expired. A machine that
	// starts with a wrong clock corrects it within minutes, and would have discarded every backup by then.
	clockSettles = wallclock.Trial
	// clockJump is the smallest change of the clock that counts as a jump, in milliseconds.
	clockJump = minute
)

// clock compares the cluster's time with the monotonic clock. Its offsets are the cluster's time at began, in milliseconds.
type clock struct {
	began, lastJump time.Time
	offset, trusted int64
}

// newClock returns a clock that knows that it is at least the time trusted.
func newClock(now, trusted int64) *clock {
	return &clock{began: time.Now(), lastJump: time.Now(), offset: now, trusted: min(now, trusted)}
}

// read returns a time that has certainly been reached, and whether that is now.
func (c *clock) read(now int64) (reached int64, settled bool) {
	elapsed := time.Since(c.began).Milliseconds()
	offset := now - elapsed
	if max(offset-c.offset, c.offset-offset) > clockJump {
		c.lastJump = time.Now()
	}
	c.offset = offset
	if settled = time.Since(c.lastJump) >= clockSettles; settled {
		c.trusted = offset
	}
	return min(now, c.trusted+elapsed), settled
}

// reached returns the time by which samples and backups expire, and whether the clock has settled.
func (b *Backup) reached(now int64) (reached int64, settled bool) {
	reached, settled = b.clock.read(now)
	return b.opts.Clock.Reached(time.UnixMilli(reached)).UnixMilli(), settled
}

// skipped returns the times between the previous round and this one, if that is over an hour. A round ignores changes that lie
// so far ahead, and the clock may have been behind.
func skipped(previous, now int64) []series.Span {
	if previous == 0 || now <= previous+hour {
		return nil
	}
	return []series.Span{{Mint: previous, Maxt: now}}
}
