package alertmanager

import (
	"time"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

// reload applies a new setup, if there is one. Lanes keep their timers and their members, so no end that is due is lost.
func (d *dispatcher) reload(now time.Time) {
	old, next := d.board.setup, d.wanted
	if next == old {
		return
	}
	d.board.setSetup(next)
	d.rules = &ownAlerts{setup: next, alerting: d.cluster.Alerting, missing: d.rules.missing}
	d.swept = time.Time{}
	if next.config == old.config {
		return
	}

	d.moveLanes(successors(old.config, next.config))

	// Routing takes the mark from the members that still belong to their lanes.
	for _, l := range d.lanes {
		l.former = make(map[state.Hash]bool, len(l.members))
		for id := range l.members {
			l.former[id] = true
		}
	}
	for _, it := range d.board.items {
		d.route(it, now)
	}
}

// successors returns the integration that continues each one of an earlier configuration: the one with the same settings, wherever
// it is now in its receiver, or else an edited one of the same kind.
func successors(old, next *Config) map[address]*integration {
	found, taken := map[address]*integration{}, map[*integration]bool{}
	for _, continues := range []func(from, to *integration) bool{
		func(from, to *integration) bool { return from.settings == to.settings },
		func(from, to *integration) bool { return from.position == to.position },
	} {
		for name, list := range old.receivers {
			for _, from := range list {
				for _, to := range next.receivers[name] {
					if found[from.address] == nil && !taken[to] && from.Name() == to.Name() && continues(from, to) {
						found[from.address], taken[to] = to, true
					}
				}
			}
		}
	}

	// A receiver may also have been renamed.
	added := map[[2]string]*integration{}
	for name, list := range next.receivers {
		for _, to := range list {
			if old.receivers[name] == nil {
				added[[2]string{to.Name(), to.settings}] = to
			}
		}
	}
	for name, list := range old.receivers {
		for _, from := range list {
			if to := added[[2]string{from.Name(), from.settings}]; next.receivers[name] == nil && to != nil && !taken[to] {
				found[from.address], taken[to] = to, true
			}
		}
	}
	return found
}

// moveLanes hands each lane, with its entry in the log and its outlet, to the successor of its integration.
func (d *dispatcher) moveLanes(successors map[address]*integration) {
	outlets := map[address]*outlet{}
	for from, out := range d.outlets {
		if to := successors[from]; to != nil {
			outlets[to.address] = out
		}
	}
	d.outlets = outlets

	lanes := make(map[state.Hash]*lane, len(d.lanes))
	var moved []*state.Entry
	for _, l := range d.lanes {
		to := successors[l.to.address]
		if to == nil {
			// Its entry is an orphan for a while, in case the integration returns, unless another one would inherit it.
			if d.board.config.integration(l.to.address) != nil {
				d.setEntry(&state.Entry{Key: l.key})
			}
			for _, it := range l.members {
				l.remove(it)
			}
			continue
		}
		if to.address != l.to.address {
			entry := *d.entry(l.key)
			d.setEntry(&state.Entry{Key: l.key})
			l.key = laneKey(l.labels, l.config.routeKeys[l.routes[0]], to.address)
			entry.Key, entry.Shared = l.key, nil // The other site may still have it under the old key.
			moved = append(moved, &entry)
		}
		if to.settings != l.to.settings && l.failures > 0 { // The edit may be the correction.
			l.next = d.opts.Clock.Now()
		}
		l.to, lanes[l.key] = to, l
	}
	for _, entry := range moved { // Only now, since integrations may have swapped places.
		d.setEntry(entry)
	}
	d.lanes = lanes
}
