package ruler

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/barograph-db/barograph/ruler/assign"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

const (
	// every is how often the leader checks the assignments while the members stay the same.
	every = time.Second
	// evenEvery is how often loads are evened out.
	evenEvery = time.Minute
	// stalled is how long a node may evaluate none of its overdue groups before they are reassigned. It comes on top of
	// the time for retries of failed evaluations: otherwise no node would ever finish one, and alerts would expire.
	stalled = 30 * time.Second
)

// watch is the leader's view of the nodes that evaluate groups.
type watch struct {
	seen   map[rules.Key]progress
	moved  map[string]time.Time // when a node last made progress or got a group
	evened time.Time            // when loads were last evened out, or the start of this leadership
}

// progress of a group: its last timestamp, its first deferred one, and the lease of its evaluations.
type progress struct {
	at, deferred int64
	lease        uint64
}

// lead assigns groups to nodes and tracks outages while this node is the leader, until ctx ends.
func (r *Ruler) lead(ctx context.Context) {
	var watching sync.WaitGroup
	watching.Go(func() { r.watchArrivals(ctx) })
	defer watching.Wait()
	var w *watch
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		view, _ := r.opts.Ledger.View()
		seen := r.opts.Cluster.Members()
		if r.leads() {
			if w == nil {
				w = &watch{seen: map[rules.Key]progress{}, moved: map[string]time.Time{}, evened: r.opts.Clock.Now()}
			}
			members := w.stalls(r, view, seen)
			r.avoidUnconfigured(view, members)
			r.distribute(ctx, view, members, w.mayEven(r.opts.Clock.Now()))
		} else {
			w = nil
		}
		if !r.awaitMembers(ctx, seen, tick.C) {
			return
		}
	}
}

// awaitMembers waits until the members differ from those seen, or for a tick. It returns false if ctx ends first.
func (r *Ruler) awaitMembers(ctx context.Context, seen []assign.Member, tick <-chan time.Time) bool {
	for ctx.Err() == nil {
		// Most changes of a cluster leave its members as they are, and are not worth a pass over all groups.
		changed := r.opts.Cluster.Changed()
		if !slices.Equal(r.opts.Cluster.Members(), seen) {
			return true
		}

		select {
		case <-changed:
		case <-tick:
			return true
		case <-ctx.Done():
		}
	}
	return false
}

// mayEven reports whether it is time to even out loads.
func (w *watch) mayEven(now time.Time) bool {
	if now.Sub(w.evened) < evenEvery {
		return false
	}
	w.evened = now
	return true
}

// stalls marks members that have not evaluated any of their overdue groups for long.
func (w *watch) stalls(r *Ruler, view *ledger.View, members []assign.Member) []assign.Member {
	now := r.opts.Clock.Now()
	allowed := map[string]time.Duration{} // time without progress, for nodes with overdue groups
	waiting := !r.goesOn(view, now.UnixMilli())
	for _, g := range view.Groups {
		if p := (progress{g.At, g.Deferred, g.Lease}); w.seen[g.Key] != p {
			w.seen[g.Key] = p
			w.moved[g.Node] = now
		}
		p, most := r.parse(g), r.opts.RetryTimeout+stalled
		if g.Mode.IsGlobal() { // Another node would wait just as long for a slow region, both in recall and in the evaluation.
			most += 2 * r.opts.Timeout
		}
		if p.err == nil && g.Begun() != 0 && now.Sub(r.due(p.group, p.group.Next(g.Begun()))) > most {
			allowed[g.Node] = min(most, cmp.Or(allowed[g.Node], most))
		}
	}
	members = slices.Clone(members)
	for i := range members {
		m := &members[i]
		if _, ok := w.moved[m.ID]; !ok || waiting {
			w.moved[m.ID] = now
		}
		most, due := allowed[m.ID]
		m.Stalled = m.Stalled || due && now.Sub(w.moved[m.ID]) > most
	}
	return members
}

// distribute proposes the next assignment, if anything has to change.
func (r *Ruler) distribute(ctx context.Context, view *ledger.View, members []assign.Member, even bool) {
	var groups []assign.Group
	for _, g := range view.Groups {
		p := r.parse(g)
		load := 0.0
		if p.err == nil {
			load = g.Cost / p.group.Interval.Seconds()
		}
		groups = append(groups, assign.Group{Key: g.Key, Node: g.Node, Load: load})
	}
	changes := assign.Next(groups, members, even)
	if len(changes) == 0 {
		return
	}
	byNode := map[string][]rules.Key{}
	for _, c := range changes {
		byNode[c.Node] = append(byNode[c.Node], c.Key)
	}
	a := &ledger.Assign{Lease: view.Lease + 1, At: r.opts.Clock.Now().UnixMilli()}
	for _, m := range members {
		if keys := byNode[m.ID]; len(keys) > 0 {
			a.Nodes = append(a.Nodes, ledger.Assignment{Node: m.ID, Groups: keys})
		}
	}
	if _, err := r.change(ctx, &ledger.Command{Assign: a}); err != nil {
		if ctx.Err() == nil {
			r.opts.Logger.Warn("Could not assign rule groups to nodes; retrying", "err", err)
		}
		return
	}
	r.metrics.assignments.Inc()
	r.opts.Logger.Info("Assigned rule groups to nodes", "groups", len(changes), "lease", a.Lease)
}
