package alertmanager

import (
	"context"
	"errors"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ruler/alertmanager/robot"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

var retryBackoff = backoff.Policy{Initial: time.Second, Max: 30 * time.Second, Jitter: 0.25}

// attempt is a message that is being sent. It has one flush, or several that were merged for a robot.
type attempt struct {
	flushes []*flush
	config  *Config
	to      *integration
	outlet  *outlet
	via     placement.NodeID
	message *message
	began   time.Time
	outcome outcome
}

// begin adds an attempt to a round. The flushes must have the same integration.
func (d *dispatcher) begin(r *round, flushes ...*flush) {
	first := flushes[0].lane
	out := d.outlet(first.to.address)
	at := &attempt{flushes: flushes, config: d.board.config, to: first.to, outlet: out, message: merge(flushes), began: r.now}
	at.via, _ = out.sender(first, d.senders()) // This node tries again if the remaining ones have died.
	at.message.perishable = d.other.mayBeOutdated(first)
	if !out.patientWith(first) {
		at.message.timeout, at.message.impatient = min(at.message.timeout, firstTimeout), true
	}
	for _, f := range flushes {
		d.setEntry(f.during)
		d.saveFirst(f.lane)
		f.lane.sending, f.lane.logRequested = true, time.Time{}
	}
	out.running++
	d.running++
	r.attempts = append(r.attempts, at)
}

// perform makes an attempt. It runs in a goroutine of its own.
func (a *Alertmanager) perform(ctx context.Context, at *attempt) outcome {
	if at.via == (placement.NodeID{}) || at.via == a.cluster.Peers.Self() {
		return at.config.send(ctx, at.to, at.message)
	}
	return a.relay(ctx, at)
}

// withdraw releases the lanes of an attempt.
func (d *dispatcher) withdraw(at *attempt) {
	for _, f := range at.flushes {
		f.lane.sending = false
	}
	at.outlet.running--
	d.running--
}

// finish records the outcome of an attempt.
func (d *dispatcher) finish(at *attempt) {
	d.withdraw(at)
	o, now := at.outcome, d.opts.Clock.Now()
	if errors.Is(o.err, errDeclined) { // That says nothing about the receiver.
		d.scheduleRetries(at, now)
		return
	}

	d.metrics.count(at.to, o.err)
	for _, f := range at.flushes {
		if o.err != nil && f.lane.passes.probing() {
			continue
		}
		d.history = append(d.history, &state.Notification{
			Key: f.lane.key, At: now.UnixMilli(), Receiver: at.to.receiver, Integration: at.to.position, GroupLabels: f.lane.labels,
			Firing: f.firing, Resolved: f.resolved, Err: o.text,
		})
	}

	switch limited, isLimited := errors.AsType[*robot.RateError](o.err); {
	case isLimited:
		at.outlet.blocked = now.Add(limited.Wait)
	case o.err == nil:
		d.succeed(at, now)
	default:
		d.fail(at, now)
	}
}

func (d *dispatcher) succeed(at *attempt, now time.Time) {
	for _, f := range at.flushes {
		f.after.Data = at.outcome.data
		d.complete(f)
	}
	if at.via != d.cluster.Peers.Self() {
		d.metrics.relayed.Inc()
	}
	if !at.outlet.succeeded(at, now) {
		return
	}

	d.opts.Logger.Warn("Notifications go through another node than before, which reaches the receiver",
		"receiver", at.to.receiver, "integration", at.to.position, "node", peers.Name(d.cluster.Peers, at.via))
	for _, l := range d.lanes {
		if l.to.address == at.to.address && l.failures > 0 {
			l.next, l.passes.tried = now, nil
		}
	}
}

func (d *dispatcher) fail(at *attempt, now time.Time) {
	o := at.outcome
	timedOut := now.Sub(at.began) >= firstTimeout
	at.outlet.slow = at.outlet.slow && !timedOut
	if at.to.robot != nil {
		at.outlet.retriesBlocked = now.Add(robotRetryInterval)
	}

	for i, f := range at.flushes {
		l := f.lane
		if l.failures == 0 {
			l.failingSince, l.err = at.began, ""
		}
		if l.err != o.text && i == 0 && !l.passes.probing() {
			d.opts.Logger.Error("Could not send a notification; retrying", "receiver", at.to.receiver, "integration", at.to.position,
				"group", rules.Shorten(l.labels.String()), "node", peers.Name(d.cluster.Peers, at.via), "err", o.text)
		}
		l.failures++
		l.dueSince, l.lastErr = time.Time{}, o.text
		if !l.passes.probing() {
			l.err = o.text
		}
		l.passes.temporary = l.passes.temporary || o.retry
		l.passes.timedOut = l.passes.timedOut || timedOut
	}
	d.scheduleRetries(at, now)
}

// scheduleRetries has the next node try at once, or else begins the pause between two passes.
func (d *dispatcher) scheduleRetries(at *attempt, now time.Time) {
	senders := d.senders()
	requested := min(at.outcome.delay, time.Hour) // A receiver that asks for a pause has been reached.
	if requested == 0 {
		at.outlet.passOn(at.via, senders)
	}

	for _, f := range at.flushes {
		l := f.lane
		l.passes.tried = append(l.passes.tried, at.via)
		if _, more := at.outlet.sender(l, senders); more && requested == 0 {
			l.next = now
			continue
		}

		l.passes.done++
		l.passes.tried = nil
		l.next = f.next
		if l.passes.temporary {
			l.next = now.Add(max(retryBackoff.Delay(l.passes.done), requested))
		}
	}
}
