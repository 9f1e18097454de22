package ruler

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// A rule whose labels or expression have changed is a new rule with the name of a removed one. If the old series lasted until the
// leader ends them (removed.go), queries would find both, and joins would fail. So the new rule writes their stale markers together
// with its own samples. It finds them in the storage, since the old rule may have run in another group or on another node.
//
// A marker must not interrupt a series that another rule continues. In case of doubt, a series is left to the leader.

// replacedLookback is how long before the last evaluation of a former group its series may have their last samples. A rule may have
// failed in the end.
const replacedLookback = 5 * time.Minute

// replacement is the state of one evaluation for ending the series of an output that new rules have taken over.
type replacement struct {
	// former are the groups whose series end, and oldest is the start of the time range that is searched for them.
	former []*rules.Group
	oldest int64
	// undecided are the rules that may continue series: those of other groups, and those of this one that have no result yet.
	undecided []*rules.Rule

	// markers are the stale markers that have been neither written nor ruled out. They are nil before the storage has been read.
	markers map[labels.Labels]Sample
}

// outputsWithout returns the outputs of a group's rules, leaving out some rules.
func outputsWithout(g *rules.Group, omitted map[rules.ID]bool) map[output]bool {
	all := map[output]bool{}
	for i := range g.Rules {
		if r := &g.Rules[i]; !omitted[r.ID] {
			for _, w := range outputs(g.Owner, r) {
				all[w] = true
			}
		}
	}
	return all
}

// sharedRules returns the rules that two groups have in common. The ID of a rule depends on its name and labels, and not on its
// group. The expression counts too, since it may set labels.
func sharedRules(a, b *rules.Group) map[rules.ID]bool {
	queries := make(map[rules.ID]string, len(a.Rules))
	for i := range a.Rules {
		queries[a.Rules[i].ID] = a.Rules[i].Query()
	}

	shared := map[rules.ID]bool{}
	for i := range b.Rules {
		if r := &b.Rules[i]; queries[r.ID] == r.Query() {
			shared[r.ID] = true
		}
	}
	return shared
}

// addedOutputs returns the outputs of the rules that are new in a group since its last committed evaluation.
func (r *Ruler) addedOutputs(view *ledger.View, g *ledger.Group, read *rules.Group) map[output]bool {
	if g.At == 0 {
		return outputsWithout(read, nil)
	}

	// Each text that the group has had since then may have written samples, even if it has committed nothing.
	added := outputsWithout(read, reported(g))
	for _, removed := range view.Removed {
		if removed.Key != g.Key || removed.At != g.At {
			continue
		}
		if p := r.parse(removed.Group); p.err == nil {
			maps.Copy(added, outputsWithout(read, sharedRules(read, p.group)))
		}
	}
	return added
}

// replacements returns the outputs in which new rules of the group replace removed ones. Once the leader has ended all series of
// those, the rules no longer count as new.
func (u *runner) replacements() map[output]*replacement {
	if len(u.added) == 0 || u.opts.Last == nil {
		return nil
	}

	view, _ := u.opts.Ledger.View()
	all := map[output]*replacement{}
	for _, removed := range view.Removed {
		if removed.Marked || removed.Key.Owner != u.group.Owner {
			continue
		}
		p := u.parse(removed.Group)
		if p.err != nil {
			continue
		}

		oldest := min(removed.At, removed.Recorded()) - (p.group.QueryOffset + p.group.Interval + replacedLookback).Milliseconds()
		for w := range outputsWithout(p.group, sharedRules(u.group, p.group)) {
			if !u.added[w] {
				continue
			}
			if all[w] == nil {
				all[w] = &replacement{oldest: oldest}
			}
			all[w].former = append(all[w].former, p.group)
			all[w].oldest = min(all[w].oldest, oldest)
		}
	}
	if len(all) == 0 {
		u.added = nil
		return nil
	}

	u.addWriters(view, all)
	return all
}

// addWriters adds the current rules that write each output.
func (u *runner) addWriters(view *ledger.View, all map[output]*replacement) {
	add := func(g *rules.Group) {
		for i := range g.Rules {
			for _, w := range outputs(g.Owner, &g.Rules[i]) {
				if all[w] != nil {
					all[w].undecided = append(all[w].undecided, &g.Rules[i])
				}
			}
		}
	}
	add(u.group)

	for _, g := range view.Groups {
		if g.Key.Owner != u.group.Owner || g.Key == u.group.Key {
			continue
		}
		p := u.parse(g)
		if p.err != nil {
			continue
		}
		add(p.group)

		// If several groups have new rules of one name, it is unknown which succeeds which. To leave no gap, each ends only
		// the series of its own former text until all have been evaluated.
		for w := range outputsWithout(p.group, reported(g)) {
			if all[w] != nil {
				all[w].former = slices.DeleteFunc(all[w].former, func(former *rules.Group) bool { return former.Key != u.group.Key })
			}
		}
	}
}

// endReplaced adds stale markers for the series of replaced rules to the results that are about to be written.
func (e *evaluation) endReplaced(ctx context.Context, results []result) {
	if len(e.replaced) == 0 {
		return
	}

	// A rule that has a result continues exactly the series in it, and has ended its other ones itself.
	last := map[output]*result{}
	for i := range results {
		res := &results[i]
		for _, w := range outputs(e.group.Owner, res.rule) {
			r := e.replaced[w]
			if r == nil {
				continue
			}
			if r.markers == nil {
				r.markers = e.replacedMarkers(ctx, w, r)
			}
			for ls := range res.series.all {
				delete(r.markers, ls)
			}
			for ls := range e.before.series[res.rule.ID].all {
				// The rule's own marker has no effect if its former expression has written a value at this timestamp.
				if r.markers[ls].At == e.queryTime() {
					delete(r.markers, ls)
				}
			}
			r.undecided = slices.DeleteFunc(r.undecided, func(other *rules.Rule) bool { return other == res.rule })
			last[w] = res
		}
	}

	for w, res := range last {
		r := e.replaced[w]
		for ls, marker := range r.markers {
			if !slices.ContainsFunc(r.undecided, func(other *rules.Rule) bool { return mayWrite(other, ls) }) {
				res.samples = append(res.samples, marker)
				delete(r.markers, ls)
			}
		}
	}
}

// replacedMarkers returns a stale marker for each series whose last sample is at a timestamp of a former group. An error does not
// fail the new rule, since the next evaluation tries again.
func (e *evaluation) replacedMarkers(ctx context.Context, w output, r *replacement) map[labels.Labels]Sample {
	markers := map[labels.Labels]Sample{}
	if len(r.former) == 0 {
		return markers
	}

	ctx, cancel := context.WithTimeout(ctx, e.opts.Timeout)
	defer cancel()
	with := labels.NewBuilder(labels.EmptyLabels()).Set(model.MetricNameLabel, w.metric).Set(labels.AlertName, w.alert).Labels()
	stored, err := e.opts.Last(ctx, with, r.oldest, max(e.queryTime(), e.opts.Clock.Now().UnixMilli()))
	if err != nil {
		e.opts.Logger.Debug("Could not look for the series of replaced rules", "group", e.group.Key.String(), "series", w.String(), "err", err)
		return markers
	}

	for _, s := range stored {
		wroteIt := func(g *rules.Group) bool {
			at := s.At + g.QueryOffset.Milliseconds()
			return g.At(at) == at
		}
		if value.IsStaleNaN(s.Value) || !slices.ContainsFunc(r.former, wroteIt) || !e.scope().Contains(s.Labels.Get) {
			continue
		}

		// The old rule may have written this very timestamp, in an evaluation that the edit kept from being committed.
		markers[s.Labels] = Sample{Labels: s.Labels, At: max(e.queryTime(), s.At+1), Value: staleMarker}
	}
	return markers
}

// mayWrite reports whether the labels of a rule allow it to write a series of its output. Those of an alerting rule are templates,
// which may expand to anything.
func mayWrite(r *rules.Rule, series labels.Labels) bool {
	if r.Kind == rules.Alerting {
		return true
	}

	possible := true
	r.Labels.Range(func(l labels.Label) {
		possible = possible && series.Get(l.Name) == l.Value
	})
	return possible
}
