package alertmanager

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/prometheus/alertmanager/dispatch"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/scope"
)

// maxSilencedBy is the number of silences that are listed for one alert.
const maxSilencedBy = 16

// board has the alerts and silences of a view, and knows what mutes each alert under a setup. It is updated incrementally, and is
// not safe for concurrent use: the dispatcher and the API each have their own.
type board struct {
	*setup
	patterns *patterns
	items    map[state.Hash]*item
	silences map[string]*silence // the active ones
	// activated has the active silences in the order of their numbers.
	activated []*silence
	last      uint64
	// sources has the inhibitors by item.asSource; nil if it is out of date.
	sources map[state.Hash][]*item
	// elsewhere has the keys of the alerts that fire at the other active site. One that has ended here inhibits until it ends there.
	elsewhere state.Set
}

// item is an alert on a board.
type item struct {
	*state.Alert
	id state.Hash
	// key is the hash of the labels. Alerts with the same key look alike to a receiver.
	key    state.Hash
	routes []*dispatch.Route
	// asSource and asTarget have a hash for each inhibition rule that matches: of the rule, and of the labels that must be equal.
	asSource, asTarget []state.Hash
	// silences are the matching ones among those numbered up to checked.
	silences []*silence
	checked  uint64
	// lanes are those that have the alert.
	lanes []*lane
}

// silence is an active silence on a board.
type silence struct {
	*state.Silence
	number   uint64
	matchers *compiled
	ended    bool
}

func newBoard(s *setup, p *patterns) *board {
	return &board{setup: s, patterns: p, items: map[state.Hash]*item{}, silences: map[string]*silence{}}
}

// setSetup applies a reload. It keeps what does not depend on the setup, above all which silences match which alerts.
func (b *board) setSetup(s *setup) {
	old := b.setup
	if s == old {
		return
	}
	b.setup = s

	// The owner of a silence may see other alerts now. setSilences activates it again.
	b.activated = slices.DeleteFunc(b.activated, func(one *silence) bool {
		one.ended = one.Owner != "" && old.rightsOf(one.Owner) != s.rightsOf(one.Owner)
		if one.ended {
			delete(b.silences, one.ID)
		}
		return one.ended
	})

	if s.config != old.config {
		b.sources = nil
		for _, it := range b.items {
			b.classify(it)
		}
	}
}

// rightsOf returns a text that changes with the alerts that an owner sees.
func (s *setup) rightsOf(owner string) string {
	user, ok := s.User(owner)
	if !ok {
		return ""
	}
	return fmt.Sprintf("%q %q", user.Owners(), user.Scope.Key())
}

// setAlerts replaces the alerts, of which each ID must occur once. It calls changed for each alert that is new, has begun to fire
// again, or is gone. A gone item has no Alert.
func (b *board) setAlerts(all iter.Seq2[state.Hash, *state.Alert], changed func(*item)) {
	count := 0
	for id, a := range all {
		count++
		it := b.items[id]
		if it != nil && it.Alert == a {
			continue
		}
		isNew := it == nil
		if isNew {
			it = b.newItem(id, a)
			b.items[id] = it
		}
		was := it.Alert
		if it.Alert = a; len(it.asSource) > 0 && (isNew || was.Resolved != a.Resolved) {
			b.sources = nil
		}
		if !maps.Equal(was.Before, a.Before) { // Other owners may see it now.
			it.silences, it.checked = nil, 0
		}
		if isNew || was.Resolved && !a.Resolved {
			changed(it)
		}
	}
	if count == len(b.items) {
		return
	}
	left := make(map[state.Hash]*item, count)
	for id := range all {
		left[id] = b.items[id]
	}
	for id, it := range b.items {
		if left[id] == nil {
			it.Alert, b.sources = nil, nil
			changed(it)
		}
	}
	b.items = left
}

// alertsOf yields the alerts of a view. Those in newer take the place of its copies of this cluster's alerts.
func alertsOf(v *state.View, newer map[state.Hash]*state.Alert) iter.Seq2[state.Hash, *state.Alert] {
	return func(yield func(state.Hash, *state.Alert) bool) {
		for i, alerts := range []map[state.Hash]*state.Alert{v.Own, v.Posted, newer} {
			for id, a := range alerts {
				if (i > 0 || newer[id] == nil) && !yield(id, a) {
					return
				}
			}
		}
	}
}

func (b *board) newItem(id state.Hash, a *state.Alert) *item {
	it := &item{Alert: a, id: id, key: state.HashOf(a.Labels)}
	b.classify(it)
	return it
}

// classify finds the routes and the inhibition rules that match an alert.
func (b *board) classify(it *item) {
	if b.config == nil {
		return
	}
	it.asSource, it.asTarget = nil, nil
	it.routes = b.config.root.Match(it.Labels)
	for i, rule := range b.config.inhibitors {
		source, target := rule.SourceMatchers.Matches(it.Labels), rule.TargetMatchers.Matches(it.Labels)
		if !source && !target {
			continue
		}
		equal := make(model.LabelSet, len(rule.Equal))
		for name := range rule.Equal {
			equal[name] = it.Labels[name]
		}
		key := state.HashOf(equal) + state.Hash(i)
		if source {
			it.asSource = append(it.asSource, key)
		}
		if target {
			it.asTarget = append(it.asTarget, key)
		}
	}
}

// setSilences replaces the silences with those that are active at a time.
func (b *board) setSilences(all map[string]*state.Silence, now int64) {
	active := func(s *state.Silence) bool { return s != nil && s.StartsAt <= now && now < s.EndsAt }
	b.activated = slices.DeleteFunc(b.activated, func(s *silence) bool {
		next := all[s.ID]
		if s.ended = !active(next) || next != s.Silence && !slices.Equal(next.Matchers, s.Matchers); s.ended {
			delete(b.silences, s.ID)
		} else {
			s.Silence = next
		}
		return s.ended
	})
	for id, s := range all {
		if !active(s) || b.silences[id] != nil {
			continue
		}
		b.last++
		b.silences[id] = &silence{Silence: s, number: b.last, matchers: b.patterns.of(s)}
		b.activated = append(b.activated, b.silences[id])
	}
}

// silencedBy returns up to maxSilencedBy silences of an alert. It matches each silence against each alert once.
func (b *board) silencedBy(it *item) []*silence {
	it.silences = slices.DeleteFunc(it.silences, func(s *silence) bool { return s.ended })
	from, _ := slices.BinarySearchFunc(b.activated, it.checked+1, func(s *silence, number uint64) int { return int(int64(s.number - number)) })
	for _, s := range b.activated[from:] {
		if len(it.silences) == maxSilencedBy {
			break
		}
		if it.checked = s.number; b.covers(s, it) {
			it.silences = append(it.silences, s)
		}
	}
	return it.silences
}

func (b *board) covers(s *silence, it *item) bool {
	if s.Alert != 0 && s.Alert != it.id {
		return false
	}
	return b.ownerSees(s.Owner, it.Alert) && s.matchers.matches(it.Labels)
}

func matches(matchers []*labels.Matcher, ls model.LabelSet) bool {
	for _, m := range matchers {
		if !m.Matches(string(ls[model.LabelName(m.Name)])) {
			return false
		}
	}
	return true
}

// inhibitor returns a firing alert that inhibits another one, or nil. An alert that matches both sides of a rule is not inhibited by
// those that do, too.
func (b *board) inhibitor(it *item) *item {
	if b.sources == nil && len(it.asTarget) > 0 {
		b.indexSources()
	}
	for _, key := range it.asTarget {
		twoSided := slices.Contains(it.asSource, key)
		for _, source := range b.sources[key] {
			if (!twoSided || !slices.Contains(source.asTarget, key)) && b.ownerSees(source.Owner, it.Alert) {
				return source
			}
		}
	}
	return nil
}

// inhibits reports whether an alert is the source of an inhibition rule, and has not ended.
func (b *board) inhibits(it *item) bool {
	return len(it.asSource) > 0 && (!it.Resolved || b.elsewhere.Has(it.key))
}

func (b *board) setElsewhere(keys state.Set) {
	if !slices.Equal(b.elsewhere, keys) {
		b.elsewhere, b.sources = keys, nil
	}
}

// indexSources keeps one of each set of inhibitors that have the same effect, so that a lookup does not depend on their number.
func (b *board) indexSources() {
	b.sources = map[state.Hash][]*item{}
	for _, it := range b.items {
		for _, key := range it.asSource {
			if !b.inhibits(it) {
				break
			}
			list := b.sources[key]
			same := slices.IndexFunc(list, func(other *item) bool {
				return other.Owner == it.Owner && slices.Contains(other.asTarget, key) == slices.Contains(it.asTarget, key)
			})
			if same < 0 {
				b.sources[key] = append(list, it)
			} else if it.id < list[same].id {
				list[same] = it
			}
		}
	}
}

func (b *board) muted(it *item) bool { return len(b.silencedBy(it)) > 0 || b.inhibitor(it) != nil }

// ownerSees is sees for the owner of a silence or an inhibitor. An owner who is no longer a user sees nothing.
func (b *board) ownerSees(owner string, a *state.Alert) bool {
	if owner == "" {
		return true
	}
	user, ok := b.User(owner)
	return ok && sees(user, a)
}

// sees reports whether a user may see an alert. For the alerts of rules, /api/v1/alerts decides likewise.
func sees(u *scope.User, a *state.Alert) bool {
	if u == nil || u.Scope == nil {
		return true
	}
	if a.Owner != "" && !slices.Contains(u.Owners(), a.Owner) {
		return false
	}
	return u.Scope.Contains(func(name string) string {
		switch name {
		case model.MetricNameLabel:
			return alert.SeriesName
		case "alertstate":
			return alert.Firing.String()
		}
		if value, changed := a.Before[model.LabelName(name)]; changed {
			return string(value)
		}
		return string(a.Labels[model.LabelName(name)])
	})
}
