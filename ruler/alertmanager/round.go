package alertmanager

import (
	"cmp"
	"slices"
	"time"

	"github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

const (
	// giveUpTimeout is how long the end of an alert is offered to a receiver that does not take it.
	giveUpTimeout = 24 * time.Hour
	// matchTimeout is how long a round may match alerts against new silences. The next round continues, so that a storm does not
	// make the dispatcher miss its heartbeats.
	matchTimeout = time.Second
)

// flush is the notification of one lane.
type flush struct {
	plan
	lane    *lane
	message *message
	// next is the lane's next regular flush.
	next time.Time
	// ended are the resolved members, which leave the lane if the flush succeeds.
	ended []*item
}

// read brings the board and the lanes up to date, and returns channels that are closed by the next change.
func (d *dispatcher) read(now time.Time) (stateChanged, ledgerChanged <-chan struct{}) {
	if d.inherits {
		d.inherits = false
		d.readAlerts(now)
	}
	d.reload(now)
	return d.readAlerts(now)
}

// readAlerts is read without a change of the setup.
func (d *dispatcher) readAlerts(now time.Time) (stateChanged, ledgerChanged <-chan struct{}) {
	view, stateChanged := d.client.View()
	groups, ledgerChanged := d.cluster.Ledger.View()
	d.setView(view)
	route := func(it *item) { d.route(it, now) }
	d.board.setAlerts(alertsOf(&d.view, d.own), route)
	var changes map[state.Hash]*state.Alert
	if d.rules.read(groups) || now.Sub(d.swept) >= sweepInterval {
		changes = d.rules.changes(d.board.items, now)
	}
	if len(changes) > 0 {
		for id, a := range changes {
			d.setOwn(id, a)
		}
		d.board.setAlerts(alertsOf(&d.view, d.own), route)
	}
	d.board.setSilences(view.Silences, now.UnixMilli())
	if d.other != nil {
		if d.readOtherSite(now) || now.Sub(d.swept) >= sweepInterval {
			d.board.setElsewhere(d.other.log.firingThere(now))
			d.releaseWithheld(now)
		}
	}
	return stateChanged, ledgerChanged
}

// route adds an alert to its lanes. A resolved one joins only those whose receivers may believe that it fires.
func (d *dispatcher) route(it *item, now time.Time) {
	if it.Alert == nil {
		for _, l := range slices.Clone(it.lanes) {
			l.remove(it)
		}
		return
	}
	c := d.board.config
	for _, r := range it.routes {
		group := groupLabels(r, it.Labels)
		for _, to := range c.receivers[r.RouteOpts.Receiver] {
			key := laneKey(group, c.routeKeys[r], to.address)
			if it.Resolved && !knows(d.entry(key), it.key) {
				continue
			}
			l := d.lanes[key]
			if l == nil {
				l = &lane{key: key, labels: group, name: it.Labels[model.AlertNameLabel], members: map[state.Hash]*item{}}
				d.lanes[key] = l
			}
			if l.config != c {
				l.config, l.routes = c, nil
			}
			if !slices.Contains(l.routes, r) {
				l.routes, l.to = append(l.routes, r), to
				if latest := now.Add(max(r.RouteOpts.GroupWait, r.RouteOpts.GroupInterval)); l.next.After(latest) {
					l.next = latest
				}
			}
			if l.members[it.id] == nil {
				l.members[it.id] = it
				it.lanes = append(it.lanes, l)
			}
			delete(l.former, it.id)
		}
	}
}

// round has the results of planning.
type round struct {
	now time.Time
	// attempts begin after the next step.
	attempts []*attempt
	// wake is when there is more to do.
	wake time.Time
	// matchUntil is when matchTimeout is over.
	matchUntil time.Time
}

func (r *round) wakeAt(t time.Time) {
	if t.Before(r.wake) {
		r.wake = t
	}
}

// plan flushes the lanes that are due. It returns the attempts to begin after the next step, and when there is more to do.
func (d *dispatcher) plan(now time.Time) (attempts []*attempt, wake time.Time) {
	r := &round{now: now, wake: now.Add(heartbeatInterval), matchUntil: time.Now().Add(matchTimeout)}
	forRobots := map[*outlet][]*flush{}
	for _, l := range d.dueLanes(r) {
		out := d.outlet(l.to.address)
		if until := out.blockedUntil(l); until.After(now) {
			r.wakeAt(until)
			continue
		}
		if out.running >= l.to.maxSends {
			continue // The end of an attempt begins the next round.
		}

		switch f := d.prepare(l, r); {
		case f == nil:
			r.wakeAt(l.next)
		case l.to.robot != nil:
			forRobots[out] = append(forRobots[out], f)
		default:
			d.begin(r, f)
		}
	}
	for _, waiting := range forRobots {
		d.begin(r, nextForRobot(waiting, waiting[0].lane.to.robot.Available())...)
	}

	if now.Sub(d.swept) >= sweepInterval {
		d.sweep(now)
	}
	return r.attempts, r.wake
}

// dueLanes returns the lanes that are due, the most urgent first: first attempts before retries, and rare alerts before storms.
func (d *dispatcher) dueLanes(r *round) (due []*lane) {
	alerts := map[model.LabelValue]int{}
	for key, l := range d.lanes {
		switch {
		case l.sending:
			continue
		case len(l.members) == 0:
			delete(d.lanes, key)
			continue
		case l.next.IsZero():
			l.schedule(d.entry(key), r.now)
		}
		if l.next.After(r.now) {
			r.wakeAt(l.next)
			continue
		}
		l.dueSince = cmp.Or(l.dueSince, r.now)
		alerts[l.name] += len(l.members)
		due = append(due, l)
	}

	slices.SortFunc(due, func(a, b *lane) int {
		if a.failures > 0 || b.failures > 0 { // Retries take turns, since some may never succeed.
			return cmp.Or(cmp.Compare(min(a.failures, 1), min(b.failures, 1)), a.dueSince.Compare(b.dueSince), cmp.Compare(a.key, b.key))
		}
		return cmp.Or(cmp.Compare(alerts[a.name], alerts[b.name]), a.dueSince.Compare(b.dueSince), cmp.Compare(a.key, b.key))
	})
	return due
}

// prepare returns a flush if the lane has something to send. Otherwise it completes the flush, unless the round is out of time.
func (d *dispatcher) prepare(l *lane, r *round) *flush {
	if d.other != nil {
		if d.other.awaitsLog(l, r.now) {
			return nil
		}
		d.adoptLog(l, r.now)
		if l.withheld == nil {
			l.withheld = map[state.Hash]withheld{}
		}
	}
	now, entry, off := r.now, d.entry(l.key), d.board.Off
	route, routeMuted := l.active(now)
	if now.Sub(l.next) > time.Second { // It is late, so the rhythm begins anew.
		l.next = now
	}
	_, interval := l.intervals()
	f := &flush{lane: l, next: l.next.Add(interval)}

	members := make([]member, 0, len(l.members))
	for _, it := range l.members {
		known, parted := knows(entry, it.key), l.former[it.id] && !it.Resolved
		givenUp := now.UnixMilli()-it.EndsAt > giveUpTimeout.Milliseconds() && (off || l.failures > 0)
		sendsNoEnd := !known && (off || d.other != nil) // The other site may have sent it.
		if parted && !known || it.Resolved && (sendsNoEnd || givenUp) {
			l.remove(it)
			continue
		}
		if it.checked < d.board.last && time.Now().After(r.matchUntil) {
			return nil
		}

		doubtful := !it.Resolved && (it.UpdatedAt == 0 || !d.rules.missing[it.id].IsZero())
		m := member{it, routeMuted || parted || d.board.muted(it), doubtful}
		if d.other != nil {
			m = d.reconsider(l, m, now)
		}
		members = append(members, m)
		if m.Resolved {
			f.ended = append(f.ended, it)
		}
	}
	if off {
		l.succeeded(f.next)
		return nil
	}

	// The time of the flush is the scheduled one, so that a repeat_interval of n group_intervals takes exactly n of them.
	f.plan = decide(entry, members, l.to.SendResolved(), route.RouteOpts.RepeatInterval, l.next.UnixMilli())
	if f.reason == notify.ReasonDoNotNotify {
		d.complete(f)
		return nil
	}
	if d.other != nil && d.other.postpone(f, entry, now) {
		return nil
	}
	f.message = l.config.newMessage(route, l.labels)
	f.message.reason, f.message.alerts, f.message.added = f.reason, f.alerts, f.added
	if f.reason != notify.ReasonFirstNotification {
		f.message.data = entry.Data
	}
	return f
}

// complete records a flush that has succeeded.
func (d *dispatcher) complete(f *flush) {
	l := f.lane
	if d.lanes[l.key] != l { // A reload has removed its integration.
		return
	}
	f.after.Key = l.key // A reload may have moved it.
	d.setEntry(f.after)
	for _, it := range f.ended {
		// The alert may have fired again meanwhile.
		if current := l.members[it.id]; current != nil && current.Resolved && !knows(f.after, current.key) {
			l.remove(current)
		}
	}
	l.succeeded(f.next)
}
