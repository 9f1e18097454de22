package alertmanager

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

// An alarm must not depend on what has failed, so it needs neither the storage, nor rules, nor Raft.

// SamplesLostAlert is the only alarm that is a warning, since rules go on.
const SamplesLostAlert = "BarographSamplesLost"

const (
	noLeaderAlert, impairedAlert = "BarographNoLeader", "BarographAlertingImpaired"
	// noLeaderTimeout and impairedTimeout are how long their causes must have lasted.
	noLeaderTimeout, impairedTimeout = 5 * time.Minute, time.Minute
	// alarmInterval is how often an alarm may be sent, and alarmCheckInterval how often its cause is checked.
	alarmInterval, alarmCheckInterval = time.Hour, 10 * time.Second
)

// Alarm is a problem that may keep rules from firing.
type Alarm struct {
	// Alert is the name of its alert, which is sent at once. If it is empty, BarographAlertingImpaired is sent after a minute.
	Alert string
	// ID is that of the problem. Node is empty if it concerns the whole cluster.
	ID, Node string
	// Text describes it, and Advice says what to do.
	Text, Advice string
	// Urgent has BarographAlertingImpaired sent at once.
	Urgent bool
	// Delegated is set if other nodes send it. This node then sends only its end, provided that it has sent the alarm earlier.
	Delegated bool
}

// alarmKey has the labels that tell alarms apart.
type alarmKey struct{ name, id, node string }

// cause is the reason for an alarm.
type cause struct {
	timeout     time.Duration
	annotations model.LabelSet
	delegated   bool
}

// alarmState is the progress of an alarm.
type alarmState struct {
	since, sent time.Time // since is zero while there is no cause
	startsAt    int64     // since by the cluster's time, in Unix ms
	// pending has the notifications that are still to be sent. attempted has those that need an end. That includes failed ones,
	// since a receiver may have got a notification without confirming it.
	pending, attempted []direct
	// confirmed is set once a receiver has confirmed the alarm.
	confirmed bool
	// ending has the ends that are still to be sent.
	ending []direct
	// heldUntil is the earliest end of an alarm from before the start, unless it has been sent again.
	heldUntil time.Time
}

func (a *Alertmanager) causes() map[alarmKey]cause {
	causes := map[alarmKey]cause{}
	alarms, hasLeader, hasPair := a.opts.StartupAlarms, true, false
	if a.attached.Load() {
		alarms, hasPair = a.cluster.Alarms, a.cluster.Pair != nil
		_, hasLeader = a.cluster.Peers.Leader()
		hasLeader = hasLeader || a.cluster.Disconnected != nil && a.cluster.Disconnected()
	}
	if alarms == nil {
		return causes
	}

	if !hasLeader {
		causes[alarmKey{name: noLeaderAlert, node: a.cluster.NodeName}] = cause{timeout: noLeaderTimeout, annotations: model.LabelSet{
			"summary":     model.LabelValue("The Barograph node " + a.cluster.NodeName + " has no Raft leader"),
			"description": "Unless a majority of the voters can reach each other, no rules are evaluated and no other notifications are sent.",
		}}
	}
	for _, alarm := range alarms() {
		name, timeout, description := impairedAlert, impairedTimeout, "Other alerts may not fire meanwhile. "+alarm.Advice
		if alarm.Alert != "" {
			name, timeout = alarm.Alert, 0
		}
		if alarm.Urgent {
			timeout = 0
		}
		if alarm.Alert != "" && hasPair || alarm.Alert == SamplesLostAlert { // This site's rules go on.
			description = alarm.Advice
		}
		causes[alarmKey{name, alarm.ID, alarm.Node}] = cause{timeout: timeout, delegated: alarm.Delegated, annotations: model.LabelSet{
			"summary":     model.LabelValue(alarm.Text),
			"description": model.LabelValue(description),
		}}
	}
	return causes
}

// WatchAlarms sends alarms while their causes last, and their ends afterwards, until ctx ends. It must run from the start of the
// node, which may never open its storage, or join its cluster.
func (a *Alertmanager) WatchAlarms(ctx context.Context) error {
	file := newAlarmFile(&a.opts)
	var saving sync.WaitGroup
	if a.opts.AlarmFile != "" {
		saving.Go(file.run)
	}
	defer saving.Wait()
	defer close(file.changed)

	a.watchesAlarms.Store(true)
	defer a.watchesAlarms.Store(false)

	alarms := map[alarmKey]*alarmState{}
	for ctx.Err() == nil {
		select {
		case <-time.After(alarmCheckInterval):
			a.checkAlarms(ctx, alarms)
		case done := <-a.alarmRequests:
			a.checkAlarms(ctx, alarms)
			close(done)
		case <-ctx.Done():
		}
		a.syncAlarms(file, alarms)
	}

	if a.attached.Load() && a.cluster.RoleChanged() {
		a.endNamed(context.WithoutCancel(ctx), alarms)
		a.syncAlarms(file, alarms)
	}
	return nil
}

// syncAlarms restores and saves the alarms, once the node has locked its data directory and knows its receivers.
func (a *Alertmanager) syncAlarms(file *alarmFile, alarms map[alarmKey]*alarmState) {
	if c := a.setup.Load().config; c != nil && a.attached.Load() {
		file.sync(alarms, c)
	}
}

// SendAlarms has WatchAlarms check the causes now, and waits for one attempt to send what is due.
func (a *Alertmanager) SendAlarms(ctx context.Context) {
	if !a.watchesAlarms.Load() {
		return
	}

	done := make(chan struct{})
	select {
	case a.alarmRequests <- done:
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// checkAlarms raises the alarms that have a cause, and ends the others.
func (a *Alertmanager) checkAlarms(ctx context.Context, alarms map[alarmKey]*alarmState) {
	s, causes := a.setup.Load(), a.causes()
	leaderless := false
	for key := range causes {
		leaderless = leaderless || key.name == noLeaderAlert
		if alarms[key] == nil {
			alarms[key] = &alarmState{}
		}
	}

	for key, alarm := range alarms {
		// The file names the integrations as the next start will find them.
		alarm.attempted = latest(s.config, alarm.attempted)

		if c, lasts := causes[key]; lasts {
			if !c.delegated {
				a.raise(ctx, s, alarm, key.alert(s, c), c.timeout)
			}
			continue
		}
		if time.Now().Before(alarm.heldUntil) {
			if leaderless { // The node may not have started the checks that would find the cause.
				alarm.heldUntil = time.Now().Add(restoredAlarmHold)
			}
			alarm.since = time.Time{}
			continue
		}

		a.end(ctx, s, alarm)
		if key.name != noLeaderAlert && len(alarm.ending) == 0 { // Its end has been sent, so nobody would know if the disk filled up again.
			delete(alarms, key)
		}
	}
	a.publishLoss(alarms, causes)
}

// endNamed makes one attempt to send the ends of the alarms about the other site, which concern the role that the node is leaving.
func (a *Alertmanager) endNamed(ctx context.Context, alarms map[alarmKey]*alarmState) {
	const timeout = 5 * time.Second // It delays a promotion.
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	for key, alarm := range alarms {
		if key.name != noLeaderAlert && key.name != impairedAlert && key.name != SamplesLostAlert {
			a.end(ctx, a.setup.Load(), alarm)
		}
	}
}

// alert returns the alert of an alarm. It has no labels if relabelling drops it.
func (k alarmKey) alert(s *setup, c cause) *state.Alert {
	severity := "critical"
	if k.name == SamplesLostAlert {
		severity = "warning"
	}
	ls := labels.FromStrings(labels.AlertName, k.name, "severity", severity, "id", k.id, "node", k.node).WithoutEmpty()
	return &state.Alert{Labels: labelSet(s.Relabel(ls)), Annotations: c.annotations}
}

// raise sends an alarm if it is due, and repeats the attempts that have failed.
func (a *Alertmanager) raise(ctx context.Context, s *setup, alarm *alarmState, alert *state.Alert, timeout time.Duration) {
	if alarm.since.IsZero() {
		alarm.since = time.Now().Add(-alarmCheckInterval)
		alarm.startsAt = a.opts.Clock.Now().Add(-alarmCheckInterval).UnixMilli()
	}
	if s.Off || s.config == nil || time.Since(alarm.since) < timeout {
		return
	}
	if alarm.sent.IsZero() || time.Since(alarm.sent) >= alarmInterval {
		alert.StartsAt, alert.GeneratorURL = alarm.startsAt, s.config.templates.ExternalURL.String()
		alarm.pending = a.routeAlarm(s, alert)
		if len(alarm.pending) > 0 {
			alarm.sent, alarm.heldUntil = time.Now(), time.Time{}
		}
	}

	alarm.attempted = latest(s.config, append(alarm.attempted, alarm.pending...))
	delivered, failed := a.deliver(ctx, s, alarm.pending)
	alarm.pending = failed
	if len(delivered) > 0 {
		alarm.confirmed, alarm.sent = true, time.Now()
	}
}

// end sends the end of an alarm whose cause is gone, for up to about an hour.
func (a *Alertmanager) end(ctx context.Context, s *setup, alarm *alarmState) {
	const maxAttempts = int(alarmInterval / alarmCheckInterval)
	due := slices.Concat(alarm.ending, a.ends(alarm.attempted))
	*alarm = alarmState{sent: alarm.sent}
	if !s.Off {
		_, alarm.ending = a.deliver(ctx, s, slices.DeleteFunc(due, func(d direct) bool { return d.failures >= maxAttempts }))
	}
	if len(alarm.ending) > 0 { // If the cause returns, some receivers may believe that it is over.
		alarm.sent = time.Time{}
	}
}

// deliver makes one attempt for each notification. Any error is worth a retry, since another node or a reload may not have it.
func (a *Alertmanager) deliver(ctx context.Context, s *setup, all []direct) (delivered, failed []direct) {
	current := latest(s.config, all)
	for i, o := range a.sendAll(ctx, current) {
		d := current[i]
		if o.err == nil {
			delivered = append(delivered, d)
			continue
		}
		if d.failures == 0 {
			a.opts.Logger.Error("Could not send a built-in alert; retrying", "alert", d.message.alerts[0].Labels.String(), "receiver", d.to.receiver, "err", o.text)
		}
		d.failures++
		failed = append(failed, d)
	}
	return delivered, failed
}

// latest moves notifications to the integrations of a configuration, and keeps the last one for each integration and alert.
func latest(c *Config, all []direct) (kept []direct) {
	for _, d := range all {
		if d.config != c {
			d.config, d.to = c, successors(d.config, c)[d.to.address]
		}
		if d.to == nil {
			continue
		}

		superseded := func(earlier direct) bool { return earlier.to == d.to && earlier.message.groupKey == d.message.groupKey }
		kept = append(slices.DeleteFunc(kept, superseded), d)
	}
	return kept
}

// routeAlarm returns the notifications of an alarm. Silences and mute times apply, but no inhibitors, since these may not resolve now.
func (a *Alertmanager) routeAlarm(s *setup, alert *state.Alert) []direct {
	b, now := newBoard(s, &a.patterns), a.opts.Clock.Now()
	if a.attached.Load() {
		view, _ := a.client.View()
		b.setSilences(view.Silences, now.UnixMilli())
	}
	it := b.newItem(alert.ID(), alert)
	if len(alert.Labels) == 0 || len(b.silencedBy(it)) > 0 {
		return nil
	}
	byReceiver := map[string][]direct{}
	for _, r := range it.routes {
		if len(s.config.mutedBy(r, now)) == 0 {
			byReceiver[r.RouteOpts.Receiver] = s.config.directs(r.RouteOpts.Receiver, groupLabels(r, alert.Labels), alert)
		}
	}
	return slices.Concat(slices.Collect(maps.Values(byReceiver))...)
}
