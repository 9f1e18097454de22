package ruler

import (
	"slices"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// Alerting is an alerting rule as the built-in Alertmanager needs it.
type Alerting struct {
	Name, Expr string
	// Undecided is set if an alert that the rule lacks may still fire: the rule has not been evaluated successfully, or has yet
	// to continue the alerts of a backup or of another cluster.
	Undecided bool
	Alerts    []*alert.Alert
	// Seen has the firing ones, except for those of which the last evaluations could not tell whether they have ended. It is only
	// set at an active site.
	Seen []*alert.Alert
	// EvaluatedAt is the time that the last evaluation has queried, in Unix milliseconds.
	EvaluatedAt int64
	// AllRegions is the argument for Link.
	AllRegions bool
}

// Alerting returns the alerting rules of a group of the ledger.
func (r *Ruler) Alerting(g *ledger.Group) (all []Alerting) {
	p := r.parse(g)
	group := p.group
	if p.err != nil {
		group = rules.Outline(g.Key.Namespace, rules.Text{Name: g.Key.Name, YAML: g.YAML}, p.settings.Rules)
	}
	// A cluster that was a standby in between still has the alerts of its earlier time as the primary.
	outdated := g.At < r.opts.Takeover.At
	// It may not have inherited every alert, and finds the others only when their senders have arrived.
	justPromoted := g.At < r.opts.Takeover.At+r.opts.Grace.Milliseconds()
	for i := range group.Rules {
		rule := &group.Rules[i]
		if rule.Kind != rules.Alerting {
			continue
		}
		decided := func(report ledger.Report) bool {
			return report.ID == rule.ID && report.Err == "" && report.Continues == 0
		}
		one := Alerting{
			Name: rule.Name, Expr: rule.Query(), Undecided: justPromoted || g.At == 0 || g.Restored != 0 || !slices.ContainsFunc(g.Rules, decided),
			EvaluatedAt: g.At - group.QueryOffset.Milliseconds(),
		}
		if !outdated {
			one.Alerts = g.Alerts[rule.ID]
		}
		if len(one.Alerts) > 0 {
			one.AllRegions, one.Seen = r.readsAllRegions(group, rule), r.seen(g, group.Interval, &one)
		}
		all = append(all, one)
	}
	return all
}
