package alertmanager

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

// Built-in alerts are sent by any node, without the dispatcher and the log: alarms (alarms.go) and tests.

const (
	testAlert = "BarographTest"
	// directTimeout is the timeout of these notifications.
	directTimeout = 30 * time.Second
)

// direct is a built-in alert on its way to one integration.
type direct struct {
	config  *Config
	to      *integration
	message *message
	// failures counts its attempts so far.
	failures int
}

// directs returns the notifications of an alert for one receiver.
func (c *Config) directs(receiver string, group model.LabelSet, a *state.Alert) (all []direct) {
	for _, to := range c.receivers[receiver] {
		all = append(all, c.direct(to, group, a))
	}
	return all
}

// direct returns the notification of an alert for one integration. Its group key is unlike that of any route's group, since pagers
// would otherwise mix the alert up with that group's incident.
func (c *Config) direct(to *integration, group model.LabelSet, a *state.Alert) direct {
	return direct{config: c, to: to, message: &message{
		groupKey: fmt.Sprintf("barograph:%s", a.Labels), groupLabels: group, reason: notify.ReasonFirstNotification,
		alerts: []*state.Alert{a}, timeout: directTimeout,
	}}
}

// sendAll makes one attempt for each notification.
func (a *Alertmanager) sendAll(ctx context.Context, all []direct) []outcome {
	ctx, cancel := context.WithTimeout(ctx, directTimeout+time.Second)
	defer cancel()
	outcomes := make([]outcome, len(all))
	var sends sync.WaitGroup
	for i, d := range all {
		sends.Go(func() {
			outcomes[i] = a.perform(ctx, &attempt{config: d.config, to: d.to, message: d.message, via: a.senderOf(d)})
			if !errors.Is(outcomes[i].err, errDeclined) {
				a.metrics.count(d.to, outcomes[i].err)
			}
		})
	}
	sends.Wait()
	return outcomes
}

// senderOf returns the node for the next attempt: this one and, every other time, each of the others in turn.
func (a *Alertmanager) senderOf(d direct) placement.NodeID {
	if !a.attached.Load() {
		return placement.NodeID{} // This node does not know its ID yet.
	}
	if d.failures%2 == 1 && a.cluster.Peers.Placement() != nil {
		if others := peers.Others(a.cluster.Peers); len(others) > 0 {
			return others[d.failures/2%len(others)]
		}
	}
	return a.cluster.Peers.Self()
}

// ends returns the notifications that resolve earlier ones.
func (a *Alertmanager) ends(earlier []direct) (all []direct) {
	for _, d := range earlier {
		m, alert := *d.message, *d.message.alerts[0]
		alert.Resolved, alert.EndsAt = true, a.opts.Clock.Now().UnixMilli()
		if m.alerts, m.reason = []*state.Alert{&alert}, notify.ReasonAllAlertsResolved; d.to.SendResolved() {
			all = append(all, direct{config: d.config, to: d.to, message: &m})
		}
	}
	return all
}
