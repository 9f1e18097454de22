package ruler

import (
	"cmp"
	"context"
	"maps"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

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
	group  *rules.Group
	expand *alert.Expander
	lease  uint64
	edit   uint64
	fresh  bool // the last evaluation was by another node, or by this one before a restart

	at      int64 // last committed timestamp, 0 for none
	since   int64 // time after which timestamps begin
	backup  int64 // see ledger.Group.Restored
	memory  memory
	account *seriesAccount // of memory.series
	told    time.Time      // when resend last repeated the alerts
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
	lossHolds  lossHolds

	// added has the outputs of the group's new rules, for as long as they may have to end the series of removed ones.
	added   map[output]bool
	started time.Time

	// madeUp is the time up to which skipped timestamps have been made up for at an active site. It is 0 before that is known.
	madeUp int64
	// lacked is when an evaluation last found that such a site has samples to copy.
	lacked time.Time
	// seamClosed is set once nothing is left to record for the time of a promotion; see seam.go.
	seamClosed bool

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
		expand:     r.expander(p.group, p.settings.ExternalLabels),
		labelCheck: labelCheck{label: p.settings.RegionLabel, warned: map[rules.ID]bool{}},
		memory:     r.remember(g, before),
		account:    &seriesAccount{budget: r.budget},
		started:    time.Now(),
		lossHolds:  resumeLossHolds(g.Rules, r.opts.Clock.Now()),
	}
	u.cheap = g.At != 0 && wasCheap(g.Mode, min(g.Cost, g.Seconds), g.Seconds)
	if before != nil {
		u.forced, u.relabelled = before.forced, before.relabelled
		u.account, u.madeUp, u.lacked = before.account, before.madeUp, before.lacked
		u.unwritable, u.seamClosed = before.unwritable, before.seamClosed
		maps.Copy(u.lossHolds, before.lossHolds)
		u.account.keep(u.group.Rules, u.memory.series) // Removed rules make room for new ones.
	}
	if t := &r.opts.Takeover; t.concerns(u.at, u.since) { // What the ledger may have is of a time before the other cluster.
		u.since, u.deferred, u.memory.alerts = max(u.since, t.At), 0, map[rules.ID][]*alert.Alert{}
	}
	u.fresh = before == nil || before.fresh || before.lease != g.Lease
	return u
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
		view, _ := u.opts.Ledger.View()
		backlog := view.Waiting()
		if backlog == nil && u.deferred != 0 && u.at != 0 {
			if !u.recordDeferred(ctx, all) {
				return
			}
			continue
		}
		first := u.next(now)
		at := u.firstCovered(first, rules.Alerting, rules.Recording)
		if backlog != nil {
			at = u.firstCovered(at, rules.Alerting)
		}
		if backlog == nil {
			u.closeSeam(ctx)
			u.makeUpUntil(ctx, u.due(u.group, at))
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
		e := u.evaluation(at)
		e.out.Back, e.out.Deferred, e.coverage.backlog = back, u.deferred, u.deferred != 0
		if backlog != nil {
			e.coverage.backlog, e.coverage.holdBefore = true, backlog.End
			if records(u.group) {
				e.out.Deferred = cmp.Or(u.deferred, first)
			}
		}
		committed := u.evaluateInTurn(ctx, e) && u.commit(all, e)
		u.finish(e)
		if !committed {
			return
		}
		u.unwritable.observe(at, e.writeFailed)
		if u.fresh { // Not earlier: a node that was away may wrongly consider itself responsible.
			u.tellAgain()
			u.fresh = false
		}
	}
}

// finish releases the memory of an evaluation that was committed or abandoned, except for the series that the next one needs.
func (u *runner) finish(e *evaluation) {
	e.release()
	u.account.keep(u.group.Rules, u.memory.series)
}

// catchUp continues from the ledger if that has advanced: a node that has just started may have begun before it had applied
// all committed commands. After an outage, evaluating a timestamp twice would give another result.
func (u *runner) catchUp() {
	view, _ := u.opts.Ledger.View()
	if g := view.Group(u.group.Key); g != nil && g.Lease == u.lease && g.Edit == u.edit && g.At > u.at {
		u.at, u.deferred, u.backup, u.memory.alerts, u.memory.continues = g.At, g.Deferred, g.Restored, maps.Clone(g.Alerts), continuing(g)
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
	u.memory.alerts = alert.SetBack(u.memory.alerts, u.at, u.group.Next(now))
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

// tellAgain repeats the alerts of the ledger, since the previous node may have died before it sent them.
func (u *runner) tellAgain() {
	s := alert.Sending{At: u.at, Now: u.opts.Clock.Now().UnixMilli(), Interval: u.group.Interval, Resend: u.opts.Resend}
	outages := u.outages()
	covered := u.otherSite().outlasted(outages)
	var all []Notice
	for i := range u.group.Rules {
		r := &u.group.Rules[i]
		var told []*alert.Alert
		for _, a := range u.memory.alerts[r.ID] {
			if a.LastSentAt != 0 && (!covered || !unconfirmed(a, outages)) {
				again := *a
				again.ValidUntil = s.Valid()
				told = append(told, &again)
			}
		}
		all = append(all, u.notices(u.group, r, told)...)
	}
	u.notify(all)
}

// resend repeats the alerts at the usual interval while the alerting rules are not evaluated.
func (u *runner) resend() {
	if now := u.opts.Clock.Now(); now.Sub(u.told) >= u.opts.Resend {
		u.tellAgain()
		u.told = now
	}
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

// continues returns the time at which another cluster had the alerts that the next evaluation continues, or 0.
func (u *runner) continues() int64 {
	switch {
	case u.backup != 0:
		return u.backup
	case u.opts.Takeover.concerns(u.at, u.since):
		return u.opts.Takeover.Until
	}
	return 0
}

func (u *runner) evaluation(at int64) *evaluation {
	return &evaluation{
		Ruler: u.Ruler, group: u.group, counts: u.metrics.group(u.group.Key), expand: u.expand, at: at, since: u.since, before: u.memory,
		coverage: u.coverage(at), continues: u.continues(), needs: u.semaphores(u.group, u.cheap), account: u.account, lossHolds: u.lossHolds,
		out: ledger.Evaluated{Owner: u.group.Owner, Namespace: u.group.Key.Namespace, Name: u.group.Key.Name, Lease: u.lease, Edit: u.edit},
	}
}

// evaluate must be called with a turn, and ends it.
func (u *runner) evaluate(ctx context.Context, e *evaluation) {
	late := u.opts.Clock.Since(u.due(u.group, e.at))
	ctx = promql.NewOriginContext(u.authorize(ctx, e), map[string]any{ // For the query log, as in Prometheus.
		"ruleGroup": map[string]string{"file": u.group.Namespace, "name": rules.Shorten(u.group.Name)},
	})
	if u.cheap {
		ctx = u.opts.Limits.MarkCheap(ctx)
	}
	if u.fresh && !e.out.Paused {
		u.recall(ctx, e.user)
		e.entered = e.busy.add(0) // Waiting is not part of the cost.
	}
	e.replaced = u.replacements()
	e.run(ctx)
	e.leave()
	u.checkRegionLabel(ctx, e)
	if ctx.Err() != nil || e.out.Paused {
		return
	}
	u.finishReplacements(e)
	u.cheap = wasCheap(u.group.Mode, e.out.Cost, e.out.Seconds)
	u.metrics.lateness.Observe(late.Seconds())
	u.metrics.took.Observe(e.out.Seconds)
	e.counts.interval.Set(u.group.Interval.Seconds())
	e.counts.rules.Set(float64(len(u.group.Rules)))
	e.counts.iterations.Inc()
	e.counts.lastAt.Set(float64(e.at) / 1e3)
	e.counts.lastDuration.Set(e.out.Seconds)
	e.counts.lastRules.Set(e.ruleSeconds())
	e.counts.lastSamples.Set(float64(e.samples))
	if took := time.Duration(e.out.Seconds * float64(time.Second)); took > u.group.Interval {
		u.slow += took
	} else {
		u.slow = 0
	}
}

// commit proposes the evaluation, and sends the alerts that are due. It retries until the result is known, and returns false
// if this runner is no longer responsible for the group.
func (u *runner) commit(ctx context.Context, e *evaluation) bool {
	e.fit(ctx)
	e.keepReserve(ctx)
	defer e.claimRoom(0)
	for failures := 1; ; failures++ {
		verdict, err := u.propose(ctx, u.due(u.group, e.at), &e.out)
		switch {
		case err != nil: // It may have been committed: then the next verdict is Done, since no other node has the lease.
		case verdict == ledger.Full:
			u.opts.Logger.Warn("No room for all alerts of a rule group; leaving out new ones", "group", u.group.Key.String(), "at", time.UnixMilli(e.at).UTC())
			e.giveWay(ctx)
		case verdict == ledger.Done && u.behind(ctx, e):
			return true
		case verdict == ledger.Taken || verdict == ledger.Done:
			u.at, u.deferred, u.memory = e.at, e.out.Deferred, e.after
			if !e.out.Paused {
				u.backup = 0
				u.notify(e.toSend())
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

// caughtUp is how long a node may take to apply all committed commands.
const caughtUp = 10 * time.Second

// behind is called if an evaluation was committed before. It reports whether this node did so before a restart, with newer
// state: then the runner continues from that state. Otherwise it was this very evaluation, whose answer was lost.
func (u *runner) behind(ctx context.Context, e *evaluation) bool {
	ctx, cancel := context.WithTimeout(ctx, caughtUp)
	defer cancel()
	for {
		view, changed := u.opts.Ledger.View()
		switch g := view.Group(u.group.Key); {
		case g == nil || g.Lease != u.lease || g.Edit != u.edit || g.At == e.at:
			return false // The next proposal tells which node has the group.
		case g.At > e.at:
			u.at, u.deferred, u.backup = g.At, g.Deferred, g.Restored
			u.memory = memory{alerts: maps.Clone(g.Alerts), series: e.after.series, continues: continuing(g)}
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}
