package alertmanager

import (
	"maps"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler"
	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/ruler/ledger"
)

// vanishTimeout is how long an alert may be missing from the ledger before it counts as resolved. A rule that moves to another
// group is in neither for a moment.
const vanishTimeout = time.Minute

// ownAlerts derives the copies of this cluster's alerts from the ledger, under one setup.
type ownAlerts struct {
	*setup
	alerting func(*ledger.Group) []ruler.Alerting
	groups   map[*ledger.Group]*ownGroup
	// missing has the time since when a firing copy has not been in the ledger.
	missing map[state.Hash]time.Time
	// The union of all groups.
	alerts    map[state.Hash]ownAlert
	undecided map[ruleName]bool
}

type ownGroup struct {
	alerts    []ownAlert
	undecided []ruleName
}

type ownAlert struct {
	*state.Alert
	id    state.Hash
	phase alert.State
	// sentAt is the timestamp of an evaluation that has found it, at most a resend delay before the last one.
	sentAt int64
	// evaluatedAt is the time that the last evaluation of its group has queried.
	evaluatedAt int64
}

type ruleName struct{ owner, name string }

// read takes the alerts of the ledger. It converts only the groups that have changed, and reports whether any alerts may have.
func (o *ownAlerts) read(v *ledger.View) (changed bool) {
	groups := make(map[*ledger.Group]*ownGroup, len(v.Groups))
	for _, g := range v.Groups {
		if groups[g] = o.groups[g]; groups[g] == nil {
			groups[g] = o.convert(g)
			changed = changed || !groups[g].empty()
		}
	}
	for g, converted := range o.groups {
		changed = changed || groups[g] == nil && !converted.empty()
	}
	if o.groups = groups; !changed {
		return false
	}
	o.alerts, o.undecided = make(map[state.Hash]ownAlert, len(o.alerts)), map[ruleName]bool{}
	for _, g := range v.Groups {
		for _, name := range groups[g].undecided {
			o.undecided[name] = true
		}
		for _, a := range groups[g].alerts {
			if a.phase > o.alerts[a.id].phase { // Several rules may have the same alert.
				o.alerts[a.id] = a
			}
		}
	}
	return true
}

func (g *ownGroup) empty() bool { return len(g.alerts)+len(g.undecided) == 0 }

func (o *ownAlerts) convert(g *ledger.Group) *ownGroup {
	out, base := &ownGroup{}, o.config.templates.ExternalURL.String()
	for _, rule := range o.alerting(g) {
		if rule.Undecided {
			out.undecided = append(out.undecided, ruleName{g.Key.Owner, rule.Name})
		}
		for _, a := range rule.Alerts {
			if one := o.copyOf(g, &rule, a); one != nil {
				one.GeneratorURL = base + ruler.Link(rule.Expr, ruler.LinkID(g.Key.Owner, a.Labels), rule.AllRegions)
				out.alerts = append(out.alerts, ownAlert{Alert: one, id: one.ID(), phase: a.State, sentAt: a.LastSentAt, evaluatedAt: rule.EvaluatedAt})
			}
		}
	}
	return out
}

// copyOf returns the copy of an alert without its link, or nil if relabelling drops it.
func (o *ownAlerts) copyOf(g *ledger.Group, rule *ruler.Alerting, a *alert.Alert) *state.Alert {
	sent := o.Relabel(a.Labels)
	if sent.IsEmpty() {
		return nil
	}
	return &state.Alert{
		Owner: g.Key.Owner, Rule: rule.Name, Labels: labelSet(sent), Annotations: labelSet(a.Annotations),
		Before: changedLabels(a.Labels, sent), StartsAt: a.FiredAt, EndsAt: a.ResolvedAt,
	}
}

// labelSet converts labels. It replaces invalid UTF-8 and drops an empty name, which the state could not store.
func labelSet(ls labels.Labels) model.LabelSet {
	set := make(model.LabelSet, ls.Len())
	ls.Range(func(l labels.Label) {
		set[model.LabelName(strings.ToValidUTF8(l.Name, "\uFFFD"))] = model.LabelValue(strings.ToValidUTF8(l.Value, "\uFFFD"))
	})
	delete(set, "")
	return set
}

// changedLabels returns state.Alert.Before.
func changedLabels(before, after labels.Labels) model.LabelSet {
	if labels.Equal(before, after) {
		return nil
	}
	changed := model.LabelSet{}
	compare := func(l labels.Label) {
		if was := before.Get(l.Name); was != after.Get(l.Name) && l.Name != "" {
			changed[model.LabelName(l.Name)] = model.LabelValue(was)
		}
	}
	before.Range(compare)
	after.Range(compare)
	return changed
}

// changes returns the copies that must be added or replaced. items has the current ones.
func (o *ownAlerts) changes(items map[state.Hash]*item, now time.Time) map[state.Hash]*state.Alert {
	changed := map[state.Hash]*state.Alert{}
	for id, a := range o.alerts {
		if a.phase != alert.Firing {
			continue
		}
		next := *a.Alert
		next.Since, next.UpdatedAt = now.UnixMilli(), now.UnixMilli()
		if it := items[id]; it != nil && !it.Resolved {
			if sameAlert(it.Alert, a.Alert) && it.UpdatedAt != 0 {
				continue
			}
			next.Since = it.Since
		}
		changed[id] = new(next)
	}
	missing := map[state.Hash]time.Time{}
	for id, it := range items {
		if it.Rule == "" || it.Resolved {
			continue
		}
		end := now.UnixMilli()
		switch a, known := o.alerts[id]; {
		case a.phase == alert.Inactive:
			end = a.EndsAt
		case known, o.undecided[ruleName{it.Owner, it.Rule}]: // A pending alert has lost its `for`, but its condition holds.
			continue
		default:
			if missing[id] = o.missing[id]; missing[id].IsZero() {
				missing[id] = now
			}
			if now.Sub(missing[id]) < vanishTimeout {
				continue
			}
		}
		next := *it.Alert
		next.Resolved, next.EndsAt, next.UpdatedAt = true, max(end, next.StartsAt), now.UnixMilli()
		changed[id] = &next
	}
	o.missing = missing
	return changed
}

// sameAlert reports whether two alerts with the same ID say the same.
func sameAlert(a, b *state.Alert) bool {
	return a.Resolved == b.Resolved && a.StartsAt == b.StartsAt && a.Rule == b.Rule && a.GeneratorURL == b.GeneratorURL &&
		maps.Equal(a.Annotations, b.Annotations) && maps.Equal(a.Before, b.Before)
}
