package alertmanager

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sort"
	"time"

	"github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/alertmanager/config/receiver"
	"github.com/prometheus/alertmanager/dispatch"
	"github.com/prometheus/alertmanager/nflog"
	"github.com/prometheus/alertmanager/notify"
	commonconfig "github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alertmanager/robot"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

const (
	// maxSends is the number of concurrent notifications for each integration.
	maxSends = 128
	// abandonTimeout is how long an attempt may overrun its timeout. The integration for mail ignores that once it has a
	// connection, and can't be interrupted: a retry beside it would deliver the message twice.
	abandonTimeout = 10 * time.Minute
)

// addedKey is the key of message.added in a context.
type addedKey struct{}

// integration is one entry of a receiver, such as its second webhook.
type integration struct {
	notify.Integration
	address
	maxSends int
}

// address identifies an integration across reloads and nodes.
type address struct {
	receiver string
	position string // such as webhook[1]
}

func (c *Config) buildReceivers(opts *Options, robots []robotList, dir string, limiter *robot.Limiter) error {
	// The library can't close idle connections, which every reload would leave behind.
	client := []commonconfig.HTTPClientOption{commonconfig.WithDialContextFunc(opts.Dial), commonconfig.WithKeepAlivesDisabled()}
	c.receivers, c.receiverLabels = map[string][]*integration{}, map[string]model.LabelSet{}
	add := func(name string, built []notify.Integration, concurrency int) {
		list := c.receivers[name]
		for _, in := range built {
			list = append(list, &integration{in, address{name, in.String()}, concurrency})
		}
		c.receivers[name] = list
	}
	var problems []error
	for _, r := range c.file.Receivers {
		c.receiverLabels[r.Name] = labelSet(labels.FromMap(r.Labels))
		built, err := receiver.BuildReceiverIntegrations(r, c.templates, opts.Logger.With("receiver", r.Name), client...)
		if add(r.Name, built, maxSends); err != nil {
			problems = append(problems, fmt.Errorf("receiver %q: %w", r.Name, err))
		}
	}
	for _, list := range robots {
		built, err := c.buildRobots(list, dir, limiter, client)
		add(c.file.Receivers[list.receiver].Name, built, 1) // One at a time, so that the oldest goes first at the rate limit.
		problems = append(problems, err)
	}
	return errors.Join(problems...)
}

// message is the content of a notification.
type message struct {
	groupKey    string
	groupLabels model.LabelSet
	// routeLabels are templates.
	routeLabels model.LabelSet
	reason      notify.NotifyReason
	alerts      []*state.Alert
	added       state.Set // see plan
	// data is state.Entry.Data.
	data    []byte
	timeout time.Duration
}

// newMessage returns the message of a group, without alerts.
func (c *Config) newMessage(r *dispatch.Route, group model.LabelSet) *message {
	return &message{
		groupKey: fmt.Sprintf("%s:%s", c.routeKeys[r], group), groupLabels: group, routeLabels: r.RouteOpts.Labels,
		timeout: max(r.RouteOpts.GroupInterval, notify.MinTimeout),
	}
}

// outcome is the result of an attempt to send a message.
type outcome struct {
	err error
	// text describes err without secrets, for the history and the log.
	text string
	// retry is set if the error may be temporary. The next attempt must wait for at least delay.
	retry bool
	delay time.Duration
	data  []byte
}

// threadKeys are what integrations keep between the notifications of a group. The library's store can't list its keys.
var threadKeys = []string{"threadTs", "channelId"}

// send makes one attempt.
func (c *Config) send(ctx context.Context, to *integration, m *message) outcome {
	waiting, stop := context.WithTimeout(ctx, m.timeout+abandonTimeout)
	defer stop()
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, addedKey{}, m.added), m.timeout)
	defer cancel()
	store, kept := nflog.NewStore(nil), map[string]string{}
	_ = json.Unmarshal(m.data, &kept) // Without valid data, a new thread begins.
	for key, value := range kept {
		store.SetStr(key, value)
	}
	alerts := libraryAlerts(m.alerts)
	ctx = notify.WithGroupLabels(notify.WithGroupKey(notify.WithReceiverName(ctx, to.receiver), m.groupKey), m.groupLabels)
	ctx = notify.WithRouteLabels(ctx, c.expandRouteLabels(to.receiver, m, alerts))
	ctx = notify.WithNflogStore(notify.WithNotificationReason(notify.WithNow(ctx, time.Now()), m.reason), store)

	done := make(chan notify.NotifyVerdict, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil {
				done <- notify.Unrecoverable(fmt.Errorf("the integration has failed: %v", p), notify.DefaultReason)
			}
		}()
		done <- to.Notify(ctx, alerts...)
	}()
	select {
	case <-waiting.Done():
		return outcome{err: waiting.Err(), text: "the receiver has not responded", retry: true}
	case v := <-done:
		if v.Err() != nil {
			return outcome{err: v.Err(), text: fmt.Sprintf("%.500s", c.secrets.inFailure(v.Err().Error())), retry: v.ShouldRetry(), delay: v.Delay()}
		}
	}
	for _, key := range threadKeys {
		if value, ok := store.GetStr(key); ok {
			kept[key] = value
		}
	}
	if len(kept) == 0 {
		return outcome{}
	}
	data, _ := json.Marshal(kept) // Strings can always be encoded.
	return outcome{data: data}
}

// libraryAlerts converts and sorts alerts. The library takes an alert for resolved if its end is in the past.
func libraryAlerts(all []*state.Alert) []*alert.Alert {
	now, alerts := time.Now(), make(alert.AlertSlice, len(all))
	for i, a := range all {
		one := model.Alert{Labels: a.Labels, Annotations: a.Annotations, GeneratorURL: a.GeneratorURL, StartsAt: time.UnixMilli(a.StartsAt).UTC()}
		if a.Resolved {
			one.EndsAt = time.UnixMilli(min(a.EndsAt, now.UnixMilli())).UTC()
		}
		alerts[i] = alert.New(one, now, false)
	}
	sort.Stable(alerts)
	return slices.Clip(alerts)
}

// expandRouteLabels leaves out the labels whose templates fail, as Alertmanager does.
func (c *Config) expandRouteLabels(receiver string, m *message, alerts []*alert.Alert) model.LabelSet {
	expanded := model.LabelSet{}
	if len(m.routeLabels) == 0 {
		return expanded
	}
	expand := c.templates.RouteLabelRenderer(c.templates.Data(receiver, m.groupLabels, m.routeLabels, notify.ReasonUnknown.String(), alerts...))
	for name := range m.routeLabels {
		if value, err := expand(string(name)); err == nil {
			expanded[name] = model.LabelValue(value)
		}
	}
	return expanded
}

// groupLabels returns the labels by which a route groups an alert.
func groupLabels(r *dispatch.Route, ls model.LabelSet) model.LabelSet {
	if r.RouteOpts.GroupByAll {
		return ls
	}
	group := make(model.LabelSet, len(r.RouteOpts.GroupBy))
	for name := range r.RouteOpts.GroupBy {
		if value, ok := ls[name]; ok {
			group[name] = value
		}
	}
	return group
}

// mutedBy returns the time intervals that keep a route from notifying.
func (c *Config) mutedBy(r *dispatch.Route, now time.Time) []string {
	// The names were validated with the file.
	if active, _ := c.intervals.ContainsTime(r.RouteOpts.ActiveTimeIntervals, now); !active && len(r.RouteOpts.ActiveTimeIntervals) > 0 {
		return r.RouteOpts.ActiveTimeIntervals
	}
	_, names, _ := c.intervals.Mutes(r.RouteOpts.MuteTimeIntervals, now)
	return slices.Compact(names)
}
