package alertmanager

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

const (
	// sweepInterval is how often all alerts are checked for what time alone changes.
	sweepInterval = time.Second
	// failingTimeout is how long a lane must have failed before its receiver is a problem.
	failingTimeout = time.Minute
	// backlogTimeout is the same for a lane that waits for its turn or its response. A robot's rate limit alone takes a minute.
	backlogTimeout = 90 * time.Second
	// orphanTimeout is how long an entry of the log is kept without a lane. Its alerts may be on their way in an import, or its
	// route may return with the next reload.
	orphanTimeout = 15 * time.Minute
)

// sweep expires and forgets alerts, removes orphaned entries of the log, and publishes the troubles of receivers.
func (d *dispatcher) sweep(now time.Time) {
	d.swept, d.expire, d.forget = now, nil, nil
	inGrace, firing := now.Sub(d.inTouch) < d.opts.Grace, 0
	for id, it := range d.board.items {
		if it.Resolved {
			if len(it.lanes) == 0 && !d.board.inhibits(it) {
				d.forgetAlert(it)
			}
			continue
		}
		if firing++; it.Rule == "" && it.EndsAt <= now.UnixMilli() && (!inGrace || it.UpdatedAt >= d.inTouch.UnixMilli()) {
			d.expire = append(d.expire, state.AlertRef{ID: id, EndsAt: it.EndsAt})
		}
	}
	d.metrics.alerts.Set(float64(firing))

	orphans := map[state.Hash]time.Time{}
	for _, log := range []map[state.Hash]*state.Entry{d.view.Log, d.log} {
		for key := range log {
			if d.lanes[key] != nil {
				continue
			}
			if orphans[key] = cmp.Or(d.orphans[key], now); now.Sub(orphans[key]) >= orphanTimeout {
				d.setEntry(&state.Entry{Key: key})
			}
		}
	}
	d.orphans = orphans
	d.troubles.Store(d.findTroubles(now))
}

// troubles are the parts of the Status that only the dispatcher knows.
type troubles struct {
	failing  []Failure
	backlogs []Backlog
}

func (d *dispatcher) findTroubles(now time.Time) *troubles {
	failing, waiting := map[address]*lane{}, map[address]int{}
	for _, l := range d.lanes {
		if l.failures == 0 {
			if !l.dueSince.IsZero() && now.Sub(l.dueSince) >= backlogTimeout {
				waiting[l.to.address]++
			}
			continue
		}
		first := failing[l.to.address]
		if now.Sub(l.failingSince) >= failingTimeout && (first == nil || l.failingSince.Before(first.failingSince)) {
			failing[l.to.address] = l
		}
	}

	t := &troubles{}
	for _, to := range slices.SortedFunc(maps.Keys(failing), address.compare) {
		t.failing = append(t.failing, Failure{Receiver: to.receiver, Integration: to.position, Since: failing[to].failingSince, Err: failing[to].err})
	}
	for _, to := range slices.SortedFunc(maps.Keys(waiting), address.compare) {
		t.backlogs = append(t.backlogs, Backlog{Receiver: to.receiver, Integration: to.position, Groups: waiting[to]})
	}
	return t
}
