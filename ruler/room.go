package ruler

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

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

const (
	// leftOut is in the errors that rules report. Other nodes and releases look for it in the ledger, so it must not be reworded.
	leftOut = "are left out or not updated: "
	// reserveShare is the inverse of how much of the remaining reserve the alerts of one rule may take. It shrinks with the reserve,
	// so that not even a storm in hundreds of rules uses that up.
	reserveShare = 32
)

// claims has the bytes by which this node's pending proposals may grow the ledger, by owner. Many groups propose at the same moment.
type claims struct {
	sync.Mutex
	bytes map[string]int
}

// claimRoom replaces the claim of the evaluation, and returns the sum of the others of its owner.
func (e *evaluation) claimRoom(bytes int) (others int) {
	e.claims.Lock()
	defer e.claims.Unlock()
	others = e.claims.bytes[e.group.Owner] - e.claimed
	e.claimed = bytes
	e.claims.bytes[e.group.Owner] = others + bytes
	if others+bytes == 0 {
		delete(e.claims.bytes, e.group.Owner)
	}
	return others
}

// growth returns the bytes that the changed alerts add to the ledger.
func (e *evaluation) growth() (bytes int) {
	for _, c := range e.out.Alerts {
		bytes += sizeOf(e.after.alerts[c.Rule]) - sizeOf(e.before.alerts[c.Rule])
	}
	return max(0, bytes)
}

// keepReserve leaves out the alerts that would take the room which is kept for rules with few alerts. The caller must end the claim.
func (e *evaluation) keepReserve(ctx context.Context) {
	growth := e.growth()
	if growth == 0 {
		return
	}
	pending := e.claimRoom(growth)
	unreserved, limit := e.opts.Ledger.StormRoom(e.group.Owner)
	unreserved -= pending
	if growth <= unreserved {
		return
	}

	reserve := e.opts.Ledger.Reserve(e.group.Owner)
	held := map[rules.ID]int{}
	for _, c := range e.out.Alerts {
		held[c.Rule] = sizeOf(e.before.alerts[c.Rule])
	}
	e.narrow(ctx, leftOut+limit, func(rule rules.ID, before, after *alert.Alert) *alert.Alert {
		grown := ledger.Size(after) - ledger.Size(before)
		hasFewAlerts := held[rule] == 0 || held[rule]+grown <= reserve/reserveShare
		switch {
		case grown <= max(0, unreserved):
			unreserved -= grown
		case hasFewAlerts:
			reserve -= grown
		default:
			return withoutGrowth(before, after)
		}
		held[rule] += grown
		return after
	})
	e.claimRoom(e.growth())
}

// giveWay is used when the ledger has no room for the changed alerts: some new alerts are left out, and others keep their
// annotations. The first attempt uses the room known to this node, the next one assumes none.
func (e *evaluation) giveWay(ctx context.Context) {
	e.keepReserve(ctx) // Another node has been faster.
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
