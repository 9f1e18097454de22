package alertmanager

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/alertmanager/config/receiver"
	"github.com/prometheus/alertmanager/dispatch"
	"github.com/prometheus/alertmanager/nflog"
	"github.com/prometheus/alertmanager/notify"
	commonconfig "github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"go.yaml.in/yaml/v3"
	"golang.org/x/sync/semaphore"

	"github.com/barograph-db/barograph/ruler/alertmanager/robot"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

const (
	// maxSends is the number of concurrent notifications for each integration.
	maxSends = 128
	// abandonTimeout is how long a patient attempt may overrun its timeout. The integration for mail ignores that once it has a
	// connection, and can't be interrupted: a retry beside it may deliver the message twice.
	abandonTimeout = 10 * time.Minute
)

// messageKey is the key of the *message in a context.
type messageKey struct{}

// integration is one entry of a receiver, such as its second webhook.
type integration struct {
	notify.Integration
	address
	maxSends int
	// robot is nil for the integrations of the library.
	robot *robot.Robot
	// settings is the digest of its entry in the file, by which a reload or another node recognizes it.
	settings  string
	templates []templateText
	// memory is its share of the messageBudget.
	memory *semaphore.Weighted
}

// address identifies an integration across reloads and nodes.
type address struct {
	receiver string
	position string // such as webhook[1]
}

func (a address) compare(b address) int {
	return cmp.Or(cmp.Compare(a.receiver, b.receiver), cmp.Compare(a.position, b.position))
}

// integration returns the one at an address, or nil.
func (c *Config) integration(at address) *integration {
	for _, to := range c.receivers[at.receiver] {
		if to.address == at {
			return to
		}
	}
	return nil
}

func (c *Config) addIntegration(receiver string, in notify.Integration) *integration {
	to := &integration{Integration: in, address: address{receiver, in.String()}, maxSends: maxSends, memory: semaphore.NewWeighted(c.shared.memory.share)}
	c.receivers[receiver] = append(c.receivers[receiver], to)
	return to
}

func (c *Config) buildReceivers(opts *Options, lists []integrationList) error {
	// The library can't close idle connections, which every reload would leave behind.
	client := []commonconfig.HTTPClientOption{commonconfig.WithDialContextFunc(dialUnlessOutdated(opts.Dial)), commonconfig.WithKeepAlivesDisabled()}
	c.receivers, c.receiverLabels = map[string][]*integration{}, map[string]model.LabelSet{}
	used := map[string]bool{}
	c.root.Walk(func(r *dispatch.Route) { used[r.RouteOpts.Receiver] = true })

	var problems []error
	for _, r := range c.file.Receivers {
		c.receivers[r.Name], c.receiverLabels[r.Name] = nil, labelSet(labels.FromMap(r.Labels))
		built, err := receiver.BuildReceiverIntegrations(r, c.templates, opts.Logger.With("receiver", r.Name), client...)
		for _, in := range built {
			c.addIntegration(r.Name, in)
		}
		switch {
		case err != nil && used[r.Name]:
			problems = append(problems, fmt.Errorf("receiver %q: %w", r.Name, err))
		case err != nil: // Alertmanager does not build it at all.
			c.warn("receiver %q, which no route uses: %v", r.Name, err)
		}
	}

	for _, list := range lists {
		if list.hasRobots() {
			problems = append(problems, c.buildRobots(list, opts.Logger, client))
		}
		for i, entry := range list.value.Content {
			if to := c.integration(address{c.file.Receivers[list.receiver].Name, fmt.Sprintf("%s[%d]", list.kind, i)}); to != nil {
				to.settings, to.templates = settingsOf(entry), append(findTemplates(entry), c.redefinedDefaults(list, i)...)
			}
		}
	}
	return errors.Join(problems...)
}

// settingsOf returns a digest that is equal for entries with the same keys and values, however they are formatted.
func settingsOf(entry *yaml.Node) string {
	var pairs []string
	eachText(entry, "", func(key string, value *yaml.Node) { pairs = append(pairs, key+"="+value.Value) })
	slices.Sort(pairs)
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(pairs, "\x00"))))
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
	// merged is set if the alerts are those of several groups, in this order.
	merged []mergedGroup
	// data is state.Entry.Data.
	data    []byte
	timeout time.Duration
	// impatient is set if the attempt is abandoned after firstTimeout, even if it can't be interrupted.
	impatient bool
	// perishable is set if it is abandoned when it gets a new connection.
	perishable bool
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
	release, err := c.shared.memory.reserve(ctx, to, m)
	if err != nil {
		return outcome{err: err, text: "other large messages have not been sent yet", retry: true}
	}
	defer release()

	limit := m.timeout + abandonTimeout
	if m.impatient {
		limit = firstTimeout + time.Second // An integration that notices its timeout has a better error.
	}
	waiting, stop := context.WithTimeout(ctx, limit)
	defer stop()
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, messageKey{}, m), m.timeout)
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
		if err := c.tryTemplates(ctx, to, alerts); err != nil {
			done <- notify.Unrecoverable(err, notify.DefaultReason)
			return
		}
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

// ignoreTemplateErrors are the integrations of the library that would send an empty or cut-off text, and report success.
var ignoreTemplateErrors = []string{"slack", "webex", "sns", "opsgenie", "mattermost"}

// tryTemplates returns the error that such an integration would ignore.
func (c *Config) tryTemplates(ctx context.Context, to *integration, alerts []*alert.Alert) error {
	if !slices.Contains(ignoreTemplateErrors, to.Name()) {
		return nil
	}
	data := notify.GetTemplateData(ctx, c.templates, alerts, slog.New(slog.DiscardHandler))
	for _, t := range to.templates {
		if err := c.try(t, data); err != nil {
			return fmt.Errorf("expand %s: %w", t.key, err)
		}
	}
	return nil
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
