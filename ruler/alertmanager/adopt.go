package alertmanager

import (
	"slices"
	"time"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

// The log of each site says what its receivers know about the alerts that this site has seen. An alert passes from one log to the
// other like this:
//
//	site A   sends it: firing                  sees B's entry: shared   sends its end: removed
//	site B                     adopts it: shared                                              sees that A lacks it: removed
//
// The mark "shared" tells an alert whose end the other site has sent from one that it has never known. It also keeps an alert from
// being adopted twice, which would swallow the notification of its next occurrence.

// fillTimeout is how long after a reconnection a disputed alert waits for the samples that this site has missed.
const fillTimeout = 5 * time.Minute

// adoption has what adopt needs beside the two entries.
type adoption struct {
	// own and other are the hashes of the cluster IDs.
	own, other state.Hash
	// firing has the keys of the lane's alerts that fire at this site.
	firing state.Set
	// current is set if the other site's entry is recent.
	current bool
	// endedThere has the firing alerts whose ends the other site has sent after this one's last notification, and endedHere those
	// whose ends this site has sent after the other one's.
	endedThere, endedHere state.Set
	// reopened has the alerts that this site has sent as firing after the other one had sent their end. They need another end.
	reopened state.Set
}

// adopt returns an entry with the notifications that the other site has sent. The entry keeps the disputed alerts, which still fire
// here although that site has sent their end.
func (a adoption) adopt(own, theirs *state.Entry) (next *state.Entry, disputed state.Set) {
	var announced state.Set
	if a.current {
		announced = without(within(theirs.Firing, a.firing), union(own.Firing, sharedWith(theirs, a.own), a.endedHere))
	}
	shared := without(union(sharedWith(own, a.other), within(a.endedThere, own.Firing)), a.reopened)
	ended := without(shared, union(theirs.Firing, theirs.Uncertain))
	disputed = within(ended, a.firing)

	next = &state.Entry{
		Key: own.Key, At: own.At, Data: own.Data, SharedWith: a.other,
		Firing: union(own.Firing, announced), Uncertain: without(own.Uncertain, announced), Shared: shared,
	}
	if a.current {
		next.Shared = union(next.Shared, within(theirs.Firing, union(next.Firing, next.Uncertain)))
	}
	forget(next, without(ended, disputed))

	// A notification of the other site is no repeat of this site's unless it has all the alerts.
	complete := len(without(without(next.Firing, disputed), theirs.Firing)) == 0
	if theirs.At > next.At && len(next.Firing) > 0 && (complete || len(own.Firing) == 0) {
		next.At, next.Data = theirs.At, theirs.Data
	}
	return next, disputed
}

// sharedWith returns the alerts that an entry shares with a site. It shares none with a site that has been rebuilt.
func sharedWith(e *state.Entry, site state.Hash) state.Set {
	if e.SharedWith != site {
		return nil
	}
	return e.Shared
}

// forget removes alerts from an entry.
func forget(e *state.Entry, keys state.Set) {
	e.Firing, e.Uncertain, e.Shared = without(e.Firing, keys), without(e.Uncertain, keys), without(e.Shared, keys)
}

// adoptLog brings the entry of a lane up to date with the other site's.
func (d *dispatcher) adoptLog(l *lane, now time.Time) {
	log := d.other.log
	if log.other == 0 {
		return
	}
	a := adoption{own: log.own, other: log.other, current: log.current(now)}
	confirmedAt := map[state.Hash]int64{}
	for _, it := range l.members {
		if !it.Resolved {
			a.firing = append(a.firing, it.key)
			confirmedAt[it.key] = max(confirmedAt[it.key], d.confirmedAt(it, now))
		}
	}
	a.firing = state.NewSet(a.firing)

	own, theirs := d.entry(l.key), log.entry(l.key)
	a.endedThere = l.endedAfter(log.ends[l.key], own.At)
	a.reopened = d.reopened(l, own, log.ends[l.key])
	if len(without(within(theirs.Firing, a.firing), own.Firing)) > 0 {
		a.endedHere = l.endedAfter(d.ownEnds(now)[l.key], theirs.At)
	}
	next, disputed := a.adopt(own, theirs)

	// Usually this site is merely an evaluation behind, or has missed a push. If an alert goes on firing, the receiver has to learn
	// of it again.
	filling := now.Sub(log.reconnected) < fillTimeout && d.cluster.Filling != nil && d.cluster.Filling()
	before := l.disputed
	l.disputed = make(map[state.Hash]time.Time, len(disputed))
	var confirmed state.Set
	for _, key := range disputed {
		switch since := before[key]; {
		case since.IsZero() || filling:
			l.disputed[key] = now
		case now.Sub(since) < siteTimeout || confirmedAt[key] < since.UnixMilli():
			l.disputed[key] = since
		default:
			confirmed = append(confirmed, key)
		}
	}
	forget(next, confirmed)
	d.setEntry(next)
}

// reopened returns adoption.reopened for a lane, given the times at which the other site has sent ends.
func (d *dispatcher) reopened(l *lane, own *state.Entry, ends map[state.Hash]int64) (keys state.Set) {
	suspects := map[state.Hash]bool{}
	for id, at := range ends {
		if it := l.members[id]; it != nil && at < own.At && own.Shared.Has(it.key) {
			suspects[id] = true
		}
	}
	if len(suspects) == 0 {
		return nil
	}

	// The entry may have adopted its time from the other site, so only the history tells what this one has sent.
	for _, n := range slices.Concat(d.view.History, d.history) {
		if n.Key != l.key || n.Err != "" {
			continue
		}
		for _, id := range n.Firing {
			if suspects[id] && n.At > ends[id] {
				keys = append(keys, l.members[id].key)
			}
		}
	}
	return state.NewSet(keys)
}

// ownEnds returns endsIn for this site. A round reads the history at most once, however many alerts it adopts.
func (d *dispatcher) ownEnds(now time.Time) map[state.Hash]map[state.Hash]int64 {
	if o := d.other; !o.endsAt.Equal(now) {
		o.ends, o.endsAt = endsIn(slices.Concat(d.view.History, d.history), now), now
	}
	return d.other.ends
}

// confirmedAt returns when an alert was last known to fire, in milliseconds. It may merely be kept since, through an outage of this
// site or the fill of its hole.
func (d *dispatcher) confirmedAt(it *item, now time.Time) int64 {
	if it.Rule != "" {
		return d.rules.alerts[it.id].sentAt
	}
	if now.Sub(d.inTouch) < d.opts.Grace && it.UpdatedAt < d.inTouch.UnixMilli() {
		return it.UpdatedAt
	}
	return now.UnixMilli()
}
