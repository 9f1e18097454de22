package state

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/prometheus/common/model"
)

// With commands of fairVersion, a storm keeps nothing else out:
//
//   - The last eighth of a budget for alerts is reserved for the names that have few alerts.
//   - Posted alerts that have ended give way to firing ones.
//   - The compiled patterns of silences have a budget of their own, since they take no room in a snapshot.
//   - Failures take at most half of the history.
//
// Commands of the first version must keep their effect, because they are replayed.

const (
	// SilenceTextBytes takes the place of SilenceBytes.
	SilenceTextBytes = 8 << 20
	// PatternBytes is the budget of compiled patterns.
	PatternBytes = 256 << 20
	// stormBytes is the size from which the alerts of one name count as a storm.
	stormBytes = 64 << 10
)

type alertName struct {
	owner string
	name  model.LabelValue
}

func nameOf(a *Alert) alertName { return alertName{a.Owner, a.Labels[model.AlertNameLabel]} }

// nameUsage has the size of the alerts of each name.
type nameUsage map[alertName]int

func (u nameUsage) track(a *Alert, sign int) {
	name := nameOf(a)
	u[name] += sign * a.Size()
	if u[name] == 0 {
		delete(u, name)
	}
}

func (u nameUsage) isStorm(a *Alert) bool { return u[nameOf(a)] >= stormBytes }

func (c *contents) trackFairBudgets() {
	c.postedNames, c.ownNames = nameUsage{}, nameUsage{}
	c.posted.track, c.own.track = c.postedNames.track, c.ownNames.track

	texts, patterns := newUsage("silences", SilenceTextBytes), newUsage("compiled regular expressions of silences", PatternBytes)
	c.silenceTexts, c.patterns = &texts, &patterns
	c.silences.track = func(s *Silence, sign int) {
		texts.charge(s.Owner, sign*s.textSize())
		patterns.charge(s.Owner, sign*s.patternSize())
	}
}

// putAlert adds or replaces an alert if it fits.
func (c *contents) putAlert(id Hash, a *Alert) error {
	t, names := c.tableOf(a), c.postedNames
	if a.Rule != "" {
		names = c.ownNames
	}
	if growth := t.growth(id, a); c.fair && growth > 0 && names.isStorm(a) {
		reserve := t.budget / 8
		if a.Owner != "" {
			reserve /= 4 // like the owner's share
		}
		if err := t.room(a.Owner, growth+reserve); err != nil {
			return fmt.Errorf("there are too many alerts named %.64q: with the reserve for other names, %w", nameOf(a).name, err)
		}
	}
	return t.put(id, a)
}

// evictor removes posted alerts that have ended, during one command.
type evictor struct {
	*contents
	// candidates are listed when an owner first needs them: those of the largest storm first, and of these the oldest.
	candidates map[string][]Hash
}

// evictFor removes an alert to make room for another, and reports whether there was one. An owner evicts only its own alerts, and
// a storm only those of storms.
func (e *evictor) evictFor(a *Alert) bool {
	list, listed := e.candidates[a.Owner]
	if !listed {
		list = e.ended(a.Owner)
	}
	// An alert may have been evicted or fired again earlier in this command.
	for len(list) > 0 && (e.posted.rows[list[0]] == nil || !e.posted.rows[list[0]].Resolved) {
		list = list[1:]
	}
	e.candidates[a.Owner] = list

	if len(list) == 0 || e.postedNames.isStorm(a) && !e.postedNames.isStorm(e.posted.rows[list[0]]) {
		return false
	}
	e.posted.remove(list[0])
	return true
}

func (e *evictor) ended(owner string) (ids []Hash) {
	for id, a := range e.posted.rows {
		if a.Resolved && (owner == "" || a.Owner == owner) {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(x, y Hash) int {
		a, b := e.posted.rows[x], e.posted.rows[y]
		return cmp.Or(cmp.Compare(e.postedNames[nameOf(b)], e.postedNames[nameOf(a)]), cmp.Compare(a.EndsAt, b.EndsAt), cmp.Compare(x, y))
	})
	return ids
}

// demand is how much more of a budget a record needs.
type demand struct {
	of    *usage
	bytes int
}

// demands returns what a silence needs beyond the one that it replaces.
func (c *contents) demands(s *Silence) []demand {
	if !c.fair {
		return []demand{{&c.silences.usage, c.silences.growth(s.ID, s)}}
	}
	texts, patterns := s.textSize(), s.patternSize()
	if old := c.silences.rows[s.ID]; old != nil && old.Owner == s.Owner {
		texts, patterns = texts-old.textSize(), patterns-old.patternSize()
	}
	return []demand{{c.silenceTexts, texts}, {c.patterns, patterns}}
}

// roomFor returns an error unless an owner's demands can all be met.
func roomFor(owner string, demands []demand) error {
	for _, d := range demands {
		if err := d.of.room(owner, d.bytes); err != nil {
			return err
		}
	}
	return nil
}

// putSilence adds or replaces a silence if it fits.
func (c *contents) putSilence(id string, s *Silence) error {
	err := roomFor(s.Owner, c.demands(s))
	if err == nil {
		c.silences.set(id, s)
	}
	return err
}
