package node

import (
	"context"
	"strconv"
	"time"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/rules"
	userscope "github.com/barograph-db/barograph/storage/scope"
)

// pausedError is shown for each rule of a paused group.
const pausedError = "the group is paused, because its owner is not a user with the role rules"

// ruleGroups implements api.Rules.
func (n *Node) ruleGroups(ctx context.Context, owner string) ([]api.RuleGroup, error) {
	r := n.ruling.Load()
	if r == nil {
		return nil, nil
	}
	groups, err := r.StatusFor(userscope.UserOf(ctx), owner, func(n int64) error { return querier.AccountOf(ctx).Take(n, "the rules") })
	if err != nil {
		return nil, err
	}
	names := r.nodeNames()
	shown := make([]api.RuleGroup, len(groups))
	for i := range groups {
		g := &groups[i]
		shown[i] = api.RuleGroup{
			Owner: g.Owner, Name: g.Name, File: g.Namespace, Interval: g.Interval.Seconds(), Limit: g.Limit,
			EvaluationTime: g.Seconds, LastEvaluation: g.Began.UTC(), Node: names[g.Node], Rules: make([]api.Rule, len(g.Rules)),
			Global: g.Mode.IsGlobal(), PartialResponse: g.Mode == rules.Partial, Central: g.Central,
		}
		for k := range g.Rules {
			if g.Paused {
				g.Rules[k].Err = pausedError
			}
			shown[i].Rules[k] = shownRule(&g.Rules[k], g)
		}
	}
	return shown, nil
}

func shownRule(r *ruler.RuleStatus, g *ruler.GroupStatus) api.Rule {
	shown := api.Rule{Name: r.Name, Query: r.Query, Labels: r.Labels, Health: "unknown", LastError: r.Err, Warning: r.Warning, Coverage: r.Coverage}
	if r.Evaluated {
		shown.Health, shown.EvaluationTime, shown.LastEvaluation = "ok", r.Seconds, g.Began.UTC()
	}
	if r.Err != "" {
		shown.Health = "err"
	}
	if r.Kind != rules.Alerting {
		return shown
	}
	shown.Alerting = &api.Alerting{
		Duration: r.For.Seconds(), KeepFiringFor: r.KeepFiringFor.Seconds(), Annotations: r.Annotations,
	}
	if !g.Central {
		shown.TemplateError = alert.TemplateError(r.Alerts)
	}
	state := alert.Inactive
	for _, a := range r.Alerts {
		state = max(state, a.State)
		one := shownAlert(a)
		one.LinkID = ruler.LinkID(g.Owner, a.Labels)
		if g.Central {
			one.Value = ""
		}
		shown.Alerts = append(shown.Alerts, one)
	}
	if shown.State = state.String(); shown.LastEvaluation.IsZero() && len(r.Alerts) == 0 {
		shown.State = "unknown"
	}
	return shown
}

func shownAlert(a *alert.Alert) api.Alert {
	at := func(ms int64) *time.Time {
		if ms == 0 {
			return nil
		}
		t := time.UnixMilli(ms).UTC()
		return &t
	}
	return api.Alert{
		Labels: a.Labels, Annotations: a.Annotations, State: a.State.String(),
		ActiveAt: at(a.ActiveAt), KeepFiringSince: at(a.KeepFiringSince), Value: strconv.FormatFloat(a.Value, 'e', -1, 64),
	}
}
