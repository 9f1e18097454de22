package ruler

import (
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/scope"
)

// GroupStatus has a group and the outcome of its last evaluation. It is the same on all nodes that are up to date.
type GroupStatus struct {
	rules.Key
	Mode rules.Mode
	// Central is set if a user with a scope sees only some alerts of the group, without their values; see StatusFor.
	Central bool
	// Node is the ID of the node that evaluates the group, "" if there is none.
	Node string
	// Paused is set if the owner may not run rules, according to this node or to the one that evaluates the group.
	Paused   bool
	Interval time.Duration
	Limit    int
	Rules    []RuleStatus
	// Began is the start of the last evaluation, zero if there was none, and Seconds its duration.
	Began   time.Time
	Seconds float64
}

// RuleStatus is a rule of a group.
type RuleStatus struct {
	Kind                rules.Kind
	Name, Query         string
	Labels, Annotations labels.Labels
	For, KeepFiringFor  time.Duration
	// Evaluated is set if the current version of the rule was evaluated; Seconds is the duration.
	Evaluated bool
	Seconds   float64
	Err       string // of the last evaluation, or of parsing the group on this node
	// MissingRegion is set if a missing region is the cause of Err.
	MissingRegion bool
	// Coverage is that of the last evaluation, if it had no error.
	Coverage coverage.Coverage
	// Warning describes missing samples, or a probable mistake in a rule that works.
	Warning string
	Alerts  []*alert.Alert // pending and firing ones
}

// Status returns all groups, sorted by key.
func (r *Ruler) Status() []GroupStatus {
	view, _ := r.opts.Ledger.View()
	return r.status(view.Groups)
}

// The memory for a rule and for an alert in a status, and in the response that is made of it. Their texts are shared.
const ruleStatusBytes, alertStatusBytes = 600, 400

// StatusFor returns the groups that a user may see, after it has taken their memory. Without a scope, these are the groups of
// an owner, or all for "". With a scope, they are its own, followed by the central alerts that it may see.
func (r *Ruler) StatusFor(user *scope.User, owner string, take func(bytes int64) error) ([]GroupStatus, error) {
	view, _ := r.opts.Ledger.View()
	groups := view.Groups
	if user.Owner() != "" {
		groups = ownedBy(view, user.Owners())
	} else if owner != "" {
		groups = view.Owned(owner)
	}
	bytes := 0
	for _, g := range groups {
		bytes += ruleStatusBytes * (1 + len(g.Rules))
		for _, alerts := range g.Alerts {
			bytes += alertStatusBytes * len(alerts)
		}
	}
	if err := take(int64(bytes)); err != nil {
		return nil, err
	}
	if user.Owner() == "" {
		return r.status(groups), nil
	}
	central, err := r.centralAlerts(view, user.Scope, take)
	return append(r.status(groups), central...), err
}

func ownedBy(view *ledger.View, owners []string) (groups []*ledger.Group) {
	for _, owner := range owners {
		groups = append(groups, view.Owned(owner)...)
	}
	return groups
}

// centralAlerts returns the alerts of rules without an owner whose series ALERTS is in a scope. Such rules read all series, so
// their expressions, templates, annotations, values and errors are left out. So are the paths of their files: groups with the
// same name appear as one.
func (r *Ruler) centralAlerts(view *ledger.View, s *scope.Scope, take func(int64) error) ([]GroupStatus, error) {
	var groups []GroupStatus
	places := map[string]int{}
	for _, g := range view.Owned("") {
		if len(g.Alerts) == 0 {
			continue
		}
		p := r.parse(g)
		if p.err != nil {
			continue
		}
		for i := range p.group.Rules {
			rule := &p.group.Rules[i]
			var visible []*alert.Alert
			for _, a := range g.Alerts[rule.ID] {
				if a.State == alert.Inactive || !s.Contains(func(name string) string { return a.SeriesLabel(rule.Labels, name) }) {
					continue
				}
				if err := take(2 * alertStatusBytes); err != nil {
					return nil, err
				}
				visible = append(visible, &alert.Alert{Labels: a.Labels, State: a.State, ActiveAt: a.ActiveAt})
			}
			if visible == nil {
				continue
			}
			place, ok := places[g.Key.Name]
			if !ok {
				place, places[g.Key.Name] = len(groups), len(groups)
				groups = append(groups, GroupStatus{Name: g.Key.Name, Central: true, Interval: p.group.Interval, Began: time.UnixMilli(g.Began)})
			}
			groups[place].Rules = append(groups[place].Rules, RuleStatus{Kind: rules.Alerting, Name: rule.Name, For: rule.For, Evaluated: true, Alerts: visible})
		}
	}
	return groups, nil
}

// Paused returns the keys of the groups that are paused, in order.
func (r *Ruler) Paused() (keys []rules.Key) {
	view, _ := r.opts.Ledger.View()
	for _, g := range view.Groups {
		if _, ok := r.user(g.Key.Owner); !ok || g.Paused {
			keys = append(keys, g.Key)
		}
	}
	return keys
}

func (r *Ruler) status(all []*ledger.Group) []GroupStatus {
	groups := make([]GroupStatus, len(all))
	for i, g := range all {
		p := r.parse(g)
		read, unread := p.group, ""
		if p.err != nil {
			unread = p.err.Error()
			read = rules.Outline(g.Key.Namespace, rules.Text{Name: g.Key.Name, YAML: g.YAML}, p.settings.Rules)
		}
		user, ok := r.user(g.Key.Owner)
		groups[i] = r.groupStatus(g, read, unread, scopeOf(user))
		groups[i].Paused = g.Paused || !ok
	}
	return groups
}

func (r *Ruler) groupStatus(g *ledger.Group, read *rules.Group, unread string, within *scope.Scope) GroupStatus {
	s := GroupStatus{Key: g.Key, Mode: g.Mode, Node: g.Node, Interval: read.Interval, Limit: read.Limit, Rules: make([]RuleStatus, len(read.Rules)), Seconds: g.Seconds}
	if g.At != 0 {
		s.Began = time.UnixMilli(g.Began)
	}
	reports := make(map[rules.ID]*ledger.Report, len(g.Rules))
	for i := range g.Rules {
		reports[g.Rules[i].ID] = &g.Rules[i]
	}
	for i := range read.Rules {
		rule, out := &read.Rules[i], &s.Rules[i]
		*out = RuleStatus{
			Kind: rule.Kind, Name: rule.Name, Query: rule.Query(), Labels: rule.Labels, Annotations: rule.Annotations,
			For: rule.For, KeepFiringFor: rule.KeepFiringFor, Err: unread,
		}
		if report := reports[rule.ID]; report != nil && g.At != 0 && unread == "" {
			out.Evaluated, out.Seconds, out.Err = true, report.Seconds, report.Err
			out.MissingRegion = report.Missing != ""
			out.Warning, out.Coverage = r.warningOf(report), report.Lacked.Coverage()
		}
		for _, a := range g.Alerts[rule.ID] {
			if a.State != alert.Inactive && containsAlert(within, a.Labels) { // The scope may have changed since the evaluation.
				out.Alerts = append(out.Alerts, a)
			}
		}
	}
	return s
}

// warningOf returns RuleStatus.Warning.
func (r *Ruler) warningOf(report *ledger.Report) string {
	var sentences []string
	switch {
	case report.Lacked.Left:
		sentences = append(sentences, "The last evaluation was left to the other site, because this site has yet to copy or record samples that the rule reads.")
	case report.Lacked.Causes != 0:
		sentences = append(sentences, "The last evaluation may lack samples ("+report.Lacked.Coverage().String()+").")
	}

	switch {
	case report.NoRegionLabel:
		sentences = append(sentences, regionLabelWarning(r.settings.Load().RegionLabel))
	case report.ReadsDeltas:
		sentences = append(sentences, deltasWarning)
	}
	return strings.Join(sentences, " ")
}
