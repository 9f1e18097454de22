package state

import (
	"errors"
	"slices"
)

var errFenced = errors.New("another node is the dispatcher, or a later step has been committed")

func (c *contents) claim(cmd *Claim, r *Result) {
	if cmd.Seen != c.dispatcher || cmd.Node == "" {
		r.refuse(Fenced, errFenced)
		return
	}
	c.dispatcher = Dispatcher{Node: cmd.Node, Term: c.dispatcher.Term + 1}
}

func (c *contents) step(s *Step, now int64, r *Result) {
	d := &c.dispatcher
	if d.Node == "" || s.Term != d.Term || s.Number <= d.Step {
		r.refuse(Fenced, errFenced)
		return
	}
	if d.Step, d.Config, d.Rank = s.Number, s.Config, s.Rank; s.Release {
		d.Node, d.Config, d.Rank = "", "", 0
	}
	var resolved []Hash
	for _, a := range s.Own {
		if c.copyOwn(a, r); a.Resolved {
			resolved = append(resolved, a.ID())
		}
	}
	for _, ref := range s.Expire {
		if c.expire(ref, now) {
			resolved = append(resolved, ref.ID)
		}
	}
	c.endAcknowledgements(resolved, now)
	for _, ref := range s.Forget {
		c.forget(ref, now)
	}
	c.trimResolved()
	for _, e := range s.Log {
		c.log.remove(e.Key) // If the new entry does not fit, the old one could make the next dispatcher skip a notification.
		if len(e.Firing)+len(e.Uncertain) == 0 {
			continue
		}
		if err := c.log.put(e.Key, e); err != nil {
			r.refuse(Full, err)
		}
	}
	c.addHistory(s.History)
	if !s.KeepSilences {
		c.collectSilences(now)
	}
}

// addHistory appends notifications. Each may supersede the last one of its group.
func (c *contents) addHistory(added []*Notification) {
	if len(added) == 0 {
		return
	}
	all := slices.Concat(c.history, added)
	later := make(map[Hash]*Notification, len(added))
	kept, size, failures := len(all), 0, 0
	for _, n := range slices.Backward(all) {
		next := later[n.Key]
		later[n.Key] = n
		if next != nil && c.supersedes(next, n) {
			continue
		}
		if n.Err != "" && c.fair {
			failures += n.Size()
			if failures > HistoryBytes/2 {
				continue
			}
		}
		if size += n.Size(); size > HistoryBytes {
			break
		}
		kept--
		all[kept] = n
	}
	c.history = slices.Clone(all[kept:])
}

// supersedes reports whether a notification is the same as an earlier one, or a retry that has failed in the same way. So a receiver
// that is down does not displace all other history. A failure stays if the next attempt says something else about one of its alerts.
func (c *contents) supersedes(next, earlier *Notification) bool {
	switch {
	case next.Err != earlier.Err:
		return false
	case next.At == earlier.At:
		return true
	case next.Err == "":
		return false
	}
	return !c.guarded || next.Firing.hasAll(earlier.Firing) && next.Resolved.hasAll(earlier.Resolved)
}
