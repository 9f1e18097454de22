package alertmanager

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/alertmanager/notify"

	"github.com/barograph-db/barograph/ruler/alertmanager/robot"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/backoff"
)

const (
	// sweepInterval is how often all alerts are checked for what time alone changes.
	sweepInterval = time.Second
	// giveUpTimeout is how long the end of an alert is offered to a receiver that does not take it.
	giveUpTimeout = 24 * time.Hour
	// failingTimeout is how long a lane must have failed before its receiver is a problem.
	failingTimeout = time.Minute
	// orphanTimeout is how long an entry of the log is kept without a lane. Its alerts may be on their way in an import, or its
	// route may return with the next reload.
	orphanTimeout = 15 * time.Minute
)

var retryBackoff = backoff.Policy{Initial: time.Second, Max: 30 * time.Second, Jitter: 0.25}

// outlet is the state of an integration.
type outlet struct {
	running int
	// blocked is when its robot is within the rate limit again.
	blocked time.Time
}

// attempt is a notification that is being sent.
type attempt struct {
	plan
	lane    *lane
	config  *Config
	to      *integration
	message *message
	began   time.Time
	// next is the lane's next regular flush.
	next time.Time
	// ended are the resolved members, which leave the lane if the attempt succeeds.
	ended   []*item
	outcome outcome
}

// read brings the board and the lanes up to date, and returns channels that are closed by the next change.
func (d *dispatcher) read(now time.Time) (stateChanged, ledgerChanged <-chan struct{}) {
	if s := d.setup.Load(); d.board == nil || d.board.setup != s {
		d.board, d.rules = newBoard(s), &ownAlerts{setup: s, alerting: d.cluster.Alerting}
		d.swept = time.Time{}
		for _, l := range d.lanes {
			l.routes, l.to, l.members = nil, nil, map[state.Hash]*item{}
		}
	}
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
	return stateChanged, ledgerChanged
}

// route adds an alert to its lanes. A resolved one joins only those whose receivers may believe that it fires.
func (d *dispatcher) route(it *item, now time.Time) {
	if it.Alert == nil {
		for _, l := range d.lanes {
			if it.lanes == 0 {
				break
			}
			l.remove(it)
		}
		return
	}
	c := d.board.config
	for _, r := range it.routes {
		group := groupLabels(r, it.Labels)
		for _, to := range c.receivers[r.RouteOpts.Receiver] {
			key := state.HashOf(group, c.routeKeys[r], to.receiver, to.position)
			if it.Resolved && !knows(d.entry(key), it.key) {
				continue
			}
			l := d.lanes[key]
			if l == nil {
				l = &lane{key: key, labels: group, members: map[state.Hash]*item{}}
				d.lanes[key] = l
			}
			if !slices.Contains(l.routes, r) {
				l.routes, l.to = append(l.routes, r), to
				if latest := now.Add(max(r.RouteOpts.GroupWait, r.RouteOpts.GroupInterval)); l.next.After(latest) {
					l.next = latest
				}
			}
			if l.members[it.id] == nil {
				l.members[it.id] = it
				it.lanes++
			}
		}
	}
}

// plan flushes the lanes that are due. It returns the attempts to begin after the next step, and when there is more to do.
func (d *dispatcher) plan(now time.Time) (attempts []*attempt, wake time.Time) {
	wake = now.Add(heartbeatInterval)
	wakeAt := func(t time.Time) {
		if t.Before(wake) {
			wake = t
		}
	}
	var due []*lane
	for key, l := range d.lanes {
		switch {
		case l.sending:
			continue
		case len(l.members) == 0:
			delete(d.lanes, key)
			continue
		case l.next.IsZero():
			l.schedule(d.entry(key), now)
		}
		if l.next.After(now) {
			wakeAt(l.next)
		} else {
			due = append(due, l)
		}
	}
	slices.SortFunc(due, func(a, b *lane) int { return cmp.Or(a.next.Compare(b.next), cmp.Compare(a.key, b.key)) })
	for _, l := range due {
		out := d.outlets[l.to.address]
		if out == nil {
			out = &outlet{}
			d.outlets[l.to.address] = out
		}
		if out.blocked.After(now) {
			wakeAt(out.blocked)
		} else if out.running >= l.to.maxSends {
			continue // The end of an attempt begins the next round.
		} else if at := d.flush(l, now); at != nil {
			attempts = append(attempts, at)
			l.sending, out.running, d.running = true, out.running+1, d.running+1
		} else {
			wakeAt(l.next)
		}
	}
	if now.Sub(d.swept) >= sweepInterval {
		d.sweep(now)
	}
	return attempts, wake
}

// flush returns an attempt if the lane has something to send, and otherwise completes the flush.
func (d *dispatcher) flush(l *lane, now time.Time) *attempt {
	c, entry, off := d.board.config, d.entry(l.key), d.board.Off
	route, routeMuted := l.active(c, now)
	if now.Sub(l.next) > time.Second { // It is late, so the rhythm begins anew.
		l.next = now
	}
	_, interval := l.intervals()
	at := &attempt{lane: l, config: c, to: l.to, began: now, next: l.next.Add(interval)}
	members := make([]member, 0, len(l.members))
	for _, it := range l.members {
		known := knows(entry, it.key)
		if it.Resolved && (off && !known || now.UnixMilli()-it.EndsAt > giveUpTimeout.Milliseconds() && (off || l.failures > 0)) {
			l.remove(it)
			continue
		}
		doubtful := !it.Resolved && (it.UpdatedAt == 0 || !d.rules.missing[it.id].IsZero())
		if members = append(members, member{it, routeMuted || d.board.muted(it), doubtful}); it.Resolved {
			at.ended = append(at.ended, it)
		}
	}
	if off {
		l.next, l.failures = at.next, 0
		return nil
	}
	// The time of the flush is the scheduled one, so that a repeat_interval of n group_intervals takes exactly n of them.
	at.plan = decide(entry, members, l.to.SendResolved(), route.RouteOpts.RepeatInterval, l.next.UnixMilli())
	if at.reason == notify.ReasonDoNotNotify {
		d.complete(at)
		return nil
	}
	at.message = c.newMessage(route, l.labels)
	if at.message.reason, at.message.alerts, at.message.added = at.reason, at.alerts, at.added; at.reason != notify.ReasonFirstNotification {
		at.message.data = entry.Data
	}
	d.setEntry(at.during)
	return at
}

// complete records a flush that has succeeded.
func (d *dispatcher) complete(at *attempt) {
	l := at.lane
	d.setEntry(at.after)
	for _, it := range at.ended {
		// A reload has replaced the item, and the alert may have fired and ended again.
		if current := l.members[it.id]; current != nil && current.Resolved && !knows(at.after, current.key) {
			l.remove(current)
		}
	}
	l.next, l.failures = at.next, 0
}

// withdraw releases the lane of an attempt.
func (d *dispatcher) withdraw(at *attempt) {
	at.lane.sending = false
	d.outlets[at.to.address].running--
	d.running--
}

// finish records the outcome of an attempt.
func (d *dispatcher) finish(at *attempt) {
	d.withdraw(at)
	l, o, now := at.lane, at.outcome, time.Now()
	d.metrics.count(at.to, o.err)
	d.history = append(d.history, &state.Notification{
		Key: l.key, At: now.UnixMilli(), Receiver: at.to.receiver, Integration: at.to.position, GroupLabels: l.labels,
		Firing: at.firing, Resolved: at.resolved, Err: o.text,
	})
	if limited, ok := errors.AsType[*robot.RateError](o.err); ok {
		d.outlets[at.to.address].blocked = now.Add(limited.Wait)
		return
	}
	if o.err == nil {
		at.after.Data = o.data
		d.complete(at)
		return
	}
	if l.failures++; l.failures == 1 {
		l.failingSince, l.err = at.began, ""
	}
	if l.err != o.text {
		l.err = o.text
		d.opts.Logger.Error("Could not send a notification; retrying",
			"receiver", at.to.receiver, "integration", at.to.position, "group", l.labels.String(), "err", l.err)
	}
	if l.next = at.next; o.retry {
		l.next = now.Add(max(retryBackoff.Delay(l.failures), min(o.delay, time.Hour)))
	}
}

// sweep expires and forgets alerts, removes orphaned entries of the log, and publishes the receivers that keep failing.
func (d *dispatcher) sweep(now time.Time) {
	d.swept, d.expire, d.forget = now, nil, nil
	inGrace, firing := now.Sub(d.inTouch) < d.opts.Grace, 0
	for id, it := range d.board.items {
		if it.Resolved {
			if it.lanes == 0 {
				d.forgetAlert(it)
			}
			continue
		}
		if firing++; it.Rule == "" && it.EndsAt <= now.UnixMilli() && (!inGrace || it.UpdatedAt >= d.inTouch.UnixMilli()) {
			d.expire = append(d.expire, state.AlertRef{ID: id, EndsAt: it.EndsAt})
		}
	}
	d.metrics.alerts.Set(float64(firing))

	orphans := map[state.Hash]time.Time{}
	for _, log := range []map[state.Hash]*state.Entry{d.view.Log, d.log} {
		for key := range log {
			if d.lanes[key] != nil {
				continue
			}
			if orphans[key] = cmp.Or(d.orphans[key], now); now.Sub(orphans[key]) >= orphanTimeout {
				d.setEntry(&state.Entry{Key: key})
			}
		}
	}
	d.orphans = orphans

	failing := map[address]Failure{}
	for _, l := range d.lanes {
		if l.failures == 0 || l.to == nil || now.Sub(l.failingSince) < failingTimeout {
			continue
		}
		if f, ok := failing[l.to.address]; !ok || l.failingSince.Before(f.Since) {
			failing[l.to.address] = Failure{Receiver: l.to.receiver, Integration: l.to.position, Since: l.failingSince, Err: l.err}
		}
	}
	d.failing.Store(new(slices.SortedFunc(maps.Values(failing), func(a, b Failure) int {
		return cmp.Or(cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.Integration, b.Integration))
	})))
}
