package alertmanager

import (
	"bufio"
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/alertmanager/dispatch"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

// shownBytes is the memory for an element of a list in a response. Its texts are shared with the state.
const shownBytes = 800

type named struct {
	Name string `json:"name"`
}

type shownAlert struct {
	Labels       model.LabelSet `json:"labels"`
	Annotations  model.LabelSet `json:"annotations"`
	GeneratorURL string         `json:"generatorURL,omitempty"`
	Fingerprint  string         `json:"fingerprint"`
	StartsAt     timestamp      `json:"startsAt"`
	EndsAt       timestamp      `json:"endsAt"`
	UpdatedAt    timestamp      `json:"updatedAt"`
	Receivers    []named        `json:"receivers"`
	Status       alertStatus    `json:"status"`

	// The remaining fields are Barograph's own.
	ID     alertID        `json:"id"`
	Owner  string         `json:"owner,omitempty"`
	Rule   string         `json:"rule,omitempty"`
	Before model.LabelSet `json:"labelsBefore,omitempty"`
}

type alertStatus struct {
	State       string   `json:"state"`
	SilencedBy  []string `json:"silencedBy"`
	InhibitedBy []string `json:"inhibitedBy"`
	MutedBy     []string `json:"mutedBy"`
}

// alertFilter has the parameters of the lists of alerts.
type alertFilter struct {
	active, silenced, inhibited bool
	matchers                    []*labels.Matcher
	receiver                    *labels.Matcher // nil for all
	receiverLabels              []*labels.Matcher
}

func (r *request) alertFilter() alertFilter {
	f := alertFilter{
		active: r.flag("active"), silenced: r.flag("silenced"), inhibited: r.flag("inhibited"),
		matchers: r.matchers("filter"), receiverLabels: r.matchers("receiver_matchers"),
	}
	if pattern := r.query.Get("receiver"); pattern != "" {
		var err error
		if f.receiver, err = r.matcher(labels.MatchRegexp, "receiver", pattern); err != nil {
			r.fail("receiver", err)
		}
	}
	return f
}

// routes returns those routes of an alert that lead to a selected receiver.
func (f *alertFilter) routes(c *Config, it *item) []*dispatch.Route {
	if f.receiver == nil && len(f.receiverLabels) == 0 {
		return it.routes
	}
	return slices.DeleteFunc(slices.Clone(it.routes), func(r *dispatch.Route) bool {
		name := r.RouteOpts.Receiver
		return f.receiver != nil && !f.receiver.Matches(name) || !matches(f.receiverLabels, c.receiverLabels[name])
	})
}

// visible returns the firing alerts that the user may see, in the order of their IDs.
func (b *board) visible(r *request) (all []*item) {
	for _, it := range b.items {
		if !it.Resolved && sees(r.user, it.Alert) {
			all = append(all, it)
		}
	}
	slices.SortFunc(all, func(a, b *item) int { return cmp.Compare(a.id, b.id) })
	return all
}

// eachShown calls a function for each alert that a request selects, with its selected routes.
func (a *Alertmanager) eachShown(r *request, f alertFilter, each func(*Config, *shownAlert, []*dispatch.Route) error) error {
	if r.err != nil {
		return r.err
	}
	return a.look(func(b *board, _ *state.View) error {
		now := a.opts.Clock.Now()
		for _, it := range b.visible(r) {
			routes := f.routes(b.config, it)
			if len(routes) == 0 && (f.receiver != nil || len(f.receiverLabels) > 0) || !matches(f.matchers, it.Labels) {
				continue
			}
			shown := b.show(r, it, now)
			if s := &shown.Status; !f.active && s.State == "active" || !f.silenced && len(s.SilencedBy) > 0 || !f.inhibited && len(s.InhibitedBy) > 0 {
				continue
			}
			if err := cmp.Or(r.take(shownBytes+64*int64(len(it.routes))), each(b.config, shown, routes)); err != nil {
				return err
			}
		}
		return nil
	})
}

// describe returns what the user may see of an alert, without what mutes it.
func (r *request) describe(it *item) *shownAlert {
	shown := &shownAlert{
		Labels: it.Labels, Annotations: it.Annotations, GeneratorURL: it.GeneratorURL, Fingerprint: it.Labels.Fingerprint().String(),
		StartsAt: timestamp(it.StartsAt), EndsAt: timestamp(it.EndsAt), UpdatedAt: timestamp(cmp.Or(it.UpdatedAt, it.Since)), Receivers: []named{},
		Status: alertStatus{State: "active", SilencedBy: []string{}, InhibitedBy: []string{}, MutedBy: []string{}},
		ID:     alertID(it.id), Owner: it.Owner, Rule: it.Rule, Before: it.Before,
	}
	if r.scoped() && it.Owner == "" { // Its rule reads all series.
		shown.Annotations, shown.GeneratorURL = nil, ""
	}
	if shown.Annotations == nil {
		shown.Annotations = model.LabelSet{}
	}
	for _, route := range it.routes {
		if name := (named{route.RouteOpts.Receiver}); !slices.Contains(shown.Receivers, name) {
			shown.Receivers = append(shown.Receivers, name)
		}
	}
	return shown
}

// show describes a firing alert, and what mutes it.
func (b *board) show(r *request, it *item, now time.Time) *shownAlert {
	shown := r.describe(it)

	// Clients hide an alert whose end has passed, but it fires until the dispatcher says otherwise.
	if it.EndsAt <= now.UnixMilli() {
		shown.EndsAt = timestamp(now.Add(time.Minute).UnixMilli())
	}

	s := &shown.Status
	for _, silence := range b.silencedBy(it) {
		s.SilencedBy = append(s.SilencedBy, silence.ID)
	}
	slices.Sort(s.SilencedBy)
	if source := b.inhibitor(it); source != nil && sees(r.user, source.Alert) {
		s.InhibitedBy = append(s.InhibitedBy, source.Labels.Fingerprint().String())
	} else if source != nil {
		s.InhibitedBy = append(s.InhibitedBy, model.Fingerprint(0).String())
	}
	if len(s.SilencedBy)+len(s.InhibitedBy) > 0 {
		s.State = "suppressed"
	}
	for _, route := range it.routes {
		s.MutedBy = append(s.MutedBy, b.config.mutedBy(route, now)...)
	}
	slices.Sort(s.MutedBy)
	s.MutedBy = slices.Compact(s.MutedBy)
	return shown
}

func (a *Alertmanager) getAlerts(r *request) (any, error) {
	var all list[*shownAlert]
	err := a.eachShown(r, r.alertFilter(), func(_ *Config, shown *shownAlert, _ []*dispatch.Route) error {
		all = append(all, shown)
		return nil
	})
	slices.SortStableFunc(all, func(a, b *shownAlert) int { return cmp.Compare(a.Fingerprint, b.Fingerprint) })
	return all, err
}

type shownGroup struct {
	config *Config
	route  *dispatch.Route
	labels model.LabelSet
	alerts list[*shownAlert]
}

func (g *shownGroup) stream(w *bufio.Writer) {
	m, receiver := g.config.newMessage(g.route, g.labels), g.route.RouteOpts.Receiver
	for i := 0; len(m.routeLabels) > 0 && i < len(g.alerts); i++ {
		a := g.alerts[i]
		m.alerts = append(m.alerts, &state.Alert{Labels: a.Labels, Annotations: a.Annotations, GeneratorURL: a.GeneratorURL, StartsAt: int64(a.StartsAt)})
	}
	for _, field := range []struct {
		prefix string
		value  any
	}{
		{`{"labels":`, g.labels},
		{`,"routeLabels":`, g.config.expandRouteLabels(receiver, m, libraryAlerts(m.alerts))},
		{`,"receiver":`, named{receiver}},
		{`,"alerts":`, g.alerts},
	} {
		_, _ = w.WriteString(field.prefix)
		encode(w, field.value)
	}
	_ = w.WriteByte('}')
}

func (a *Alertmanager) getGroups(r *request) (any, error) {
	type groupKey struct {
		route  *dispatch.Route
		labels state.Hash
	}
	groups, withMuted, now := map[groupKey]*shownGroup{}, r.flag("muted"), a.opts.Clock.Now()
	err := a.eachShown(r, r.alertFilter(), func(c *Config, shown *shownAlert, routes []*dispatch.Route) error {
		for _, route := range routes {
			ls, inGroup := groupLabels(route, shown.Labels), *shown
			if inGroup.Status.MutedBy = append([]string{}, c.mutedBy(route, now)...); len(inGroup.Status.MutedBy) > 0 {
				if inGroup.Status.State = "suppressed"; !withMuted {
					continue
				}
			}
			key := groupKey{route, state.HashOf(ls)}
			if groups[key] == nil {
				groups[key] = &shownGroup{config: c, route: route, labels: ls}
			}
			groups[key].alerts = append(groups[key].alerts, &inGroup)
		}
		return r.take(shownBytes * int64(len(routes)))
	})
	keys := map[*shownGroup]string{}
	for _, g := range groups {
		keys[g] = g.labels.String()
	}
	return list[*shownGroup](slices.SortedFunc(maps.Values(groups), func(a, b *shownGroup) int {
		return cmp.Or(cmp.Compare(keys[a], keys[b]), cmp.Compare(a.route.RouteOpts.Receiver, b.route.RouteOpts.Receiver), cmp.Compare(a.route.Idx, b.route.Idx))
	})), err
}
