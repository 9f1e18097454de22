package alertmanager

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/prometheus/alertmanager/dispatch"
	"github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

// lane is a group of alerts on its way to one integration.
type lane struct {
	key    state.Hash // of its entry in the log
	labels model.LabelSet
	// routes has several if siblings have the same matchers and receiver, such as one for the day and one for the night. They share
	// the log, as in Alertmanager.
	routes []*dispatch.Route
	// config has the routes. It is an earlier one if they are gone, and the lane only sends the ends of its former members.
	config  *Config
	to      *integration
	members map[state.Hash]*item
	// former has the members that a reload has routed elsewhere. Only their ends are sent.
	former map[state.Hash]bool
	// name is the alert name of its first member.
	name model.LabelValue
	// next is when it is flushed. It is zero until the lane is scheduled.
	next    time.Time
	sending bool
	// dueSince is when it became due, until the flush has an outcome.
	dueSince time.Time

	failures     int
	failingSince time.Time
	passes       passes
	err          string
	// lastErr is that of the last attempt, while err ignores probes.
	lastErr string

	// These concern the other one of two active sites. disputed has the time since when an alert has been firing here, although
	// that site has sent its end.
	disputed map[state.Hash]time.Time
	held     map[change]heldChange
	withheld map[state.Hash]withheld // by the ID of the member
	// logRequested is when the next retry has asked for that site's log; zero if it has not.
	logRequested time.Time
}

// laneKey returns the key of a lane, and of its entry in the log.
func laneKey(group model.LabelSet, routeKey string, to address) state.Hash {
	return state.HashOf(group, routeKey, to.receiver, to.position)
}

// member is an alert of a lane at the moment of a flush.
type member struct {
	*item
	muted bool
	// doubtful is set if the alert may have ended, as one from an old backup. It causes no notification until that is clear.
	doubtful bool
}

// plan describes the notification and the log entries of a flush.
type plan struct {
	// reason is ReasonDoNotNotify if there is nothing to send.
	reason notify.NotifyReason
	alerts []*state.Alert
	// firing and resolved have the IDs of the alerts, for the history.
	firing, resolved state.Set
	// added has the keys of the alerts that are new to the receiver, and ends those that it learns to be resolved.
	added, ends state.Set
	// during is the entry of the log while the outcome is unknown, and after is the one when the flush has succeeded.
	during, after *state.Entry
}

// decide plans a flush, given the lane's entry in the log. Unlike Alertmanager, it forgets an alert whose end is not sent, so that it
// is notified when it fires again.
func decide(e *state.Entry, members []member, sendResolved bool, repeat time.Duration, now int64) plan {
	var p plan
	var firing, resolved, mutedFiring []state.Hash
	certain := false
	for i, m := range members {
		members[i].muted = m.muted || m.doubtful && !e.Firing.Has(m.key)
		certain = certain || !m.Resolved && !m.muted && !m.doubtful
	}
	slices.SortFunc(members, compareMembers)
	for i, m := range members {
		first := i == 0 || members[i-1].key != m.key
		switch {
		case m.muted && first && !m.Resolved:
			mutedFiring = append(mutedFiring, m.key)
		case m.muted:
		case !m.Resolved:
			if p.firing = append(p.firing, m.id); first {
				firing, p.alerts = append(firing, m.key), append(p.alerts, m.Alert)
			}
		case first:
			if resolved = append(resolved, m.key); sendResolved {
				p.resolved, p.alerts = append(p.resolved, m.id), append(p.alerts, m.Alert)
			}
		}
	}
	p.firing, p.resolved = state.NewSet(p.firing), state.NewSet(p.resolved)
	known, added := union(e.Firing, e.Uncertain), without(firing, e.Firing)
	ended := within(resolved, known)
	switch {
	case len(added) > 0 && len(e.Firing) == 0:
		p.reason = notify.ReasonFirstNotification
	case len(added) > 0:
		p.reason = notify.ReasonNewAlertsInGroup
	case len(p.resolved) > 0 && len(firing) > 0:
		p.reason = notify.ReasonNewResolvedAlerts
	case len(p.resolved) > 0 && len(ended)+len(e.Firing) > 0:
		p.reason = notify.ReasonAllAlertsResolved
	case certain && (now-e.At >= repeat.Milliseconds() || e.At-now > repeat.Milliseconds()): // The clock may have been set back.
		p.reason = notify.ReasonRepeatIntervalElapsed
	default:
		active := union(firing, mutedFiring)
		p.after = &state.Entry{Key: e.Key, At: e.At, Firing: within(e.Firing, active), Uncertain: within(e.Uncertain, active), Data: e.Data}
		if len(firing) == 0 && len(resolved) > 0 { // The group has ended unannounced, so its muted alerts count as new when they return.
			p.after.Firing, p.after.Uncertain = nil, within(known, active)
		}
		keepShared(p.after, e)
		return p
	}
	p.added, p.ends = added, ended
	p.during = &state.Entry{Key: e.Key, At: e.At, Firing: without(e.Firing, ended), Uncertain: union(e.Uncertain, added, ended), Data: e.Data}
	p.after = &state.Entry{Key: e.Key, At: now, Firing: firing, Uncertain: within(mutedFiring, known)}
	keepShared(p.during, e)
	keepShared(p.after, e)
	return p
}

// keepShared gives an entry the shared alerts of its predecessor, as far as it has them.
func keepShared(next, before *state.Entry) {
	if len(before.Shared) > 0 {
		next.Shared, next.SharedWith = within(before.Shared, union(next.Firing, next.Uncertain)), before.SharedWith
	}
}

// compareMembers sorts by key. Among alerts with the same labels, the first one stands for all: it fires and is not muted if any does,
// and comes from the most trusted source.
func compareMembers(a, b member) int {
	rank := func(m member) (r int) {
		for _, worse := range []bool{m.Resolved, m.muted, m.Owner != "", m.Rule == ""} {
			if r *= 2; worse {
				r++
			}
		}
		return r
	}
	if a.key != b.key {
		return cmp.Compare(a.key, b.key)
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.id, b.id))
}

func union(sets ...state.Set) state.Set { return state.NewSet(slices.Concat(sets...)) }

func without(s, other state.Set) state.Set { return slices.DeleteFunc(slices.Clone(s), other.Has) }

func within(s, other state.Set) state.Set {
	return slices.DeleteFunc(slices.Clone(s), func(h state.Hash) bool { return !other.Has(h) })
}

func sameEntry(a, b *state.Entry) bool {
	return a.At == b.At && slices.Equal(a.Firing, b.Firing) && slices.Equal(a.Uncertain, b.Uncertain) && slices.Equal(a.Data, b.Data) &&
		slices.Equal(a.Shared, b.Shared) && (len(a.Shared) == 0 || a.SharedWith == b.SharedWith)
}

func knows(e *state.Entry, key state.Hash) bool { return e.Firing.Has(key) || e.Uncertain.Has(key) }

// intervals returns the shortest group_wait and group_interval of the routes.
func (l *lane) intervals() (wait, interval time.Duration) {
	wait, interval = math.MaxInt64, math.MaxInt64
	for _, r := range l.routes {
		wait, interval = min(wait, r.RouteOpts.GroupWait), min(interval, r.RouteOpts.GroupInterval)
	}
	return wait, interval
}

// active returns the route with the shortest repeat_interval among those that are not muted. If all are, it returns the first.
func (l *lane) active(now time.Time) (route *dispatch.Route, muted bool) {
	route, muted = l.routes[0], true
	for _, r := range l.routes {
		if len(l.config.mutedBy(r, now)) == 0 && (muted || r.RouteOpts.RepeatInterval < route.RouteOpts.RepeatInterval) {
			route, muted = r, false
		}
	}
	return route, muted
}

// schedule sets the time of the first flush. A lane that another dispatcher has begun keeps its rhythm.
func (l *lane) schedule(e *state.Entry, now time.Time) {
	from := now.UnixMilli()
	wait, interval := l.intervals()
	if len(e.Firing)+len(e.Uncertain) > 0 {
		from, wait = min(from, e.At), interval
	} else {
		for _, it := range l.members {
			from = min(from, it.Since)
		}
	}
	l.next = now.Add(max(0, time.Duration(from-now.UnixMilli())*time.Millisecond+wait))
}

func (l *lane) remove(it *item) {
	if l.members[it.id] == it {
		delete(l.members, it.id)
		delete(l.former, it.id)
		it.lanes = slices.DeleteFunc(it.lanes, func(other *lane) bool { return other == l })
	}
}

// succeeded schedules the next regular flush.
func (l *lane) succeeded(next time.Time) {
	l.next, l.dueSince = next, time.Time{}
	l.failures, l.passes, l.held, l.logRequested = 0, passes{}, nil, time.Time{}
}
