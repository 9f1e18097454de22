package alertmanager

import (
	"time"

	"github.com/prometheus/alertmanager/notify"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

// holdInterval is how often a notification that is held back is planned again.
const holdInterval = 2 * time.Second

// change is one reason for a notification: an alert that has begun or ended. The zero value stands for a repeat.
type change struct {
	key      state.Hash
	resolved bool
}

// heldChange is a change that the secondary has not sent yet.
type heldChange struct {
	// since is when it was first due here, and sharedSince when the primary was first seen to have it too, or zero.
	since, sharedSince time.Time
}

// notifiesFirst reports whether this site sends without waiting. After a promotion, that takes a log from after the switch.
func (o *otherSite) notifiesFirst() bool { return o.log.wasFirst && o.pair.NotifiesFirst() }

// awaitsLog reports whether a retry has to wait for a fresh log, and then schedules its lane again. The other site may have
// delivered the notification since the last attempt.
func (o *otherSite) awaitsLog(l *lane, now time.Time) bool {
	if l.failures == 0 {
		return false
	}
	if l.logRequested.IsZero() {
		l.logRequested = now
	}
	deadline := l.logRequested.Add(logTimeout)
	if !o.log.fetched.Before(l.logRequested) || !now.Before(deadline) {
		return false
	}

	signal(o.wanted)
	l.next, l.dueSince = earlier(deadline, now.Add(minLogInterval)), time.Time{}
	return true
}

// postpone reports whether a flush has to wait for the other site, and then schedules its lane again.
func (o *otherSite) postpone(f *flush, own *state.Entry, now time.Time) bool {
	var until time.Time
	switch {
	case o.notifiesFirst():
		return false
	case !o.log.tried && o.pair.NotifiesFirst():
		until = o.began.Add(logTimeout)
	default:
		until = o.hold(f, own, now)
	}
	if !until.After(now) {
		return false
	}

	f.lane.logRequested = time.Time{}
	f.lane.next, f.lane.dueSince = earlier(until, now.Add(holdInterval)), time.Time{}
	return true
}

// hold records the changes of a flush, and returns when the primary has had enough time for one of them.
//
// Each change has its own deadline, since the log always lacks the newest ones of a busy group. The primary flushes at other times,
// so it also gets its group_wait or group_interval if it has the same change, and has not tried to send it.
func (o *otherSite) hold(f *flush, own *state.Entry, now time.Time) (until time.Time) {
	l, theirs := f.lane, o.log.entry(f.lane.key)
	shared := map[change]bool{}
	for _, key := range f.added {
		shared[change{key: key}] = o.log.firing.Has(key) && !knows(theirs, key)
	}
	for _, key := range f.ends {
		shared[change{key: key, resolved: true}] = theirs.Firing.Has(key)
	}
	if f.reason == notify.ReasonRepeatIntervalElapsed {
		shared[change{}] = len(without(own.Firing, theirs.Firing)) == 0
	}

	until = o.log.fetched.Add(siteTimeout) // By then the primary counts as gone.
	before, flushDelay := l.held, l.flushDelay(theirs, now)
	l.held = make(map[change]heldChange, len(shared))
	for c, isShared := range shared {
		h := before[c]
		if h.since.IsZero() {
			h.since = now
		}
		if h.sharedSince.IsZero() && isShared {
			h.sharedSince = now
		}
		l.held[c] = h

		if isShared {
			until = earlier(until, h.sharedSince.Add(flushDelay+siteTimeout))
		} else {
			until = earlier(until, h.since.Add(siteTimeout))
		}
	}
	return until
}

// flushDelay returns how long the other site may take to flush its lane for the same group, given its entry.
func (l *lane) flushDelay(theirs *state.Entry, now time.Time) time.Duration {
	wait, interval := l.intervals()
	if len(theirs.Firing) > 0 {
		return interval
	}

	// A group whose alerts were muted has no entry, but is past its group_wait.
	oldest := now.Add(-2 * (wait + siteTimeout)).UnixMilli()
	for _, it := range l.members {
		if it.Since < oldest {
			return max(wait, interval)
		}
	}
	return wait
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
