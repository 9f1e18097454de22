package ruler

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// maxEvaluated limits the size of a group's evaluation in a command, in bytes. The rest is reserved for reports about alerts
// that have to wait.
const maxEvaluated = MaxCommand - 2<<20

// changes computes how the alerts differ from the previous ones.
func (e *evaluation) changes() {
	e.out.Alerts = nil
	for i := range e.group.Rules {
		id := e.group.Rules[i].ID
		if c, ok := ledger.Changes(e.before.alerts[id], e.after.alerts[id]); ok {
			c.Rule = id
			e.out.Alerts = append(e.out.Alerts, c)
		}
	}
}

// fit reduces the evaluation to the size that can be proposed. Alerts that don't fit stay as they were, and the next
// evaluation tries again. Changes that only mark alerts as sent, or update their values, are left out first.
func (e *evaluation) fit(ctx context.Context) {
	e.out.Clip()
	e.changes()
	e.keepReserve(ctx)
	if e.out.Size() <= maxEvaluated {
		return
	}
	weight := func(before, after *alert.Alert) int { return ledger.Size(cmp.Or(after, before)) }
	moving := 0
	for i := range e.group.Rules {
		id := e.group.Rules[i].ID
		for before, after := range alert.Pairs(e.before.alerts[id], e.after.alerts[id]) {
			if moves(before, after) {
				moving += weight(before, after)
			}
		}
	}
	reports := e.out
	reports.Alerts = nil
	room := maxEvaluated - reports.Size()
	rooms := map[bool]int{true: room, false: room - moving}
	e.narrow(ctx, fmt.Sprintf("wait for the next evaluation: the limit for changes of a group's alerts is %d bytes", maxEvaluated), func(_ rules.ID, before, after *alert.Alert) *alert.Alert {
		m, n := moves(before, after), weight(before, after)
		if n > rooms[m] {
			return before
		}
		rooms[m] -= n
		return after
	})
}

// giveWay is used when the ledger has no room for the changed alerts: some new alerts are left out, and others keep their
// annotations. The first attempt uses the room known to this node, the next one assumes none.
func (e *evaluation) giveWay(ctx context.Context) {
	room, limit := e.opts.Ledger.Room(e.group.Owner)
	if e.gaveWay {
		room = 0
	}
	e.gaveWay = true
	e.narrow(ctx, leftOut+limit, func(_ rules.ID, before, after *alert.Alert) *alert.Alert {
		grown := ledger.Size(after) - ledger.Size(before)
		if grown > max(0, room) {
			return withoutGrowth(before, after)
		}
		room -= grown
		return after
	})
}

const (
	leftOut = "are left out or not updated: "
	// stormBytes is the size from which the alerts of a rule count as a storm.
	stormBytes = 64 << 10
	// minStormBytes is how much of the reserve a storm gets, so that an earlier storm can't silence it altogether.
	minStormBytes = 4 << 10
)

// keepReserve leaves out the alerts of storms that would take the room which is kept for other rules. Storms that are proposed at
// the same moment may take some of it together, but none grows after that.
func (e *evaluation) keepReserve(ctx context.Context) {
	storms := map[rules.ID]int{} // the bytes that each has in the ledger
	for _, c := range e.out.Alerts {
		if sizeOf(e.after.alerts[c.Rule]) >= stormBytes {
			storms[c.Rule] = sizeOf(e.before.alerts[c.Rule])
		}
	}
	if len(storms) == 0 {
		return
	}
	room, limit := e.opts.Ledger.StormRoom(e.group.Owner)
	if e.out.Size() <= room {
		return
	}

	e.narrow(ctx, leftOut+limit, func(rule rules.ID, before, after *alert.Alert) *alert.Alert {
		grown := ledger.Size(after) - ledger.Size(before)
		if held, isStorm := storms[rule]; isStorm {
			if held >= minStormBytes && grown > max(0, room) {
				return withoutGrowth(before, after)
			}
			storms[rule] += grown
		}
		room -= grown
		return after
	})
}

func sizeOf(alerts []*alert.Alert) (bytes int) {
	for _, a := range alerts {
		bytes += ledger.Size(a)
	}
	return bytes
}

// withoutGrowth returns nil for a new alert, and a known one in its new state with its previous annotations.
func withoutGrowth(before, after *alert.Alert) *alert.Alert {
	if before == nil {
		return nil
	}
	same := *after
	same.Annotations = before.Annotations
	return &same
}

// LedgerFull reports whether the last evaluation of any rule has left out alerts for lack of room.
func (r *Ruler) LedgerFull() bool {
	view, _ := r.opts.Ledger.View()
	return slices.ContainsFunc(view.Groups, func(g *ledger.Group) bool {
		if !slices.ContainsFunc(g.Rules, func(report ledger.Report) bool { return strings.Contains(report.Err, leftOut) }) {
			return false
		}
		// An error may quote any text of a user.
		room, _ := r.opts.Ledger.StormRoom(g.Key.Owner)
		return room < r.opts.Templates.Bytes
	})
}

// moves reports whether an alert appears, disappears or changes its state.
func moves(before, after *alert.Alert) bool {
	if before == nil || after == nil {
		return before != after
	}
	return before.State != after.State
}

// narrow calls pick to choose the new state of each changed alert, beginning with the rules that have the fewest changes. A
// rule with alerts left in their old state reports why. Firing alerts are sent in any case, except new ones that are left
// out.
func (e *evaluation) narrow(ctx context.Context, why string, pick func(rule rules.ID, before, after *alert.Alert) *alert.Alert) {
	slices.SortStableFunc(e.out.Alerts, func(a, b ledger.Change) int { return cmp.Compare(len(a.Put)+len(a.Gone), len(b.Put)+len(b.Gone)) })
	for _, c := range e.out.Alerts {
		i := slices.IndexFunc(e.group.Rules, func(r rules.Rule) bool { return r.ID == c.Rule })
		var alerts []*alert.Alert
		left := 0
		for before, after := range alert.Pairs(e.before.alerts[c.Rule], e.after.alerts[c.Rule]) {
			picked := after
			if before != after {
				picked = pick(c.Rule, before, after)
			}
			if picked != nil {
				alerts = append(alerts, picked)
			}
			if moves(picked, after) {
				left++
			}
		}
		e.send(&e.group.Rules[i], alerts)
		if left > 0 {
			e.failed(ctx, i, fmt.Errorf("%d alerts %s", left, why))
		}
	}
	e.out.Clip()
	e.changes()
}

// send accepts the alerts of a rule, some of which are marked as sent. Other alerts that are due are sent without being
// marked.
func (e *evaluation) send(r *rules.Rule, alerts []*alert.Alert) {
	var due, rest []*alert.Alert
	for _, a := range alerts {
		if a.LastSentAt == e.at {
			due = append(due, a)
		} else {
			rest = append(rest, a)
		}
	}
	_, more := alert.Due(e.sending(), rest)
	e.after.alerts[r.ID], e.due[r.ID] = alerts, e.notices(e.group, r, append(due, more...))
}

// toSend returns all alerts to be sent.
func (e *evaluation) toSend() (all []Notice) {
	for i := range e.group.Rules {
		all = append(all, e.due[e.group.Rules[i].ID]...)
	}
	return all
}
