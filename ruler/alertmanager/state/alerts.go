package state

import (
	"cmp"
	"errors"
)

func (c *contents) tableOf(a *Alert) *table[Hash, *Alert] {
	if a.Rule != "" {
		return &c.own
	}
	return &c.posted
}

var errAlert = errors.New("a posted alert must have labels, and no rule")

func (c *contents) post(alerts []*Alert, now int64, r *Result) {
	var resolved []Hash
	ended := evictor{c, map[string][]Hash{}}
	for _, a := range alerts {
		if len(a.Labels) == 0 || a.Rule != "" {
			r.refuse(Invalid, errAlert)
			continue
		}
		id := a.ID()
		old := c.posted.rows[id]
		continues := old != nil && !old.Resolved
		// Senders repeat the end of an alert for minutes, also after it has begun again on another of them. That can't be told
		// if the alert came without a start.
		if a.Resolved && (!continues || a.EndsAt < old.StartsAt && old.StartsAt != old.Since) {
			continue
		}
		a.Since, a.UpdatedAt, a.StartsAt = now, now, cmp.Or(a.StartsAt, now)
		if continues {
			a.Since, a.StartsAt = old.Since, min(a.StartsAt, old.StartsAt)
		}
		err := c.putAlert(id, a)
		for err != nil && c.fair && !continues && ended.evictFor(a) {
			r.Evicted++
			err = c.putAlert(id, a)
		}
		if err != nil && continues { // A full budget must neither expire an alert nor keep it firing.
			a.Annotations, a.GeneratorURL = old.Annotations, old.GeneratorURL
			c.posted.set(id, a)
		} else if err != nil {
			r.refuse(Full, err)
		}
		if a.Resolved {
			resolved = append(resolved, id)
		}
	}
	c.endAcknowledgements(resolved, now)
}

func (c *contents) renew(renewals []Renewal, now int64, r *Result) {
	var stale []Hash
	for _, n := range renewals {
		old := c.posted.rows[n.ID]
		if old == nil || old.Resolved || old.Content() != n.Content {
			stale = append(stale, n.ID)
			continue
		}
		next := *old
		next.EndsAt, next.UpdatedAt = n.EndsAt, now
		c.posted.set(n.ID, &next)
	}
	r.Stale = NewSet(stale)
}

// expire resolves a posted alert unless it has been renewed, and reports whether it did.
func (c *contents) expire(ref AlertRef, now int64) bool {
	old := c.posted.rows[ref.ID]
	if old == nil || old.Resolved || old.EndsAt != ref.EndsAt {
		return false
	}
	next := *old
	next.Resolved, next.UpdatedAt = true, now
	c.posted.set(ref.ID, &next)
	return true
}

// forget removes a resolved alert, unless it has fired again.
func (c *contents) forget(ref AlertRef, now int64) {
	for _, t := range []*table[Hash, *Alert]{&c.posted, &c.own} {
		if a := t.rows[ref.ID]; a != nil && a.Resolved && a.EndsAt == ref.EndsAt {
			t.remove(ref.ID)
			if c.guarded {
				c.keepResolved(ref.ID, a, now)
			}
		}
	}
}

// copyOwn stores an alert of this cluster's rules. An existing copy always follows the alert's state, if need be with its old texts.
func (c *contents) copyOwn(a *Alert, r *Result) {
	if a.Rule == "" {
		r.refuse(Invalid, errors.New("the copy of an alert lacks its rule"))
		return
	}
	id := a.ID()
	old := c.own.rows[id]
	if err := c.putAlert(id, a); err != nil && old != nil {
		a.Rule, a.Before, a.Annotations, a.GeneratorURL = old.Rule, old.Before, old.Annotations, old.GeneratorURL
		c.own.set(id, a)
	} else if err != nil {
		r.refuse(Full, err)
	}
}
