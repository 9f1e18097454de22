package ruler

import (
	"context"
	"maps"
	"slices"
	"time"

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
	*succession
	// former are the rules whose series end. They include the orphans, unless those must wait or have been dealt with.
	former                    []formerRule
	hasOrphans, awaitsOrphans bool
	// undecided are the rules of this group that may continue series, and have no result yet.
	undecided []*rules.Rule
	// failed is set if the series could not be read, or the markers not be written.
	failed bool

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

// replacements returns the outputs in which new rules of the group replace removed ones.
func (u *runner) replacements() map[output]*replacement {
	if len(u.added) == 0 {
		return nil
	}

	successions := u.successions()
	view, _ := u.opts.Ledger.View()
	all := map[output]*replacement{}
	for w := range u.added {
		s := successions[w]
		if s == nil {
			delete(u.added, w)
			continue
		}

		r := &replacement{succession: s, former: s.edited[u.group.Key]}
		switch endedBy := s.orphansEndedBy.Load(); {
		case len(s.orphans) == 0, endedBy != nil && endedBy != u.group:
		case s.othersEvaluated(view, u.group.Key):
			r.hasOrphans = true
			r.former = slices.Concat(r.former, s.orphans)
		default: // It is unknown which new rule succeeds which orphan, and ending a series before its successor begins leaves a gap.
			r.awaitsOrphans = true
		}
		all[w] = r
	}

	for i := range u.group.Rules {
		rule := &u.group.Rules[i]
		for _, w := range outputs(u.group.Owner, rule) {
			if r := all[w]; r != nil {
				r.undecided = append(r.undecided, rule)
			}
		}
	}
	return all
}

// finishReplacements stops the search for the series that an evaluation has ended. It is repeated only if a former rule may still
// have been running on another node.
func (u *runner) finishReplacements(e *evaluation) {
	formerHaveStopped := time.UnixMilli(e.out.Began).Sub(u.started) >= inHand
	for w, r := range e.replaced {
		if r.failed || len(r.undecided) > 0 {
			continue
		}
		if r.hasOrphans && len(r.markers) == 0 {
			r.orphansEndedBy.Store(u.group)
		}
		if formerHaveStopped && !r.awaitsOrphans {
			delete(u.added, w)
		}
	}
}

// retryReplacements is called if the samples of a rule, and thus the markers among them, could not be written.
func (e *evaluation) retryReplacements(rule *rules.Rule) {
	for _, w := range outputs(e.group.Owner, rule) {
		if r := e.replaced[w]; r != nil {
			r.failed = true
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
			mayContinue := slices.ContainsFunc(r.undecided, func(other *rules.Rule) bool { return mayWrite(other, ls) })
			if !mayContinue && !r.othersMayWrite(e.group.Key, ls) {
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

	oldest, common := r.former[0].oldest, fixedLabels(r.former[0].Rule)
	for _, former := range r.former[1:] {
		oldest = min(oldest, former.oldest)
		common = commonLabels(common, fixedLabels(former.Rule))
	}
	selected := w.selection(common)

	ctx, cancel := context.WithTimeout(ctx, e.opts.Timeout)
	defer cancel()
	stored, err := e.last(ctx, selected.with, oldest, max(e.queryTime(), e.opts.Clock.Now().UnixMilli()))
	if err != nil {
		r.failed = true
		e.opts.Logger.Debug("Could not look for the series of replaced rules", "group", e.group.Key.String(), "series", rules.Shorten(selected.String()), "err", err)
		return markers
	}

	for _, s := range stored {
		wroteIt := func(former formerRule) bool {
			at := s.At + former.group.QueryOffset.Milliseconds()
			return former.group.At(at) == at
		}
		if value.IsStaleNaN(s.Value) || !slices.ContainsFunc(r.former, wroteIt) || !e.scope().Contains(s.Labels.Get) {
			continue
		}

		// The old rule may have written this very timestamp, in an evaluation that the edit kept from being committed.
		markers[s.Labels] = Sample{Labels: s.Labels, At: max(e.queryTime(), s.At+1), Value: staleMarker}
	}
	return markers
}
