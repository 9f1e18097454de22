package ruler

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// Generated rules share their names: thousands of groups may record one metric, and change together. If each group compared itself
// with all others, such a change would take quadratic time. So a node indexes the former and the current rules once for each change.

// succession has the former and the current rules of one output.
type succession struct {
	// edited has the former rules of the groups that have a new rule with this output. Each ends its own series.
	edited map[rules.Key][]formerRule
	// orphans are the other former rules, such as those of renamed groups. Any group with a new rule may end their series.
	orphans []formerRule
	// orphansEndedBy is a group of this node that has done so, which saves the others the work.
	orphansEndedBy atomic.Pointer[rules.Group]

	current []currentRule
	// byLabel has each current rule under the rarest of its fixed labels, or under the empty label if it has none.
	byLabel map[labels.Label][]currentRule
	// evaluated counts the current rules, from the first, that are known to have been evaluated.
	evaluated atomic.Int64
}

type formerRule struct {
	*rules.Rule
	group *rules.Group
	// oldest is the start of the time range that is searched for its series.
	oldest int64
}

type currentRule struct {
	*rules.Rule
	group rules.Key
}

// successionCache has the result of successions for the groups that shape identifies.
type successionCache struct {
	sync.Mutex
	shape <-chan struct{}
	all   map[output]*succession
}

// successions returns the outputs that have former rules whose series may not have ended yet.
func (r *Ruler) successions() map[output]*succession {
	cache := &r.successionCache
	cache.Lock()
	defer cache.Unlock()
	if shape := r.opts.Ledger.Reshaped(); cache.shape != shape {
		view, _ := r.opts.Ledger.View()
		cache.shape = shape
		cache.all = r.formerRules(view)
		r.addCurrentRules(view, cache.all)
	}
	return cache.all
}

func (r *Ruler) formerRules(view *ledger.View) map[output]*succession {
	all := map[output]*succession{}
	for _, removed := range view.Removed {
		if removed.Marked {
			continue
		}
		former := r.parse(removed.Group)
		if former.err != nil {
			continue
		}
		successor := &rules.Group{}
		if g := view.Group(removed.Key); g != nil {
			if p := r.parse(g); p.err == nil {
				successor = p.group
			}
		}

		kept := sharedRules(successor, former.group)
		added := outputsWithout(successor, kept)
		oldest := min(removed.At, removed.Recorded()) - (former.group.QueryOffset + former.group.Interval + replacedLookback).Milliseconds()
		for i := range former.group.Rules {
			rule := formerRule{Rule: &former.group.Rules[i], group: former.group, oldest: oldest}
			if kept[rule.ID] {
				continue
			}
			for _, w := range outputs(removed.Key.Owner, rule.Rule) {
				if all[w] == nil {
					all[w] = &succession{edited: map[rules.Key][]formerRule{}}
				}
				if added[w] {
					all[w].edited[removed.Key] = append(all[w].edited[removed.Key], rule)
				} else {
					all[w].orphans = append(all[w].orphans, rule)
				}
			}
		}
	}
	return all
}

func (r *Ruler) addCurrentRules(view *ledger.View, all map[output]*succession) {
	if len(all) == 0 {
		return
	}
	for _, g := range view.Groups {
		p := r.parse(g)
		if p.err != nil {
			continue
		}
		for i := range p.group.Rules {
			rule := currentRule{Rule: &p.group.Rules[i], group: g.Key}
			for _, w := range outputs(g.Key.Owner, rule.Rule) {
				if s := all[w]; s != nil {
					s.current = append(s.current, rule)
				}
			}
		}
	}

	for _, s := range all {
		s.dropMovedRules()
		s.indexByLabel()
	}
}

// dropMovedRules removes the orphans that continue unchanged in another group.
func (s *succession) dropMovedRules() {
	type definition struct {
		id    rules.ID
		query string
	}
	exists := map[definition]bool{}
	for _, rule := range s.current {
		exists[definition{rule.ID, rule.Query()}] = true
	}
	s.orphans = slices.DeleteFunc(s.orphans, func(rule formerRule) bool { return exists[definition{rule.ID, rule.Query()}] })
}

func (s *succession) indexByLabel() {
	uses := map[labels.Label]int{}
	for _, rule := range s.current {
		fixedLabels(rule.Rule).Range(func(l labels.Label) { uses[l]++ })
	}

	s.byLabel = map[labels.Label][]currentRule{}
	for _, rule := range s.current {
		var rarest labels.Label
		fixedLabels(rule.Rule).Range(func(l labels.Label) {
			if rarest.Name == "" || uses[l] < uses[rarest] {
				rarest = l
			}
		})
		s.byLabel[rarest] = append(s.byLabel[rarest], rule)
	}
}

// othersMayWrite reports whether a rule outside a group may write a series.
func (s *succession) othersMayWrite(group rules.Key, series labels.Labels) (found bool) {
	check := func(l labels.Label) {
		found = found || slices.ContainsFunc(s.byLabel[l], func(r currentRule) bool { return r.group != group && mayWrite(r.Rule, series) })
	}
	check(labels.Label{})
	series.Range(check)
	return found
}

// othersEvaluated reports whether all rules outside a group have been evaluated.
func (s *succession) othersEvaluated(view *ledger.View, group rules.Key) bool {
	for i := s.evaluated.Load(); i < int64(len(s.current)); i++ {
		rule := s.current[i]
		switch g := view.Group(rule.group); {
		case g == nil || g.Has(rule.ID):
			s.evaluated.CompareAndSwap(i, i+1)
		case rule.group != group:
			return false
		}
	}
	return true
}

// isFixed reports whether all series of a rule have this value for one of its labels.
func isFixed(r *rules.Rule, l labels.Label) bool {
	if r.Kind == rules.Recording {
		return true
	}
	overwritten := l.Name == model.MetricNameLabel || l.Name == labels.AlertName || l.Name == "alertstate"
	return !overwritten && !strings.Contains(l.Value, "{{")
}

// fixedLabels returns the labels of a rule that all its series have.
func fixedLabels(r *rules.Rule) labels.Labels {
	return filterLabels(r.Labels, func(l labels.Label) bool { return l.Value != "" && isFixed(r, l) })
}

func commonLabels(a, b labels.Labels) labels.Labels {
	return filterLabels(a, func(l labels.Label) bool { return b.Get(l.Name) == l.Value })
}

func filterLabels(all labels.Labels, keep func(labels.Label) bool) labels.Labels {
	var kept labels.ScratchBuilder
	all.Range(func(l labels.Label) {
		if keep(l) {
			kept.Add(l.Name, l.Value)
		}
	})
	return kept.Labels()
}

// mayWrite reports whether the labels of a rule allow it to write a series of its output.
func mayWrite(r *rules.Rule, series labels.Labels) bool {
	possible := true
	r.Labels.Range(func(l labels.Label) {
		possible = possible && (!isFixed(r, l) || series.Get(l.Name) == l.Value)
	})
	return possible
}
