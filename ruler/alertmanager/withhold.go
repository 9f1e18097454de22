package alertmanager

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"net"
	"strings"
	"time"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/ruler/rules"
)

// A site that has lost its route to a target, or its whole uplink, draws false conclusions. So either site withholds two kinds of changes:
//
//	the end of an alert   for as long as the other site responds, and sees the alert itself
//	a new alert           after a reconnection, until it is confirmed by the other site, or by a fresh scrape and evaluation
//
// A withheld end stays resolved in the state, so two sites never wait for each other.

// confirmTimeout is how long after a reconnection an alert may wait for its confirmation.
const confirmTimeout = time.Minute

// keptTimeout is how long an end stays withheld while the other site merely keeps the alert, as it does after a restart until its
// rules have found the alert again.
const keptTimeout = 3 * time.Minute

// reconsider returns a member of a flush as the two sites see it together.
func (d *dispatcher) reconsider(l *lane, m member, now time.Time) member {
	if _, disputed := l.disputed[m.key]; disputed && !m.Resolved {
		m.muted = true
	}

	switch lastWithheld := l.withheld[m.id]; {
	case d.withholds(l, m.item, now):
		if m.Resolved && !lastWithheld.pending {
			d.opts.Logger.Info("The end of an alert is held back, because the other site still sees it", "alert", rules.Shorten(m.Labels.String()), "receiver", l.to.receiver)
		}
		d.withhold(l, m.item, now)

		// A receiver that knows the alert goes on getting its repeats.
		m.doubtful = !m.Resolved || !d.entry(l.key).Firing.Has(m.key)
		if m.Resolved {
			m.item = m.endingAt(0)
		}
	case m.Resolved && lastWithheld.end: // It has lasted longer than this site has seen it.
		l.withheld[m.id] = withheld{at: lastWithheld.at, end: true}
		m.item = m.endingAt(max(m.EndsAt, lastWithheld.at.UnixMilli()))
	default:
		delete(l.withheld, m.id)
	}
	return m
}

// withheld is a change that a flush has left out.
type withheld struct {
	// at is when it was last found to need that.
	at time.Time
	// seenAt is when the other site last saw the alert.
	seenAt time.Time
	end    bool
	// pending is set until a flush has it.
	pending bool
}

// withhold records that the state of a member is left out.
func (d *dispatcher) withhold(l *lane, it *item, now time.Time) {
	w := withheld{at: now, seenAt: l.withheld[it.id].seenAt, end: it.Resolved, pending: true}
	if d.other.log.firing.Has(it.key) {
		w.seenAt = now
	}
	l.withheld[it.id] = w
}

// endingAt returns a copy of an item with another end, in milliseconds. With 0, it fires.
func (it *item) endingAt(end int64) *item {
	alert := *it.Alert
	alert.Resolved, alert.EndsAt = end != 0, end
	return &item{Alert: &alert, id: it.id, key: it.key}
}

// withholds reports whether the receiver of a lane must not yet learn the state of a member.
func (d *dispatcher) withholds(l *lane, it *item, now time.Time) bool {
	log := d.other.log
	firesThere := log.firingThere(now).Has(it.key)
	if it.Resolved {
		w := l.withheld[it.id]
		keptThere := w.end && log.current(now) && log.kept.Has(it.key) && now.Sub(w.seenAt) < keptTimeout
		return firesThere || keptThere
	}

	justReconnected := now.Sub(log.reconnected) < confirmTimeout
	if !justReconnected || firesThere || d.entry(l.key).Firing.Has(it.key) {
		return false
	}
	seenAt := it.UpdatedAt
	if it.Rule != "" {
		seenAt = d.rules.alerts[it.id].evaluatedAt
	}
	return seenAt < log.reconnected.Add(d.board.ScrapeInterval).UnixMilli()
}

// releaseWithheld has the lanes flushed at once whose changes need not wait any longer. They have missed their regular flush.
func (d *dispatcher) releaseWithheld(now time.Time) {
	for _, l := range d.lanes {
		for id, w := range l.withheld {
			switch it := l.members[id]; {
			case it == nil:
				delete(l.withheld, id)
			case !w.pending:
			case d.withholds(l, it, now):
				d.withhold(l, it, now)
			case !l.sending:
				l.next = earlier(l.next, now)
			}
		}
	}
}

// firingThere returns the keys of the alerts that the other site sees.
func (l *siteLog) firingThere(now time.Time) state.Set {
	if !l.current(now) {
		return nil
	}
	return l.firing
}

const outdatedText = "the receiver can be reached again, but the notification may be out of date"

// mayBeOutdated reports whether the next attempt of a failing lane is given up if it gets a new connection, which may be the first
// one through a network that has just returned. That happens only while the other site is unreachable, and never twice in a row.
func (o *otherSite) mayBeOutdated(l *lane) bool {
	return o != nil && o.log.failed && l.failures > 0 && !strings.Contains(l.lastErr, outdatedText)
}

// dialUnlessOutdated returns a dial function that does that. Otherwise an attempt at the moment when the uplink returns would deliver
// what this site has concluded while it was cut off. The retry reads the other site's log first.
func dialUnlessOutdated(dial func(context.Context, string, string) (net.Conn, error)) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if m, ok := ctx.Value(messageKey{}).(*message); ok && m.perishable && err == nil {
			_ = conn.Close() // Nothing has been sent.
			return nil, errors.New(outdatedText)
		}
		return conn, err
	}
}

// ForOtherSite changes this cluster's exported records into what the other active site needs. It adds the ends that were sent, and
// lists apart the alerts that are merely kept, so that the other site does not begin to withhold their ends. The ledger decides on
// those, since the copies are out of date while there is no dispatcher. a may be nil.
func (a *Alertmanager) ForOtherSite(records map[string][]byte, from *state.State) {
	view, _ := from.View()
	seen, now := map[state.Hash]bool{}, int64(math.MaxInt64)
	if a != nil {
		seen, now = a.seenByRules(), a.opts.Clock.Now().UnixMilli()
		exportEnds(records, view.History, time.UnixMilli(now))
	}

	var kept state.Set
	for id, own := range view.Own {
		if seen[id] {
			continue
		}
		delete(records, state.Record{Alert: own}.Key())
		if !own.Resolved {
			kept = append(kept, state.HashOf(own.Labels))
		}
	}
	if len(kept) > 0 {
		records["4/kept"], _ = json.Marshal(siteRecord{Kept: state.NewSet(kept)}) // Numbers can always be encoded.
	}

	for _, posted := range view.Posted {
		if posted.EndsAt <= now {
			delete(records, state.Record{Alert: posted}.Key())
		}
	}
}

// seenByRules returns the IDs of the firing alerts that evaluations still find.
func (a *Alertmanager) seenByRules() map[state.Hash]bool {
	own, seen := &ownAlerts{setup: a.setup.Load()}, map[state.Hash]bool{}
	view, _ := a.cluster.Ledger.View()
	for _, g := range view.Groups {
		if len(g.Alerts) == 0 {
			continue
		}
		for _, rule := range a.cluster.Alerting(g) {
			for _, found := range rule.Seen {
				if one := own.copyOf(g, &rule, found); one != nil {
					seen[one.ID()] = true
				}
			}
		}
	}
	return seen
}
