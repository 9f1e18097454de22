package state

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// silenceRetention is how long a silence stays after its end, as in Alertmanager.
const silenceRetention = 120 * time.Hour

// Finds reports whether the user may change the silence with the ID, which may be nil.
func (ref SilenceRef) Finds(s *Silence) bool {
	return s != nil && (ref.Owner == "" || ref.Owner == s.Owner)
}

func (c *contents) findSilence(ref SilenceRef, r *Result) *Silence {
	s := c.silences.rows[ref.ID]
	if !ref.Finds(s) {
		r.refuse(NotFound, errors.New("silence not found"))
		return nil
	}
	return s
}

// guard reports whether the command would repeat an earlier one, acknowledge an alert twice, or undo a change that its sender has
// not seen. It then sets the result.
func (cmd *SetSilence) guard(silences map[string]*Silence, now int64, r *Result) (stop bool) {
	s := &cmd.Silence
	if same := cmp.Or(silences[s.ID], sameAcknowledgement(s, silences, now)); same != nil {
		r.SilenceID, r.Skipped = same.ID, 1
		return true
	}

	old := silences[cmd.Replaces]
	switch {
	case cmd.IfUpdatedAt == 0 || !(SilenceRef{cmd.Replaces, s.Owner}).Finds(old):
		return false
	case old.EndsAt <= now:
		r.refuse(Conflict, errors.New("the silence has ended or been replaced meanwhile, so nothing was saved"))
	case old.UpdatedAt == cmd.IfUpdatedAt:
		return false
	case old.saysTheSame(s): // An earlier attempt has made this change.
		r.SilenceID, r.Skipped = old.ID, 1
	default:
		r.refuse(Conflict, errors.New("the silence has been changed meanwhile, so nothing was saved"))
	}
	return true
}

// saysTheSame reports whether two silences agree in all that an edit can change.
func (s *Silence) saysTheSame(o *Silence) bool {
	return slices.Equal(s.Matchers, o.Matchers) && s.StartsAt == o.StartsAt && s.EndsAt == o.EndsAt &&
		s.CreatedBy == o.CreatedBy && s.Comment == o.Comment && maps.Equal(s.Annotations, o.Annotations)
}

// sameAcknowledgement returns an active acknowledgement with the owner and the alert of s, or nil. All replicas find the same one.
func sameAcknowledgement(s *Silence, silences map[string]*Silence, now int64) (found *Silence) {
	if s.Alert == 0 {
		return nil
	}
	for _, other := range silences {
		same := other.Alert == s.Alert && other.Owner == s.Owner && other.EndsAt > now
		if same && (found == nil || other.ID < found.ID) {
			found = other
		}
	}
	return found
}

func (c *contents) setSilence(cmd *SetSilence, now int64, r *Result) {
	if c.guarded && cmd.guard(c.silences.rows, now, r) {
		return
	}
	s := &cmd.Silence
	if c.silences.rows[s.ID] != nil { // The command was repeated, since its outcome was unknown.
		r.SilenceID = s.ID
		return
	}
	var old *Silence
	if cmd.Replaces != "" {
		if old = c.findSilence(SilenceRef{cmd.Replaces, s.Owner}, r); old == nil {
			return
		}
		s.Owner = old.Owner
	}
	if old != nil && old.canBecome(s, now) {
		if s.ID, s.Alert = old.ID, old.Alert; old.StartsAt <= now {
			s.StartsAt = old.StartsAt
		}
		old = nil
	} else {
		s.StartsAt = max(s.StartsAt, now)
	}
	s.UpdatedAt = now
	if c.guarded && s.ID == cmd.Replaces { // The next editor must notice this change, whatever the clocks say.
		s.UpdatedAt = max(now, cmd.IfUpdatedAt+1)
	}
	if s.ID == "" || len(s.Matchers) == 0 || s.EndsAt <= max(s.StartsAt, now) {
		r.refuse(Invalid, errors.New("a silence must have matchers, and must end in the future and after its start"))
		return
	}
	if a := cmp.Or(c.posted.rows[s.Alert], c.own.rows[s.Alert]); s.Alert != 0 && (a == nil || a.Resolved) {
		r.refuse(NotFound, errors.New("the alert has ended"))
		return
	}
	if err := c.makeRoom(s, now); err != nil {
		r.refuse(Full, fmt.Errorf("%w; end silences that are no longer needed", err))
		return
	}
	c.silences.set(s.ID, s)
	if r.SilenceID = s.ID; old != nil && c.silences.rows[old.ID] != nil {
		c.endSilence(old, now)
	}
}

// canBecome reports whether a silence can be changed without changing what it has muted so far. Clients round its start to seconds.
func (s *Silence) canBecome(next *Silence, now int64) bool {
	switch {
	case s.EndsAt <= now || !slices.Equal(s.Matchers, next.Matchers):
		return false
	case s.StartsAt <= now:
		return s.StartsAt/1000 == next.StartsAt/1000
	}
	return next.StartsAt >= now
}

// makeRoom removes silences that have ended until a new one fits: first those of its owner, and the oldest first.
func (c *contents) makeRoom(s *Silence, now int64) error {
	t := &c.silences
	demands := c.demands(s)
	if roomFor(s.Owner, demands) == nil {
		return nil
	}
	ended := slices.DeleteFunc(t.sorted(), func(old *Silence) bool { return old.EndsAt > now })
	slices.SortStableFunc(ended, func(a, b *Silence) int { return cmp.Compare(a.EndsAt, b.EndsAt) })
	for _, own := range []bool{true, false} {
		if !own && slices.ContainsFunc(demands, func(d demand) bool { return d.of.exceedsShare(s.Owner, d.bytes) }) {
			break // The silences of others take nothing from this owner's share.
		}
		for _, old := range ended {
			if (old.Owner == s.Owner) == own && roomFor(s.Owner, demands) != nil {
				t.remove(old.ID)
			}
		}
	}
	return roomFor(s.Owner, demands)
}

func (c *contents) endSilence(s *Silence, now int64) {
	if s.EndsAt > now {
		next := *s
		next.StartsAt, next.EndsAt, next.UpdatedAt = min(s.StartsAt, now), now, now
		c.silences.set(s.ID, &next)
	}
}

// endAcknowledgements ends the acknowledgements of the alerts that a command has resolved, in one pass over the silences.
func (c *contents) endAcknowledgements(resolved []Hash, now int64) {
	if len(resolved) == 0 {
		return
	}
	ids := NewSet(resolved)
	for _, s := range c.silences.rows { // A silence that this loop has ended may be visited again, which changes nothing.
		if s.Alert != 0 && ids.Has(s.Alert) {
			c.endSilence(s, now)
		}
	}
}

func (c *contents) collectSilences(now int64) {
	for _, s := range c.silences.rows {
		if s.EndsAt < now-silenceRetention.Milliseconds() {
			c.silences.remove(s.ID)
		}
	}
}
