package alertmanager

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/backoff"
)

// Two built-in alerts are sent by any node, without the dispatcher and the log: the one about a missing leader, and tests.

const (
	noLeaderAlert, testAlert = "BarographNoLeader", "BarographTest"
	// noLeaderTimeout is how long a node must have had no leader before it says so, and noLeaderInterval how often it may.
	noLeaderTimeout, noLeaderInterval = 5 * time.Minute, time.Hour
	// directTimeout is the timeout of these notifications.
	directTimeout = 30 * time.Second
)

// direct is a built-in alert on its way to one integration.
type direct struct {
	config  *Config
	to      *integration
	message *message
}

// directs returns the notifications of an alert for one receiver. Their group key is unlike that of any route's group, since pagers
// would otherwise mix the alert up with that group's incident.
func (c *Config) directs(receiver string, group model.LabelSet, a *state.Alert) (all []direct) {
	for _, to := range c.receivers[receiver] {
		all = append(all, direct{c, to, &message{
			groupKey: fmt.Sprintf("barograph:%s", a.Labels), groupLabels: group, reason: notify.ReasonFirstNotification,
			alerts: []*state.Alert{a}, timeout: directTimeout,
		}})
	}
	return all
}

// sendAll makes one attempt for each notification.
func (a *Alertmanager) sendAll(ctx context.Context, all []direct) []outcome {
	ctx, cancel := context.WithTimeout(ctx, directTimeout+time.Second)
	defer cancel()
	outcomes := make([]outcome, len(all))
	var sends sync.WaitGroup
	for i, d := range all {
		sends.Go(func() {
			outcomes[i] = d.config.send(ctx, d.to, d.message)
			a.metrics.count(d.to, outcomes[i].err)
		})
	}
	sends.Wait()
	return outcomes
}

// WatchLeader sends the built-in alert while this node has no leader, and its end afterwards, until ctx ends. It must run before the
// node has joined its cluster, which may never happen without a leader.
func (a *Alertmanager) WatchLeader(ctx context.Context) error {
	var told time.Time
	var pending, delivered []direct
	for led := time.Now(); backoff.Sleep(ctx, 10*time.Second); {
		_, hasLeader := a.cluster.Peers.Leader()
		switch s := a.setup.Load(); {
		case hasLeader:
			led, pending = time.Now(), nil
			if !s.Off {
				a.sendAll(ctx, ends(delivered))
			}
			delivered = nil
			continue
		case s.Off || s.config == nil || time.Since(led) < noLeaderTimeout:
			continue
		case told.IsZero() || time.Since(told) >= noLeaderInterval:
			if pending = a.noLeader(s, led); len(pending) > 0 {
				told, delivered = time.Now(), nil
			}
		}
		attempted := pending
		pending = nil
		for i, o := range a.sendAll(ctx, attempted) {
			if o.err == nil {
				delivered, told = append(delivered, attempted[i]), time.Now()
				continue
			}
			a.opts.Logger.Error("Could not send the alert about the missing leader", "receiver", attempted[i].to.receiver, "err", o.text)
			if o.retry {
				pending = append(pending, attempted[i])
			}
		}
	}
	return nil
}

// noLeader routes the built-in alert. Silences and mute times apply, but no inhibitors, since nothing can resolve these now.
func (a *Alertmanager) noLeader(s *setup, since time.Time) (all []direct) {
	sent := s.Relabel(labels.FromStrings(labels.AlertName, noLeaderAlert, "severity", "critical", "node", a.cluster.NodeName))
	alert := &state.Alert{
		Labels: labelSet(sent), StartsAt: since.UnixMilli(), GeneratorURL: s.config.templates.ExternalURL.String(),
		Annotations: model.LabelSet{
			"summary":     model.LabelValue("The Barograph node " + a.cluster.NodeName + " has no Raft leader"),
			"description": "Unless a majority of the voters can reach each other, no rules are evaluated and no other notifications are sent.",
		},
	}
	b, now := newBoard(s), time.Now()
	view, _ := a.client.View()
	b.setSilences(view.Silences, now.UnixMilli())
	it := b.newItem(alert.ID(), alert)
	if sent.IsEmpty() || len(b.silencedBy(it)) > 0 {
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

// ends returns the notifications that resolve delivered ones.
func ends(delivered []direct) (all []direct) {
	for _, d := range delivered {
		m, alert := *d.message, *d.message.alerts[0]
		alert.Resolved, alert.EndsAt = true, time.Now().UnixMilli()
		if m.alerts, m.reason = []*state.Alert{&alert}, notify.ReasonAllAlertsResolved; d.to.SendResolved() {
			all = append(all, direct{d.config, d.to, &m})
		}
	}
	return all
}
