package ruler

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/arrival"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// outage is how late an evaluation must be for samples of the time before to be considered missing, if the ledger does not
// record outages. A failover takes some seconds.
const outage = time.Minute

// runner evaluates one version of a group under one lease.
type runner struct {
	*Ruler
	group *rules.Group
	env   *groupEnv
	lease uint64
	edit  uint64
	fresh bool // the last evaluation was by another node, or by this one before a restart

	at         int64      // last committed timestamp, 0 for none
	state      groupState // after that timestamp
	since      int64      // time after which timestamps begin
	backup     int64      // see ledger.Group.Restored
	lastResend time.Time  // see resendIfDue
	// slow is the total duration of the latest evaluations in a row that each took longer than the interval.
	slow time.Duration
	// cheap is set if the last evaluation was; see turns.go.
	cheap bool

	// forced has the labels of the owner's scope at the last evaluation; it is nil before the first. Alerting rules skip the
	// timestamps up to relabelled.
	forced     *labels.Labels
	relabelled int64

	labelCheck labelCheck
	unwritable unwritable

	// added has the outputs of the group's new rules, for as long as they may have to end the series of removed ones.
	added   map[output]bool
	started time.Time

	// backfilled is the time up to which skipped timestamps have been backfilled at an active site. It is 0 before that is known.
	backfilled int64
	// lacked is when an evaluation last found that such a site has samples to copy.
	lacked time.Time
	// promotionBackfilled is set once nothing is left to record for the time of a promotion.
	promotionBackfilled bool

	deferred int64 // see ledger.Group.Deferred
	// recorders is the result of inputGroups for the groups that shape identifies, and inputs has their progress.
	recorders []*rules.Group
	shape     <-chan struct{}
	inputs    map[rules.Key]position
}

// newRunner continues at the ledger's last timestamp. before is the runner of the group's previous text, if it ran on this
// node.
func (r *Ruler) newRunner(g *ledger.Group, p *parsed, before *runner) *runner {
	u := &runner{
		Ruler: r, group: p.group, lease: g.Lease, edit: g.Edit, at: g.At, since: g.Since, backup: g.Restored, deferred: g.Deferred,
		env:        r.newGroupEnv(p.group, p.settings.ExternalLabels),
		state:      groupState{alerts: maps.Clone(g.Alerts), series: map[rules.ID]seriesSet{}, continueFrom: continuing(g)},
		labelCheck: labelCheck{label: p.settings.RegionLabel, warned: map[rules.ID]bool{}},
		started:    time.Now(),
	}
	u.env.lossHolds = resumeLossHolds(g.Rules, r.opts.Clock.Now())
	u.cheap = g.At != 0 && wasCheap(g.Mode, min(g.Cost, g.Seconds), g.Seconds)

	// The state that is only in memory survives an edit of the group.
	if before != nil {
		u.state.series, u.state.unwritten = before.state.series, before.state.unwritten
		u.forced, u.relabelled = before.forced, before.relabelled
		u.env.account, u.backfilled, u.lacked = before.env.account, before.backfilled, before.lacked
		u.unwritable, u.promotionBackfilled = before.unwritable, before.promotionBackfilled
		maps.Copy(u.env.lossHolds, before.env.lossHolds)
		u.env.account.keep(u.group.Rules, u.state.series) // Removed rules make room for new ones.
	}

	// After a promotion, any state in the ledger dates from before the other cluster was the primary.
	if t := &r.opts.Takeover; t.concerns(u.at, u.since) {
		u.since, u.deferred, u.state.alerts = max(u.since, t.At), 0, map[rules.ID][]*alert.Alert{}
	}
	u.fresh = before == nil || before.fresh || before.lease != g.Lease
	return u
}

// continuing returns groupState.continueFrom as the ledger has it.
func continuing(g *ledger.Group) map[rules.ID]int64 {
	all := map[rules.ID]int64{}
	for i := range g.Rules {
		if r := &g.Rules[i]; r.Continues != 0 {
			all[r.ID] = r.Continues
		}
	}
	return all
}

// run evaluates until ctx ends. An evaluation that has finished by then is still committed and its alerts are sent, until
// all ends: no other node would send them before they are due again.
func (u *runner) run(ctx, all context.Context) {
	if !u.takeOver(ctx, all) {
		return
	}
	for u.await(ctx, u.mayRun) {
		u.catchUp()
		now := u.opts.Clock.Now().UnixMilli()
		back := max(u.at, u.since) > now+setBack.Milliseconds()
		if back {
			u.goBack(now)
		}

		// Once a backlog has arrived, the recording rules that were deferred catch up first.
		view, _ := u.opts.Ledger.View()
		backlog := view.Waiting()
		if backlog == nil && u.deferred != 0 && u.at != 0 {
			if !u.recordDeferred(ctx, all) {
				return
			}
			continue
		}

		// Choose the next timestamp for which any rule has samples. While a backlog arrives, only alerting rules count.
		first := u.next(now)
		at := u.firstCovered(first, rules.Alerting, rules.Recording)
		if backlog != nil {
			at = u.firstCovered(at, rules.Alerting)
		}

		// Backfill until it is due, and then check that nothing has changed during the wait.
		if backlog == nil {
			u.backfillPromotion(ctx)
			u.backfillUntil(ctx, u.due(u.group, at))
		}
		if !backoff.Sleep(ctx, u.opts.Clock.Until(u.due(u.group, at))) || !u.awaitRecorded(ctx, at) {
			return
		}
		if u.opts.Clock.Until(u.due(u.group, at)) > setBack { // The clock was just set back.
			continue
		}
		if view, _ := u.opts.Ledger.View(); !u.mayRun(view, u.opts.Clock.Now()) || (view.Waiting() == nil) != (backlog == nil) {
			continue // The process was suspended, or the backlog has arrived.
		}

		// An evaluation that goes ahead of a backlog defers its recording rules.
		e := u.newEvaluation(modeRegular, at)
		e.out.Back, e.out.Deferred, e.coverage.backlog = back, u.deferred, u.deferred != 0
		if backlog != nil {
			e.coverage.backlog, e.coverage.holdBefore = true, backlog.End
			if records(u.group) {
				e.out.Deferred = cmp.Or(u.deferred, first)
			}
		}

		committed := u.evaluate(ctx, e) && u.commit(all, e)
		u.finish(e)
		if !committed {
			return
		}
		u.unwritable.observe(at, e.writeFailed)

		// The previous node may have died before it sent its alerts. Only a commit proves that this one is responsible now.
		if u.fresh {
			u.resendAlerts()
			u.fresh = false
		}
	}
}

// observe updates the metrics with a finished evaluation, and notes how expensive the group is.
func (u *runner) observe(e *evaluation, late time.Duration) {
	ruleSeconds, samples := 0.0, 0
	for i := range e.out.Rules {
		ruleSeconds += e.out.Rules[i].Seconds
		samples += e.out.Rules[i].Series
	}
	u.metrics.lateness.Observe(late.Seconds())
	u.metrics.took.Observe(e.out.Seconds)
	e.counts.interval.Set(u.group.Interval.Seconds())
	e.counts.rules.Set(float64(len(u.group.Rules)))
	e.counts.iterations.Inc()
	e.counts.lastAt.Set(float64(e.at) / 1e3)
	e.counts.lastDuration.Set(e.out.Seconds)
	e.counts.lastRules.Set(ruleSeconds)
	e.counts.lastSamples.Set(float64(samples))

	u.cheap = wasCheap(u.group.Mode, e.out.Cost, e.out.Seconds)
	if took := time.Duration(e.out.Seconds * float64(time.Second)); took > u.group.Interval {
		u.slow += took
	} else {
		u.slow = 0
	}
}

// catchUp continues from the ledger if that has advanced: a node that has just started may have begun before it had applied
// all committed commands. After an outage, evaluating a timestamp twice would give another result.
func (u *runner) catchUp() {
	view, _ := u.opts.Ledger.View()
	if g := view.Group(u.group.Key); g != nil && g.Lease == u.lease && g.Edit == u.edit && g.At > u.at {
		u.at, u.deferred, u.backup, u.state.alerts, u.state.continueFrom = g.At, g.Deferred, g.Restored, maps.Clone(g.Alerts), continuing(g)
	}
}

// setBack is how far ahead of this node's clock a group's last evaluation may be. Clocks of nodes differ, but not by that
// much.
const setBack = time.Minute

// goBack continues from the current time although the group was evaluated later, by a clock that was ahead: that of a
// machine that had just booted, for example.
func (u *runner) goBack(now int64) {
	u.opts.Logger.Warn("The last evaluation of a rule group is in the future, from a clock that ran ahead; continuing from now", "group", u.group.Key.String(),
		"evaluated", time.UnixMilli(u.at).UTC())
	u.state.alerts = alert.SetBack(u.state.alerts, u.at, u.group.Next(now))
	u.at, u.since, u.deferred = u.group.At(now), 0, 0
}

const (
	// arrives is how late a sample may arrive for rules to see it.
	arrives = arrival.Delay
	// beat is the interval at which evaluations start, each at the first multiple after it is due. So groups write and
	// propose at the same moments, on all nodes, and these are batched.
	beat = 250 * time.Millisecond
)

// due returns when the evaluation for a timestamp starts: once the samples that it queries have arrived. Other regions may
// have senders even if this one has none.
func (r *Ruler) due(g *rules.Group, at int64) time.Time {
	view, _ := r.opts.Ledger.View()
	begin := time.UnixMilli(at)
	if !view.Alive.Quiet || g.Mode.IsGlobal() {
		begin = begin.Add(max(0, arrives-g.QueryOffset))
	}
	return begin.Add(beat - 1).Truncate(beat)
}

// tooSlow reports whether to skip timestamps because the group does not keep up with its interval. Evaluations that are slow
// only because nodes died are made up for.
func (u *runner) tooSlow() bool { return u.slow > 3*max(u.group.Interval, outage) }

// next returns the next timestamp that is not skipped for being late. The wait for the samples of an outage does not make it late.
func (u *runner) next(now int64) int64 {
	last := max(u.at, u.since)
	if last == 0 {
		return u.group.Next(now)
	}
	next, first := u.group.Next(last), u.group.Next(last)
	oldest := now - u.opts.CatchUp.Milliseconds()
	for _, o := range u.outages() {
		oldest -= waitedFor(o, next, now)

		// An evaluation that the start of an outage has held up says nothing about the speed of the group.
		if last <= min(o.End, o.Begin+silent.Milliseconds()) {
			u.slow = 0
		}
	}
	if next < oldest {
		next = u.group.Next(oldest)
	}
	if passed := now - arrives.Milliseconds(); u.tooSlow() && next < passed {
		next = u.group.At(passed)
	}
	if missed := (next - first) / u.group.Interval.Milliseconds(); missed > 0 {
		counts := u.metrics.group(u.group.Key)
		counts.missed.Add(float64(missed))
		counts.iterations.Add(float64(missed))
		u.opts.Logger.Warn("Skipped evaluations of a rule group", "group", u.group.Key.String(), "missed", missed, "slow", u.tooSlow())
	}
	return next
}

// continueFrom returns the time at which another cluster had the alerts that the next evaluation continues, or 0.
func (u *runner) continueFrom() int64 {
	switch {
	case u.backup != 0:
		return u.backup
	case u.opts.Takeover.concerns(u.at, u.since):
		return u.opts.Takeover.Until
	}
	return 0
}

// notify sends the alerts of the group's rules, as far as its owner may have them at this moment.
func (u *runner) notify(alerts map[rules.ID][]*alert.Alert) {
	user, ok := u.user(u.group.Owner)
	if !ok {
		return
	}

	var all []Notice
	for i := range u.group.Rules {
		r := &u.group.Rules[i]
		all = append(all, u.notices(u.group, r, alerts[r.ID])...)
	}
	all = slices.DeleteFunc(all, func(n Notice) bool { return !containsAlert(scopeOf(user), n.Labels) })
	if len(all) > 0 {
		u.opts.Notify(all)
	}
}

// notices converts alerts to messages.
func (r *Ruler) notices(g *rules.Group, rule *rules.Rule, alerts []*alert.Alert) []Notice {
	out := make([]Notice, len(alerts))
	allRegions := len(alerts) > 0 && r.readsAllRegions(g, rule)
	for i, a := range alerts {
		out[i] = Notice{
			Labels: a.Labels, Annotations: a.Annotations, StartsAt: a.FiredAt, EndsAt: a.ValidUntil,
			Expr: rule.Query(), LinkID: LinkID(g.Owner, a.Labels), AllRegions: allRegions,
		}
		if a.ResolvedAt != 0 {
			out[i].EndsAt = a.ResolvedAt
		}
	}
	return out
}

// resendAlerts sends the committed alerts again that have been sent before.
func (u *runner) resendAlerts() {
	s := alert.Sending{At: u.at, Now: u.opts.Clock.Now().UnixMilli(), Interval: u.group.Interval, Resend: u.opts.Resend}
	outages := u.outages()

	// The other active site may have resolved the alerts that this one has merely kept through an outage.
	otherSends := u.otherSite().outlasted(outages)
	due := map[rules.ID][]*alert.Alert{}
	for id, alerts := range u.state.alerts {
		for _, a := range alerts {
			if a.LastSentAt != 0 && (!otherSends || !unconfirmed(a, outages)) {
				again := *a
				again.ValidUntil = s.Valid()
				due[id] = append(due[id], &again)
			}
		}
	}
	u.notify(due)
}

// resendIfDue repeats the alerts at the usual interval while the alerting rules are not evaluated.
func (u *runner) resendIfDue() {
	if now := u.opts.Clock.Now(); now.Sub(u.lastResend) >= u.opts.Resend {
		u.resendAlerts()
		u.lastResend = now
	}
}

// resendInBackground repeats the alerts at the usual interval during an evaluation, until ctx ends or stop is called.
func (u *runner) resendInBackground(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var resending sync.WaitGroup
	resending.Go(func() {
		tick := time.NewTicker(u.opts.Resend)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			if view, _ := u.opts.Ledger.View(); u.mayRun(view, u.opts.Clock.Now()) { // Otherwise another node may have the group.
				u.resendAlerts()
			}
		}
	})
	return func() {
		cancel()
		resending.Wait()
	}
}
