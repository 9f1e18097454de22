package alertmanager

import (
	"cmp"
	"log/slog"
	"maps"
	"net/http"
	"slices"

	"github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/dispatch"
	"github.com/prometheus/common/model"
	"github.com/prometheus/common/version"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

// libraryVersion is the version that clients see, and choose their features by.
const libraryVersion = "0.35.1"

var errNoConfig = failf(http.StatusServiceUnavailable, "this node has no valid configuration for Alertmanager")

func (a *Alertmanager) getStatus(r *request) (any, error) {
	s := a.setup.Load()
	status := map[string]any{
		"cluster": map[string]any{"status": "disabled", "peers": []named{}}, // Nodes share a state, but not by Alertmanager's gossip.
		"config":  map[string]string{"original": s.config.textFor(r)},
		"uptime":  timestamp(a.started.UnixMilli()),
		"versionInfo": map[string]string{
			"version": libraryVersion, "revision": version.GetRevision(), "branch": "barograph-" + version.Version,
			"buildUser": version.BuildUser, "buildDate": version.BuildDate, "goVersion": version.GoVersion,
		},
		"sending": !s.Off,
	}
	if p := a.cluster.Peers.Placement(); p != nil && !r.scoped() {
		for _, n := range p.Nodes {
			if n.ID.String() == a.client.Dispatcher().Node {
				status["dispatcher"] = peers.Name(a.cluster.Peers, n.ID)
			}
		}
	}
	return status, nil
}

// textFor returns a valid file with as much as a user may see, since Grafana parses it. c may be nil.
func (c *Config) textFor(r *request) string {
	switch {
	case c == nil || r.scoped(): // Routes and receivers may name other teams.
		return "route:\n  receiver: default\nreceivers:\n- name: default\n"
	case r.user == nil || r.user.Admin:
		return redactURLs(c.file.String())
	}
	shown := config.Config{Route: c.file.Route, MuteTimeIntervals: c.file.MuteTimeIntervals, TimeIntervals: c.file.TimeIntervals}
	for _, receiver := range c.file.Receivers {
		shown.Receivers = append(shown.Receivers, config.Receiver{Name: receiver.Name})
	}
	return shown.String()
}

type shownReceiver struct {
	Name         string         `json:"name"`
	Labels       model.LabelSet `json:"labels"`
	Integrations []string       `json:"integrationNames"`
}

func (c *Config) showReceiver(name string) shownReceiver {
	shown := shownReceiver{Name: name, Labels: c.receiverLabels[name], Integrations: []string{}}
	for _, to := range c.receivers[name] {
		shown.Integrations = append(shown.Integrations, to.position)
	}
	return shown
}

// getReceivers lists the receivers. A user with a scope gets those of the alerts that it may see.
func (a *Alertmanager) getReceivers(r *request) (any, error) {
	matchers := r.matchers("receiver_matchers")
	var all list[shownReceiver]
	err := a.look(func(b *board, _ *state.View) error {
		if b.config == nil {
			return r.err
		}
		used := map[string]bool{}
		for _, it := range b.visible(r) {
			for _, route := range it.routes {
				used[route.RouteOpts.Receiver] = true
			}
		}
		for _, one := range b.config.file.Receivers {
			if (used[one.Name] || !r.scoped()) && matches(matchers, b.config.receiverLabels[one.Name]) {
				all = append(all, b.config.showReceiver(one.Name))
			}
		}
		return r.err
	})
	return all, err
}

type shownRoute struct {
	// Path has the matchers of each route on the way, below the root.
	Path           []string       `json:"path"`
	Receiver       shownReceiver  `json:"receiver"`
	GroupLabels    model.LabelSet `json:"groupLabels"`
	GroupWait      model.Duration `json:"groupWait"`
	GroupInterval  model.Duration `json:"groupInterval"`
	RepeatInterval model.Duration `json:"repeatInterval"`
	MutedBy        []string       `json:"mutedBy"`
}

// labelParams returns the labels in the parameters filter, one in each, and matchersText. All matchers must be equalities.
func (r *request) labelParams() (model.LabelSet, error) {
	all := r.matchers("filter")
	typed, err := parseMatchers(r.query.Get("matchersText"))
	for _, m := range typed {
		all = append(all, &labels.Matcher{Type: m.matchType(), Name: m.Name, Value: m.Value})
	}
	ls := model.LabelSet{}
	for _, m := range all {
		if m.Type != labels.MatchEqual {
			return nil, invalidf(`%.100s is not a label such as job="api"`, m)
		}
		ls[model.LabelName(m.Name)] = model.LabelValue(m.Value)
	}
	return ls, cmp.Or(r.err, err)
}

// getRoutes returns the routes that an alert with some labels would take.
func (a *Alertmanager) getRoutes(r *request) (any, error) {
	ls, err := r.labelParams()
	if err != nil {
		return nil, err
	}
	alert, c := &state.Alert{Owner: r.user.Owner(), Labels: ls}, a.setup.Load().config
	switch err := r.confine(alert); {
	case err != nil:
		return nil, invalidf("%w", err)
	case c == nil:
		return nil, errNoConfig
	}
	var all list[shownRoute]
	for _, route := range c.root.Match(alert.Labels) {
		o := &route.RouteOpts
		shown := shownRoute{
			Path: []string{}, Receiver: c.showReceiver(o.Receiver), GroupLabels: groupLabels(route, alert.Labels),
			GroupWait: model.Duration(o.GroupWait), GroupInterval: model.Duration(o.GroupInterval), RepeatInterval: model.Duration(o.RepeatInterval),
			MutedBy: append([]string{}, c.mutedBy(route, a.opts.Clock.Now())...),
		}
		if !r.scoped() { // The matchers may name other teams.
			shown.Path = append(shown.Path, pathTo(c.root, route)...)
		}
		all = append(all, shown)
	}
	return all, nil
}

// pathTo returns the matchers from below one route down to another, or nil if it is not below.
func pathTo(from, to *dispatch.Route) []string {
	for _, child := range from.Routes {
		if rest := pathTo(child, to); child == to || rest != nil {
			return slices.Insert(rest, 0, child.Matchers.String())
		}
	}
	return nil
}

// testReceiver sends a test alert to each integration of a receiver, and then its end, which closes any incident.
func (a *Alertmanager) testReceiver(r *request) (any, error) {
	var in struct{ Receiver string }
	if err := r.decode(&in); err != nil {
		return nil, err
	}
	a.cluster.Audit(r.Context(), slog.String("receiver", in.Receiver))
	s := a.setup.Load()
	switch {
	case s.config == nil:
		return nil, errNoConfig
	case s.Off:
		return nil, failf(http.StatusConflict, "nothing is sent while barograph.notifications.enabled is false")
	case s.config.receiverLabels[in.Receiver] == nil:
		return nil, failf(http.StatusNotFound, "there is no receiver %.100q", in.Receiver)
	}
	alert := &state.Alert{
		Labels: model.LabelSet{model.AlertNameLabel: testAlert}, StartsAt: a.opts.Clock.Now().UnixMilli(), GeneratorURL: s.config.templates.ExternalURL.String(),
		Annotations: model.LabelSet{"summary": "This is a test notification from Barograph. No action is needed."},
	}
	type result struct {
		Integration string `json:"integration"`
		Err         string `json:"error,omitempty"`
	}
	var results list[result]
	var delivered []direct
	all := s.config.directs(in.Receiver, maps.Clone(alert.Labels), alert)
	for i, o := range a.sendAll(r.Context(), all) {
		if results = append(results, result{all[i].to.position, o.text}); o.err == nil {
			delivered = append(delivered, all[i])
		}
	}
	a.sendAll(r.Context(), a.ends(delivered))
	return results, nil
}
