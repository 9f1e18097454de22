package ruler

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/arrival"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// A promoted standby has the samples of its former primary, but not the ledger. Two steps bring it into the state of a cluster that
// has just restarted:
//
//  1. The leader records an outage that begins at the other cluster's last evaluations.
//  2. Before a group waits for the samples of that outage, it commits the other cluster's alerts (forstate.go) in place of any
//     that it has from an earlier time as the primary. Its recording rules are deferred from their last results on.

// Takeover is the moment when a cluster began to evaluate rules in place of another one. It is zero if there was none.
type Takeover struct {
	At    int64 // Unix milliseconds
	Until int64 // the time up to which it has the other cluster's samples
}

const (
	// inheritance is how long after a takeover a group may first be assigned and still continue the other cluster's alerts.
	inheritance = time.Hour
	// assignmentTimeout is how soon after the start of a promoted cluster its groups are assigned. Later ones have been added since.
	assignmentTimeout = time.Minute
	// resultDelay is how long after its timestamp the result of a rule is usually stored.
	resultDelay = arrives + 2*time.Second
)

// concerns reports whether a group continues the other cluster's alerts when it is evaluated next.
func (t *Takeover) concerns(evaluated, since int64) bool {
	return evaluated < t.At && since < t.At+inheritance.Milliseconds()
}

// evaluated returns the time up to which this cluster has the results of the other cluster's rules.
func (t *Takeover) evaluated() int64 { return min(t.Until, t.At) - resultDelay.Milliseconds() }

// outageIn returns the outage that stands for the takeover, or nil if the ledger has none.
func (t *Takeover) outageIn(v *ledger.View) *ledger.Outage {
	if i := slices.IndexFunc(v.Outages, func(o ledger.Outage) bool { return o.Begin < t.At && t.At <= o.End }); i >= 0 {
		return &v.Outages[i]
	}
	return nil
}

// unrecorded reports whether the leader has yet to record the takeover. A ledger that is empty long afterwards has been reset.
func (t *Takeover) unrecorded(v *ledger.View, now int64) bool {
	reset := v.Alive.At == 0 && now >= t.At+inheritance.Milliseconds()
	return v.Alive.At < t.At && t.outageIn(v) == nil && !reset
}

// record returns the next command towards recording the takeover as an outage.
func (t *Takeover) record(v *ledger.View, a arrival.Report) *ledger.Command {
	if waiting := v.Waiting(); waiting != nil { // The cluster became a standby during that wait.
		abandoned := *waiting
		abandoned.Over = abandoned.End
		return &ledger.Command{Outage: &abandoned}
	}
	return &ledger.Command{Outage: &ledger.Outage{Begin: t.evaluated(), End: max(t.At, a.Newest), Promotion: true}}
}

// takeOver commits the state in which the other cluster has left the group, if that is still to be done. It returns false if the
// runner has to stop.
func (u *runner) takeOver(ctx, all context.Context) bool {
	t := &u.opts.Takeover
	if !t.concerns(u.at, u.since) || u.backup != 0 {
		return true
	}
	if !u.await(ctx, u.mayTakeOver) {
		return false
	}

	// The ledger may have been out of date when the runner was created.
	u.catchUp()
	view, _ := u.opts.Ledger.View()
	g := view.Group(u.group.Key)
	if g == nil || !t.concerns(u.at, u.since) {
		return true
	}

	// The other cluster's alerts may have ended since, so a group that was added later continues only those that it finds.
	if o := t.outageIn(view); g.At == 0 && (o == nil || g.Since > o.End+assignmentTimeout.Milliseconds()) {
		u.state.alerts = g.Alerts
		return true
	}

	// The inherited alerts are committed as changes of those that the ledger has, which the runner has already dropped.
	e := u.newEvaluation(modeInherit, u.since)
	defer u.finish(e)
	e.before.alerts = g.Alerts
	if !e.turn.acquire(ctx) {
		return false
	}
	ctx = u.authorize(ctx, e)
	e.run(ctx)
	if records(u.group) && !e.out.Paused {
		e.out.Deferred = u.group.Next(e.lastRecorded(ctx))
	}
	e.turn.release()
	e.out.Cost = e.turn.cost
	return ctx.Err() == nil && u.commit(all, e)
}

// lastRecorded returns the time after which the group's recording rules continue. The other cluster may have been behind, for
// example because it was still waiting for senders, so this looks for their newest results.
func (e *evaluation) lastRecorded(ctx context.Context) int64 {
	t, offset, interval := &e.opts.Takeover, e.group.QueryOffset.Milliseconds(), e.group.Interval.Milliseconds()
	oldest := e.at - e.opts.CatchUp.Milliseconds()
	if t.evaluated() <= oldest {
		return oldest
	}

	newest := int64(0)
	for _, r := range e.group.Rules {
		if r.Kind != rules.Recording || newest >= t.evaluated()-interval {
			continue
		}
		err := e.retry(ctx, e.retryDeadline, func(ctx context.Context) error {
			results, err := e.last(ctx, labels.FromStrings(model.MetricNameLabel, r.Name), oldest-offset, t.Until-offset)
			for _, s := range results {
				newest = max(newest, s.At+offset)
			}
			return err
		})
		if err != nil {
			return t.evaluated()
		}
	}

	if newest == 0 {
		return t.evaluated()
	}
	// Newer samples may belong to an unfinished evaluation, or to another writer.
	return min(newest, t.evaluated())
}

// mayTakeOver reports whether the ledger has the takeover and the group's current text. Rule files that the ledger rejects are
// awaited no longer than the samples of the outage.
func (u *runner) mayTakeOver(v *ledger.View, now time.Time) bool {
	if u.opts.Takeover.unrecorded(v, now.UnixMilli()) || !u.isTold(v, now.UnixMilli()) {
		return false
	}
	return v.Digests[u.opts.Self] == u.settings.Load().digest || u.mayRun(v, now)
}

// ForgetAlerts removes all alerts from the ledger of a cluster that has become a standby, without resolving them. No node may be
// evaluating rules. It does nothing if there are no alerts.
func (r *Ruler) ForgetAlerts(ctx context.Context) error {
	view, _ := r.opts.Ledger.View()
	var empty []ledger.Evaluated
	for _, g := range view.Groups {
		if len(g.Alerts) > 0 { // The ledger drops the alerts of the rules that an evaluation does not report on.
			empty = append(empty, ledger.Evaluated{
				Owner: g.Key.Owner, Namespace: g.Key.Namespace, Name: g.Key.Name, Lease: g.Lease, Edit: g.Edit,
				At: g.At + 1, Began: g.Began, Cost: g.Cost,
			})
		}
	}

	for batch := range slices.Chunk(empty, maxBatch) {
		if _, err := r.change(ctx, &ledger.Command{Evaluated: batch}); err != nil {
			return fmt.Errorf("forget the alerts of rules: %w", err)
		}
	}
	return nil
}
