package backup

import (
	"cmp"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/backup/archive"
)

const (
	// DefaultKeep applies until some Settings.Keep has been given.
	DefaultKeep = 30 * 24 * time.Hour
	// shorteningDelay is how long a shorter Keep waits, so that an operator can correct a mistake before backups are pruned.
	shorteningDelay = 24 * time.Hour
)

// keepRecord is the part of the checkpoint that says how far back a restore can go. All fields are in milliseconds.
type keepRecord struct {
	InForce int64 `json:"inForce"`
	// Shorter takes effect at the time Due, unless it is zero.
	Shorter int64 `json:"shorter,omitempty"`
	Due     int64 `json:"due,omitempty"`
}

// inForce is zero if nothing has been recorded.
func (r keepRecord) inForce() time.Duration { return time.Duration(r.InForce) * time.Millisecond }

// wanted returns the value that had won the vote when r was recorded.
func (r keepRecord) wanted() time.Duration {
	return time.Duration(cmp.Or(r.Shorter, r.InForce)) * time.Millisecond
}

// next returns the record for a round. reached is a time that has certainly passed, even if the clock is ahead.
func (r keepRecord) next(keep time.Duration, now, reached int64) keepRecord {
	switch wanted := keep.Milliseconds(); {
	case wanted >= r.InForce, wanted == r.Shorter && reached >= r.Due:
		return keepRecord{InForce: wanted}
	case wanted == r.Shorter:
		return r
	default:
		return keepRecord{InForce: r.InForce, Shorter: wanted, Due: now + shorteningDelay.Milliseconds()}
	}
}

// inferKeep returns the record for a history that was written without one, as by release 0.7.0. It is zero unless the history has
// backups that keep would have pruned days ago, which shows that a longer value was in force.
func inferKeep(h archive.History, keep time.Duration, now int64) keepRecord {
	if len(h) == 0 {
		return keepRecord{}
	}

	now = max(now, h.Last().Time) // The clock may be behind.

	// Pruning spares one backup from before the period, and may be a day behind.
	oldest, overdue := h[0].Time, now-keep.Milliseconds()-2*day
	isOfALaterDay := func(e archive.Entry) bool { return e.Time/day > oldest/day && e.Time < overdue }
	if !slices.ContainsFunc(h, isOfALaterDay) {
		return keepRecord{}
	}
	return keepRecord{InForce: ((now-oldest)/day + 1) * day}
}

// Shortening is a shorter Keep that has not taken effect yet.
type Shortening struct {
	From, To time.Duration
	// Due is when the backups that are older than To begin to be pruned.
	Due time.Time
}

func (r keepRecord) shortening() *Shortening {
	if r.Shorter == 0 {
		return nil
	}
	return &Shortening{From: r.inForce(), To: r.wanted(), Due: time.UnixMilli(r.Due)}
}

// recordVotes notes the winning settings in the next checkpoint.
func (s *session) recordVotes() {
	e, cal := s.electionAfter(s.checkpoint), s.calendar()
	before := s.checkpoint.Keep
	s.checkpoint.Settings, s.checkpoint.Keep = e.destination, before.next(e.keep, cal.now, cal.reached)

	if pending := s.checkpoint.Keep.shortening(); pending != nil && s.checkpoint.Keep != before {
		s.opts.Logger.Warn("barograph.backup.keep is shorter than before; older backups are pruned in a day, unless it is corrected",
			"from", pending.From, "to", pending.To, "due", pending.Due.UTC())
	}
}

// keep returns how far back a restore must be able to go. A shorter value counts only once it has been committed.
func (s *session) keep() time.Duration {
	return max(s.checkpoint.Keep.inForce(), checkpointOf(s.committed).Keep.inForce())
}
