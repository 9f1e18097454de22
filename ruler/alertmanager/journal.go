package alertmanager

import (
	"maps"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

// journal has what a dispatcher knows beyond its view of the state: changes that are not committed yet, and records that did not fit
// into their budget. The latter live only here, so a full budget costs repeats after a failover, but never a notification.
type journal struct {
	view state.View
	own  map[state.Hash]*state.Alert
	log  map[state.Hash]*state.Entry

	// What the next steps must carry.
	dirtyOwn, dirtyLog map[state.Hash]bool
	history            []*state.Notification
	expire, forget     []state.AlertRef
	// urgentOwn is the part of dirtyOwn that receivers are about to learn of.
	urgentOwn map[state.Hash]bool
}

func newJournal() journal {
	return journal{
		own: map[state.Hash]*state.Alert{}, log: map[state.Hash]*state.Entry{}, dirtyOwn: map[state.Hash]bool{}, dirtyLog: map[state.Hash]bool{},
		urgentOwn: map[state.Hash]bool{},
	}
}

// entry returns an entry of the log, which may be empty.
func (j *journal) entry(key state.Hash) *state.Entry {
	if e := j.log[key]; e != nil {
		return e
	}
	if e := j.view.Log[key]; e != nil {
		return e
	}
	return &state.Entry{Key: key}
}

func (j *journal) setEntry(e *state.Entry) {
	if !sameEntry(e, j.entry(e.Key)) {
		j.log[e.Key], j.dirtyLog[e.Key] = e, true
	}
}

func (j *journal) setOwn(id state.Hash, a *state.Alert) { j.own[id], j.dirtyOwn[id] = a, true }

// forgetAlert removes a resolved alert.
func (j *journal) forgetAlert(it *item) {
	if j.dirtyOwn[it.id] { // The state must first learn that it is resolved.
		return
	}
	delete(j.own, it.id)
	j.forget = append(j.forget, state.AlertRef{ID: it.id, EndsAt: it.EndsAt})
}

// saveFirst marks the new alerts of a lane as urgent. Without their copies, the next dispatcher might never send their ends.
func (j *journal) saveFirst(l *lane) {
	for id, it := range l.members {
		saved := j.view.Own[id]
		if j.dirtyOwn[id] && !it.Resolved && (saved == nil || saved.Resolved) {
			j.urgentOwn[id] = true
		}
	}
}

// hasUrgent reports whether there are changes that must be committed before the attempts of a round.
func (j *journal) hasUrgent() bool {
	return len(j.urgentOwn)+len(j.dirtyLog)+len(j.history)+len(j.expire)+len(j.forget) > 0
}

// next returns the next changes, up to the size of a batch, and a function to call once they are committed.
func (j *journal) next() (step *state.Step, committed func()) {
	const refBytes = 64
	step = &state.Step{}
	var own []state.Hash
	size := 0
	fits := func(bytes int) bool {
		size += bytes
		return size-bytes < state.BatchBytes
	}
	addOwn := func(id state.Hash) {
		if bytes := j.own[id].Size(); bytes > state.BatchBytes {
			own = append(own, id) // It stays in memory.
		} else if fits(bytes) {
			own, step.Own = append(own, id), append(step.Own, j.own[id])
		}
	}

	for id := range j.urgentOwn {
		addOwn(id)
	}
	for key := range j.dirtyLog {
		if fits(j.log[key].Size()) {
			step.Log = append(step.Log, j.log[key])
		}
	}
	step.History = prefix(j.history, func(n *state.Notification) bool { return fits(n.Size()) })
	step.Expire = prefix(j.expire, func(state.AlertRef) bool { return fits(refBytes) })
	step.Forget = prefix(j.forget, func(state.AlertRef) bool { return fits(refBytes) })
	for id := range j.dirtyOwn {
		if !j.urgentOwn[id] && size < state.BatchBytes {
			addOwn(id)
		}
	}

	return step, func() {
		for _, id := range own {
			delete(j.dirtyOwn, id)
			delete(j.urgentOwn, id)
		}
		for _, e := range step.Log {
			delete(j.dirtyLog, e.Key)
		}
		j.history, j.expire, j.forget = j.history[len(step.History):], j.expire[len(step.Expire):], j.forget[len(step.Forget):]
	}
}

func prefix[T any](all []T, fits func(T) bool) []T {
	for i, one := range all {
		if !fits(one) {
			return all[:i]
		}
	}
	return all
}

// setView replaces the view, which must have all committed steps, and drops the records that it has.
func (j *journal) setView(v state.View) {
	j.view = v
	maps.DeleteFunc(j.own, func(id state.Hash, a *state.Alert) bool {
		return !j.dirtyOwn[id] && v.Own[id] != nil && sameAlert(a, v.Own[id])
	})
	maps.DeleteFunc(j.log, func(key state.Hash, e *state.Entry) bool {
		return !j.dirtyLog[key] && (v.Log[key] != nil || len(e.Firing)+len(e.Uncertain) == 0)
	})
}
