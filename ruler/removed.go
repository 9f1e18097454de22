package ruler

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/assign"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/scope"
)

// The series of a removed rule end two intervals after their last sample, as in Prometheus, unless another group continues
// them by then. The ledger has only the texts of groups, so the series are found in the storage: they have a sample at one
// of the group's timestamps and none since. The leader looks for them, and retries until all stale markers are written.

const (
	// inHand is how long after its timestamp an evaluation may still be written that was running when its group left.
	inHand = 18 * time.Second
	// giveUpEnding is the age at which series are left to end by themselves.
	giveUpEnding = 24 * time.Hour
	// longestEnding is the longest time between retries.
	longestEnding = time.Minute
)

// ending is the progress of ending the series of a former group.
type ending struct {
	remaining []selection // still to be checked
	next      time.Time   // time of the next attempt, after an error
	failures  int
}

// endSeries marks series stale that no rule writes any more, while this node leads, until ctx ends.
func (r *Ruler) endSeries(ctx context.Context) {
	endings := map[uint64]*ending{}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		view, _ := r.opts.Ledger.View()
		begins := view.Version < ledger.OutagesVersion // The ledger is new, or from release 0.1.0: former groups are kept from now on.
		if len(view.Removed) == 0 && !begins || !r.leads() {
			clear(endings)
			continue
		}
		c := &ledger.Settle{}
		reached := sync.OnceValue(func() map[output]int64 { return r.reached(view) })
		for _, l := range view.Removed {
			age := r.opts.Clock.Since(time.UnixMilli(l.At)).Abs()
			switch {
			case l.Marked && age > inheritable, age > giveUpEnding:
				c.Forget = append(c.Forget, l.Edit)
				delete(endings, l.Edit)
			case !l.Marked && r.end(ctx, view, l, endings, reached):
				c.Marked = append(c.Marked, l.Edit)
			}
		}
		if len(c.Marked)+len(c.Forget) == 0 && !begins {
			continue
		}
		if _, err := r.change(ctx, &ledger.Command{Settle: c}); err != nil && ctx.Err() == nil {
			r.opts.Logger.Warn("Could not record that the series of removed rules are stale; retrying", "err", err)
		}
	}
}

func (r *Ruler) leads() bool {
	return slices.ContainsFunc(r.opts.Cluster.Members(), func(m assign.Member) bool { return m.ID == r.opts.Self && m.Leading })
}

// output selects the series that a rule writes: those of a metric, or those of an alert, in the scope of an owner.
type output struct{ owner, metric, alert string }

func outputs(owner string, r *rules.Rule) []output {
	if r.Kind == rules.Recording {
		return []output{{owner: owner, metric: r.Name}}
	}
	return []output{{owner, alert.SeriesName, r.Name}, {owner, alert.ForSeriesName, r.Name}}
}

// selection is the series of an output that have some labels.
type selection struct {
	output
	with labels.Labels // including the metric name
}

func (w output) selection(with labels.Labels) selection {
	all := labels.NewBuilder(with).Set(model.MetricNameLabel, w.metric)
	if w.alert != "" {
		all.Set(labels.AlertName, w.alert)
	}
	return selection{w, all.Labels()}
}

// String returns the selector of the series.
func (s selection) String() string {
	var matchers []string
	s.with.Range(func(l labels.Label) {
		matchers = append(matchers, labels.MustNewMatcher(labels.MatchEqual, l.Name, l.Value).String())
	})
	return "{" + strings.Join(matchers, ",") + "}"
}

// reached returns, for each output, the timestamp that all groups writing it have passed.
func (r *Ruler) reached(view *ledger.View) map[output]int64 {
	all := map[output]int64{}
	for _, g := range view.Groups {
		p := r.parse(g)
		if p.err != nil {
			continue // It is not evaluated.
		}
		for i := range p.group.Rules {
			for _, w := range outputs(g.Key.Owner, &p.group.Rules[i]) {
				at := min(g.At, g.Recorded()) - p.group.QueryOffset.Milliseconds()
				if before, ok := all[w]; ok {
					at = min(at, before)
				}
				all[w] = at
			}
		}
	}
	return all
}

// end reports whether all series that ended with a group are marked stale.
func (r *Ruler) end(ctx context.Context, view *ledger.View, l *ledger.RemovedGroup, endings map[uint64]*ending, reached func() map[output]int64) bool {
	p := r.parse(l.Group)
	user, ok := r.user(l.Key.Owner)
	if p.err != nil || !ok { // The series end by themselves.
		return true
	}
	ctx = scope.WithUser(ctx, user)
	e := endings[l.Edit]
	if e == nil {
		e = &ending{remaining: r.ended(view, l, p.group)}
		endings[l.Edit] = e
	}
	if time.Now().Before(e.next) {
		return false
	}
	var failed error
	e.remaining = slices.DeleteFunc(e.remaining, func(w selection) bool {
		if failed != nil {
			return false
		}
		var done bool
		done, failed = r.markEnded(ctx, p.group, l.At, w, reached())
		return done
	})
	if failed != nil && ctx.Err() == nil {
		r.opts.Logger.Warn("Could not mark the series of removed rules stale; retrying", "group", l.Key.String(), "err", failed)
		e.failures++
		e.next = time.Now().Add(backoff.Policy{Initial: every, Max: longestEnding}.Delay(e.failures))
	}
	return len(e.remaining) == 0
}

// ended returns the series of rules that were removed from the group or have another expression now. All rules count
// if the group has changed between local and global, since their results have other labels then.
func (r *Ruler) ended(view *ledger.View, l *ledger.RemovedGroup, read *rules.Group) []selection {
	there := map[rules.ID]string{}
	if g := view.Group(l.Key); g != nil && g.Mode.IsGlobal() == l.Mode.IsGlobal() {
		if p := r.parse(g); p.err == nil {
			for i := range p.group.Rules {
				there[p.group.Rules[i].ID] = p.group.Rules[i].Query()
			}
		}
	}
	all := map[output]selection{}
	for i := range read.Rules {
		if rule := &read.Rules[i]; there[rule.ID] != rule.Query() {
			for _, w := range outputs(l.Key.Owner, rule) {
				with := fixedLabels(rule)
				if earlier, ok := all[w]; ok {
					with = commonLabels(with, earlier.with)
				}
				all[w] = w.selection(with)
			}
		}
	}
	return slices.Collect(maps.Values(all))
}

// markEnded marks the series stale that have a sample of the group, last evaluated at that time, and none since. It returns
// false while more may still be written.
func (r *Ruler) markEnded(ctx context.Context, g *rules.Group, at int64, what selection, reached map[output]int64) (done bool, err error) {
	interval, offset := g.Interval.Milliseconds(), g.QueryOffset.Milliseconds()
	until := at - offset + 2*interval
	early := func(until int64) bool {
		by, ok := reached[what.output]
		return ok && by < until || r.opts.Clock.Since(time.UnixMilli(until+offset)) < inHand
	}
	if early(until) {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.opts.Timeout)
	defer cancel()
	found, err := r.opts.Queries.Query(ctx, fmt.Sprintf("timestamp(%s)", what), until)
	if err != nil {
		return false, err
	}
	last := map[int64][]labels.Labels{} // series by the timestamp of their last sample
	for _, s := range found {
		if t := int64(math.Round(s.F * 1000)); g.At(t+offset) == t+offset {
			last[t] = append(last[t], s.Metric)
			until = max(until, t+2*interval)
		}
	}
	if early(until) { // The evaluation was written, but not committed.
		return false, nil
	}
	var markers []Sample
	for t, series := range last {
		now := r.opts.Clock.Now().UnixMilli()
		newer, err := r.opts.Queries.Query(ctx, fmt.Sprintf("count_over_time(%s[%dms])", what, now-t-1), now)
		if err != nil {
			return false, err
		}
		goOn := make(map[uint64]bool, len(newer))
		for _, s := range newer {
			goOn[what.of(s.Metric).Hash()] = true
		}
		for _, ls := range series {
			if ls = what.of(ls); !goOn[ls.Hash()] && scope.Of(ctx).Contains(ls.Get) {
				markers = append(markers, Sample{Labels: ls, At: t + 2*interval, Value: staleMarker})
			}
		}
	}
	if len(markers) > 0 {
		err = r.opts.Append(ctx, markers)
	}
	return err == nil, err
}

// of returns the labels of a series from those that the function in the query leaves.
func (w output) of(ls labels.Labels) labels.Labels {
	return labels.NewBuilder(ls).Set(model.MetricNameLabel, w.metric).Labels()
}
