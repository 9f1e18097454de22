package ruler

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// maxEvaluated limits the size of a group's evaluation in a command, in bytes. The rest is reserved for reports about alerts
	// that have to wait.
	maxEvaluated = MaxCommand - 2<<20
	// leftOut is in the errors that rules report. Other nodes and releases look for it in the ledger, so it must not be reworded.
	leftOut = "are left out or not updated: "
	// reserveShare is the inverse of how much of the remaining reserve the alerts of one rule may take. It shrinks with the reserve,
	// so that not even a storm in hundreds of rules uses that up.
	reserveShare = 32
)

// commit proposes an evaluation, and sends the alerts that are due. It retries until the result is known, and returns false
// if this runner is no longer responsible for the group.
func (u *runner) commit(ctx context.Context, e *evaluation) bool {
	// The changes of alerts must fit into one command, and leave room in the ledger for the alerts of other rules.
	e.fitCommand(ctx)
	reserved := &reservation{all: &u.reservations, owner: u.group.Owner}
	defer reserved.resize(0)
	e.keepReserve(ctx, reserved)

	wasFull := false
	for failures := 1; ; failures++ {
		verdict, err := u.propose(ctx, u.due(u.group, e.at), &e.out)
		switch {
		case err != nil:
			// It may have been committed. Then the next verdict is Done, since no other node has the lease.

		case verdict == ledger.Full:
			// Another node has taken the room first.
			u.opts.Logger.Warn("No room for all alerts of a rule group; leaving out new ones", "group", u.group.Key.String(), "at", time.UnixMilli(e.at).UTC())
			e.keepReserve(ctx, reserved)
			e.fitLedger(ctx, wasFull)
			wasFull = true

		case verdict == ledger.Done && u.adoptNewer(ctx, e):
			return true

		case verdict == ledger.Taken || verdict == ledger.Done:
			// Only now is the new state acted on, so a node that has lost its lease sends nothing.
			u.at, u.deferred, u.state = e.at, e.out.Deferred, e.after
			if !e.out.Paused {
				u.backup = 0
				u.notify(e.due)
			}
			return true

		default:
			u.logStop(verdict)
			return false
		}

		if !backoff.Sleep(ctx, retryBackoff.Delay(failures)) {
			return false
		}
	}
}

// commitDeferred is commit for the progress of deferred recording rules.
func (u *runner) commitDeferred(ctx context.Context, out *ledger.Evaluated) bool {
	for failures := 1; ; failures++ {
		switch verdict, err := u.propose(ctx, time.Time{}, out); {
		case err != nil:
		case verdict == ledger.Done:
			u.deferred = out.Deferred
			return true
		default:
			u.logStop(verdict)
			return false
		}
		if !backoff.Sleep(ctx, retryBackoff.Delay(failures)) {
			return false
		}
	}
}

func (u *runner) logStop(verdict ledger.Verdict) {
	u.opts.Logger.Info("Stopped evaluating a rule group: it was assigned to another node, or it has changed", "group", u.group.Key.String(), "err", string(verdict))
}

// applyTimeout is how long a node may take to apply all committed commands.
const applyTimeout = 10 * time.Second

// adoptNewer is called if an evaluation was committed before. It reports whether this node did so before a restart, with newer
// state: then the runner continues from that state. Otherwise it was this very evaluation, whose answer was lost.
func (u *runner) adoptNewer(ctx context.Context, e *evaluation) bool {
	ctx, cancel := context.WithTimeout(ctx, applyTimeout)
	defer cancel()
	for {
		view, changed := u.opts.Ledger.View()
		switch g := view.Group(u.group.Key); {
		case g == nil || g.Lease != u.lease || g.Edit != u.edit || g.At == e.at:
			return false // The next proposal tells which node has the group.
		case g.At > e.at:
			u.at, u.deferred, u.backup = g.At, g.Deferred, g.Restored
			u.state = groupState{alerts: maps.Clone(g.Alerts), series: e.after.series, continueFrom: continuing(g)}
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// computeChanges stores in out how the alerts differ from the previous ones.
func (e *evaluation) computeChanges() {
	e.out.Alerts = nil
	for i := range e.group.Rules {
		id := e.group.Rules[i].ID
		if c, ok := ledger.Changes(e.before.alerts[id], e.after.alerts[id]); ok {
			c.Rule = id
			e.out.Alerts = append(e.out.Alerts, c)
		}
	}
}

// fitCommand reduces the evaluation to the size that can be proposed. Alerts that don't fit stay as they were, and the next
// evaluation tries again. Changes that only mark alerts as sent, or update their values, are left out first.
func (e *evaluation) fitCommand(ctx context.Context) {
	e.out.Clip()
	e.computeChanges()
	if e.out.Size() <= maxEvaluated {
		return
	}

	// Changes of state get the room first, and other changes get what these leave.
	weight := func(before, after *alert.Alert) int { return ledger.Size(cmp.Or(after, before)) }
	stateBytes := 0
	for i := range e.group.Rules {
		id := e.group.Rules[i].ID
		for before, after := range alert.Pairs(e.before.alerts[id], e.after.alerts[id]) {
			if changesState(before, after) {
				stateBytes += weight(before, after)
			}
		}
	}
	reports := e.out
	reports.Alerts = nil
	room := maxEvaluated - reports.Size()
	rooms := map[bool]int{true: room, false: room - stateBytes}

	e.filterChanges(ctx, fmt.Sprintf("wait for the next evaluation: the limit for changes of a group's alerts is %d bytes", maxEvaluated), func(_ rules.ID, before, after *alert.Alert) *alert.Alert {
		m, n := changesState(before, after), weight(before, after)
		if n > rooms[m] {
			return before
		}
		rooms[m] -= n
		return after
	})
}

// reservations has the bytes by which this node's pending proposals may grow the ledger, by owner. Many groups propose at the same
// moment, and the ledger knows of none of them yet.
type reservations struct {
	sync.Mutex
	bytes map[string]int
}

// reservation is the part of one commit in reservations.
type reservation struct {
	all   *reservations
	owner string
	bytes int
}

// resize changes the reservation, and returns the sum of the others of its owner.
func (r *reservation) resize(bytes int) (others int) {
	r.all.Lock()
	defer r.all.Unlock()
	others = r.all.bytes[r.owner] - r.bytes
	r.bytes = bytes
	r.all.bytes[r.owner] = others + bytes
	if others+bytes == 0 {
		delete(r.all.bytes, r.owner)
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

// keepReserve leaves out the alerts that would take the room which is kept for rules with few alerts. It reserves room for the rest.
func (e *evaluation) keepReserve(ctx context.Context, reserved *reservation) {
	growth := e.growth()
	if growth == 0 {
		return
	}

	// Usually all changes fit without the reserve, even after the other proposals of this node.
	pending := reserved.resize(growth)
	unreserved, limit := e.opts.Ledger.StormRoom(e.group.Owner)
	unreserved -= pending
	if growth <= unreserved {
		return
	}

	// Otherwise only a rule with few alerts may grow into the reserve.
	reserve := e.opts.Ledger.Reserve(e.group.Owner)
	held := map[rules.ID]int{}
	for _, c := range e.out.Alerts {
		held[c.Rule] = sizeOf(e.before.alerts[c.Rule])
	}
	e.filterChanges(ctx, leftOut+limit, func(rule rules.ID, before, after *alert.Alert) *alert.Alert {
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
	reserved.resize(e.growth())
}

// fitLedger is called when the ledger has no room for the changed alerts. Some new alerts are left out, and others keep their
// annotations. It uses the room that this node knows of, unless that has proved wrong before: then it assumes none.
func (e *evaluation) fitLedger(ctx context.Context, failedBefore bool) {
	room, limit := e.opts.Ledger.Room(e.group.Owner)
	if failedBefore {
		room = 0
	}
	e.filterChanges(ctx, leftOut+limit, func(_ rules.ID, before, after *alert.Alert) *alert.Alert {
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

// changesState reports whether an alert appears, disappears or changes its state.
func changesState(before, after *alert.Alert) bool {
	if before == nil || after == nil {
		return before != after
	}
	return before.State != after.State
}

// filterChanges calls pick to choose the new state of each changed alert, beginning with the rules that have the fewest changes. A
// rule with alerts left in their old state reports why. Firing alerts are sent in any case, except new ones that are left
// out.
func (e *evaluation) filterChanges(ctx context.Context, why string, pick func(rule rules.ID, before, after *alert.Alert) *alert.Alert) {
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
			if changesState(picked, after) {
				left++
			}
		}

		e.acceptFiltered(c.Rule, alerts)
		if left > 0 {
			e.reportError(ctx, i, fmt.Errorf("%d alerts %s", left, why))
		}
	}
	e.out.Clip()
	e.computeChanges()
}

// acceptFiltered is acceptAlerts for the outcome of filterChanges, in which some alerts are already marked as sent. Other alerts
// that are due are sent without being marked.
func (e *evaluation) acceptFiltered(id rules.ID, alerts []*alert.Alert) {
	var due, rest []*alert.Alert
	for _, a := range alerts {
		if a.LastSentAt == e.at {
			due = append(due, a)
		} else {
			rest = append(rest, a)
		}
	}
	_, more := alert.Due(e.sending(), rest)
	e.after.alerts[id], e.due[id] = alerts, append(due, more...)
}
