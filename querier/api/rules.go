package api

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/scope"
)

// Rules returns the rule groups that the user in ctx may see, in the order of the response, and counts them in the account of
// ctx. For a user without a scope, owner selects the groups of one owner. It may be nil.
type Rules func(ctx context.Context, owner string) ([]RuleGroup, error)

// RuleGroup is a group of rules and how its last evaluation went.
type RuleGroup struct {
	Name  string `json:"name"`
	File  string `json:"file"`
	Rules []Rule `json:"rules"`
	// Interval and EvaluationTime in seconds.
	Interval       float64   `json:"interval"`
	Limit          int       `json:"limit"`
	EvaluationTime float64   `json:"evaluationTime"`
	LastEvaluation time.Time `json:"lastEvaluation"`
	// Node that evaluates the group, by its name; empty while none does.
	Node string `json:"node,omitempty"`
	// Owner is the scoped user that the group belongs to, if any.
	Owner string `json:"owner,omitempty"`
	// Global is set if the group is evaluated over all regions, and PartialResponse if it then accepts missing ones.
	Global          bool `json:"global,omitempty"`
	PartialResponse bool `json:"partialResponse,omitempty"`
	// Central is set for a group without an owner, of which a user with a scope sees only its own alerts.
	Central bool `json:"central,omitempty"`
}

// Rule is a recording rule, or an alerting rule if it has an Alerting part.
type Rule struct {
	*Alerting
	Name   string        `json:"name"`
	Query  string        `json:"query"`
	Labels labels.Labels `json:"labels"`
	// Health is "ok", "err" or "unknown".
	Health    string `json:"health"`
	LastError string `json:"lastError,omitempty"`
	// Coverage says what the last evaluation lacked.
	Coverage coverage.Coverage `json:"coverage,omitzero"`
	// Warning describes missing samples, or a probable mistake in a rule that has no error.
	Warning string `json:"warning,omitempty"`
	// EvaluationTime in seconds.
	EvaluationTime float64   `json:"evaluationTime"`
	LastEvaluation time.Time `json:"lastEvaluation"`
	// Type is set by the API: "alerting" or "recording".
	Type string `json:"type"`
}

// Alerting has the fields that only alerting rules have.
type Alerting struct {
	// State is "inactive", "pending" or "firing", or "unknown" before the first evaluation.
	State string `json:"state"`
	// Duration and KeepFiringFor in seconds.
	Duration      float64       `json:"duration"`
	KeepFiringFor float64       `json:"keepFiringFor"`
	Annotations   labels.Labels `json:"annotations"`
	Alerts        []Alert       `json:"alerts"`
	// TemplateError is set if a template has failed for one of the alerts. As in Prometheus, that does not affect Rule.Health.
	TemplateError string `json:"templateError,omitempty"`
}

// Alert is one series of an alerting rule that is pending or firing.
type Alert struct {
	Labels          labels.Labels `json:"labels"`
	Annotations     labels.Labels `json:"annotations"`
	State           string        `json:"state"`
	ActiveAt        *time.Time    `json:"activeAt,omitempty"`
	KeepFiringSince *time.Time    `json:"keepFiringSince,omitempty"`
	// Value in scientific notation, as strconv's 'e' format has it. It is empty in a central group.
	Value string `json:"value"`
	// Owner of the alert's group. The API sets it in the list of all alerts.
	Owner string `json:"owner,omitempty"`
	// LinkID identifies the alert in its link to the query page.
	LinkID string `json:"linkId,omitempty"`
	// SentLabels are the labels of a firing alert as Alertmanager gets them. The API sets them on request.
	SentLabels labels.Labels `json:"sentLabels,omitzero"`
}

// labelSent returns a function that gives a copy of some alerts with their SentLabels, if the request asks for these. Otherwise
// the function returns its argument.
func (a *API) labelSent(r request) (func([]Alert) []Alert, error) {
	wanted, err := r.boolean("sent_labels")
	if !wanted || a.opts.SentLabels == nil {
		return func(alerts []Alert) []Alert { return alerts }, err
	}
	sent := a.opts.SentLabels()
	return func(alerts []Alert) []Alert {
		alerts = slices.Clone(alerts)
		for i := range alerts {
			if alerts[i].State == "firing" {
				alerts[i].SentLabels = sent(alerts[i].Labels)
			}
		}
		return alerts
	}, nil
}

// ruleGroups returns the groups that a request may see. A user with a scope learns no nodes.
func (a *API) ruleGroups(r request) ([]RuleGroup, error) {
	if a.opts.Rules == nil {
		return nil, nil
	}
	groups, err := a.opts.Rules(r.Context(), r.value("owner"))
	if scope.UserOf(r.Context()).Owner() != "" {
		for i := range groups {
			groups[i].Node = ""
		}
	}
	return groups, err
}

func (a *API) alerts(r request) (response, error) {
	label, err := a.labelSent(r)
	if err != nil {
		return response{}, err
	}
	groups, err := a.ruleGroups(r)
	if err != nil {
		return response{}, err
	}
	active := []Alert{}
	for _, g := range groups {
		for _, rule := range g.Rules {
			if rule.Alerting == nil {
				continue
			}
			for _, one := range rule.Alerts {
				one.Owner = g.Owner
				active = append(active, one)
			}
		}
	}
	return a.rulesResponse(map[string][]Alert{"alerts": label(active)}), nil
}

// rulesResponse returns the states of rules or alerts, with a warning if they are outdated.
func (a *API) rulesResponse(data any) response {
	ans := response{data: data}
	if a.opts.RulesStopped == nil {
		return ans
	}
	if err := a.opts.RulesStopped(); err != nil {
		ans.warnings.Add(err)
	}
	return ans
}

// ruleFilter selects rules.
type ruleFilter struct {
	rules, groups, files []string
	sets                 [][]*labels.Matcher
	typ                  string // alert, record, or all if empty
	excludeAlerts        bool
	// maxGroups is the number of groups on a page, 0 for all groups. next is the token of the page's first group.
	maxGroups int
	next      string
}

func (a *API) ruleFilter(r request) (f ruleFilter, err error) {
	f.rules, f.groups, f.files = r.form["rule_name[]"], r.form["rule_group[]"], r.form["file[]"]
	if f.sets, err = a.matchers(r); err != nil {
		return f, err
	}
	f.typ = strings.ToLower(r.value("type"))
	if f.typ != "" && f.typ != "alert" && f.typ != "record" {
		return f, badParam("type", fmt.Errorf("not supported value %q", f.typ))
	}
	if s := strings.ToLower(r.value("exclude_alerts")); s != "" {
		if f.excludeAlerts, err = strconv.ParseBool(s); err != nil {
			return f, badParam("exclude_alerts", fmt.Errorf("error converting exclude_alerts: %w", err))
		}
	}
	f.next = r.value("group_next_token")
	limit := r.value("group_limit")
	switch {
	case limit == "" && f.next != "":
		return f, badParam("group_next_token", errors.New("group_limit needs to be present in order to paginate over the groups"))
	case limit == "":
		return f, nil
	}
	n, err := strconv.ParseInt(limit, 10, 32)
	if err != nil {
		return f, badParam("group_limit", fmt.Errorf("group_limit needs to be a valid number: %w", err))
	}
	if n <= 0 {
		return f, badParam("group_limit", errors.New("group_limit needs to be greater than 0"))
	}
	f.maxGroups = int(n)
	return f, nil
}

// page returns the selected rules of a page of groups, and the token of the next page.
func (f *ruleFilter) page(all []RuleGroup) (groups []RuleGroup, next string, err error) {
	if f.next != "" {
		i := slices.IndexFunc(all, func(g RuleGroup) bool { return g.token() == f.next })
		if i < 0 {
			return nil, "", badParam("group_next_token", fmt.Errorf("invalid group_next_token '%v'. were rule groups changed?", f.next))
		}
		all = all[i:]
	}
	groups = []RuleGroup{}
	for _, g := range all {
		if g.Rules = f.pick(g); len(g.Rules) == 0 {
			continue
		}
		if f.maxGroups > 0 && len(groups) == f.maxGroups {
			return groups, g.token(), nil
		}
		groups = append(groups, g)
	}
	return groups, "", nil
}

// pick returns the selected rules of a group.
func (f *ruleFilter) pick(g RuleGroup) []Rule {
	if !oneOf(f.groups, g.Name) || !oneOf(f.files, g.File) {
		return nil
	}
	var picked []Rule
	for _, rule := range g.Rules {
		alerting := rule.Alerting != nil
		switch {
		case !oneOf(f.rules, rule.Name), f.typ == "alert" && !alerting, f.typ == "record" && alerting,
			len(f.sets) > 0 && !slices.ContainsFunc(f.sets, func(ms []*labels.Matcher) bool { return matches(rule.Labels, ms) }):
			continue
		}
		rule.Type = "recording"
		if alerting {
			rule.Type = "alerting"
			part := *rule.Alerting
			switch {
			case f.excludeAlerts:
				part.Alerts = nil
			case part.Alerts == nil:
				part.Alerts = []Alert{}
			}
			rule.Alerting = &part
		}
		picked = append(picked, rule)
	}
	return picked
}

// oneOf reports whether a list has v. An empty list selects everything.
func oneOf(list []string, v string) bool { return len(list) == 0 || slices.Contains(list, v) }

// token identifies a group without exposing the server's paths.
func (g *RuleGroup) token() string {
	key := g.File + ";" + g.Name
	if g.Owner != "" {
		key = g.Owner + "\x00" + key
	}
	sum := sha256.Sum256([]byte(key))
	return hex.EncodeToString(sum[:])
}

func (a *API) rules(r request) (response, error) {
	f, err := a.ruleFilter(r)
	if err != nil {
		return response{}, err
	}
	label, err := a.labelSent(r)
	if err != nil {
		return response{}, err
	}
	check, err := r.boolean("check_selectors")
	if err != nil {
		return response{}, err
	}
	all, err := a.ruleGroups(r)
	if err != nil {
		return response{}, err
	}
	groups, next, err := f.page(all)
	if err != nil {
		return response{}, err
	}
	for _, g := range groups {
		for _, rule := range g.Rules {
			if rule.Alerting != nil { // page has copied it.
				rule.Alerts = label(rule.Alerts)
			}
		}
	}
	ans := a.rulesResponse(struct {
		Groups []RuleGroup `json:"groups"`
		Next   string      `json:"groupNextToken,omitempty"`
	}{groups, next})
	if check && len(groups) > 0 && (a.opts.Ready == nil || a.opts.Ready()) {
		if err := a.checkSelectors(r.Context(), groups, all); err != nil { // The rules matter most when queries fail.
			ans.warnings.Add(fmt.Errorf("could not check the selectors: %w", err))
		}
	}
	return ans, nil
}

// alertmanager is the URL that alerts are sent to.
type alertmanager struct {
	URL string `json:"url"`
}

func (a *API) alertmanagers(request) (response, error) {
	var active, dropped []string
	if a.opts.Alertmanagers != nil {
		active, dropped = a.opts.Alertmanagers()
	}
	return response{data: map[string][]alertmanager{
		"activeAlertmanagers":  receivers(active),
		"droppedAlertmanagers": receivers(dropped),
	}}, nil
}

func receivers(urls []string) []alertmanager {
	list := make([]alertmanager, len(urls))
	for i, u := range urls {
		list[i].URL = u
	}
	return list
}
