package ledger

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/rules"
)

// RemovedGroup is a group as it was before it was removed or changed. Its Edit identifies it.
type RemovedGroup struct {
	*Group
	// Marked is set once the series that ended with it are marked stale.
	Marked bool
}

// Settle updates removed groups, by their Edits.
type Settle struct {
	Marked []uint64 `json:"marked,omitempty"`
	Forget []uint64 `json:"forget,omitempty"`
}

// StateTransfer makes new rules of a group take over the state of the same rules in other groups of its owner,
// present or former.
type StateTransfer struct {
	Owner     string `json:"user,omitempty"` // since version 3
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Edit      uint64 `json:"edit"`
	// Since is the time after which the timestamps of the group begin; 0 leaves it unchanged.
	Since int64          `json:"since,omitempty"`
	Rules []RuleTransfer `json:"heirs"`
	// Deferred goes with Since: it is the Group.Deferred of the former group.
	Deferred int64 `json:"deferred,omitempty"`
}

// RuleTransfer is a rule that takes over the alerts of another one.
type RuleTransfer struct {
	Rule rules.ID `json:"rule,string"`
	From uint64   `json:"from"`      // Edit of the other rule's group
	Of   rules.ID `json:"of,string"` // the other rule
	// Later is how long no node evaluated the rule, in milliseconds. Pending alerts do not count that time.
	Later int64 `json:"later,omitempty"`
}

// removedRecord is the encoded form of a RemovedGroup.
type removedRecord struct {
	Record
	Marked bool `json:"marked,omitempty"`
}

// keepRemoved keeps a group that is no longer in force, unless it was never evaluated.
func (s *State) keepRemoved(g *Group) {
	if s.version > FirstVersion && g.At != 0 {
		s.removed = append(s.removed, &RemovedGroup{Group: g})
		s.removedSize += g.bytes
	}
}

// makeRoom drops the oldest former groups if current ones need the room.
func (s *State) makeRoom() {
	n := 0
	for ; n < len(s.removed) && s.size+s.removedSize > MaxBytes; n++ {
		s.removedSize -= s.removed[n].bytes
	}
	s.removed = slices.Delete(s.removed, 0, n)
}

// trimRemoved drops the oldest former groups of an owner beyond MaxOwnerBytes, so that its edits don't displace those of others.
func (s *State) trimRemoved(owner string) {
	if owner == "" {
		return
	}
	excess := -MaxOwnerBytes
	for _, l := range s.removed {
		if l.Key.Owner == owner {
			excess += l.bytes
		}
	}
	s.removed = slices.DeleteFunc(s.removed, func(l *RemovedGroup) bool {
		drop := excess > 0 && l.Key.Owner == owner
		if drop {
			excess -= l.bytes
			s.removedSize -= l.bytes
		}
		return drop
	})
}

func (s *State) settle(c *Settle) {
	s.removed = slices.DeleteFunc(s.removed, func(l *RemovedGroup) bool {
		gone := slices.Contains(c.Forget, l.Edit)
		if gone {
			s.removedSize -= l.bytes
		}
		return gone
	})
	for i, l := range s.removed {
		if slices.Contains(c.Marked, l.Edit) {
			s.removed[i] = &RemovedGroup{Group: l.Group, Marked: true} // A View may show the old one.
		}
	}
}

func (s *State) transferState(c *StateTransfer) error {
	g := s.groups[rules.Key{Owner: c.Owner, Namespace: c.Namespace, Name: c.Name}]
	if g == nil || g.Edit != c.Edit {
		return errors.New("the group was removed or changed")
	}
	byEdit := map[uint64]*Group{}
	for _, other := range s.groups {
		byEdit[other.Edit] = other
	}
	for _, l := range s.removed {
		byEdit[l.Edit] = l.Group
	}
	next := *g
	next.Rules, next.Alerts = slices.Clone(g.Rules), maps.Clone(g.Alerts)
	if next.Alerts == nil {
		next.Alerts = map[rules.ID][]*alert.Alert{}
	}
	for _, h := range c.Rules {
		if g.Has(h.Rule) {
			continue
		}
		next.Rules = append(next.Rules, Report{ID: h.Rule}) // The rule is not new any more.
		if from := byEdit[h.From]; from != nil && from.Key.Owner == c.Owner && len(from.Alerts[h.Of]) > 0 {
			next.Alerts[h.Rule] = later(from.Alerts[h.Of], h.Later)
		}
	}
	if g.At == 0 && c.Since > 0 {
		next.Since, next.Deferred = min(cmp.Or(g.Since, c.Since), c.Since), c.Deferred
	}
	if !s.fits(&next) {
		return s.full(c.Owner)
	}
	s.put(g.Key, &next)
	return nil
}

// later shifts the start of pending alerts by a time in which they were not active.
func later(alerts []*alert.Alert, by int64) []*alert.Alert {
	if by <= 0 {
		return alerts
	}
	all := slices.Clone(alerts)
	for i, a := range all {
		if a.State == alert.Pending {
			b := *a
			b.ActiveAt += by
			all[i] = &b
		}
	}
	return all
}

// Has reports whether a rule was evaluated in the group, or took over the alerts of another rule.
func (g *Group) Has(rule rules.ID) bool {
	return slices.ContainsFunc(g.Rules, func(r Report) bool { return r.ID == rule })
}
