package ruler

import (
	"context"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ruler/arrival"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// Senders deliver their oldest samples first. So when the samples of an outage have arrived, those of the time after it may still
// be missing, for hours if a sender is only a little faster than real time. The outage is not over while such a backlog advances:
//
//	End ──────────────── Resumed ──────────────────────────────────────────── Over
//	    all rules wait           alerts may fire on the data that is there         recording rules catch up,
//	                             none resolves, and recording rules wait           and then all rules run
//
// A group that has no alert that could fire meanwhile simply waits. Any other group goes ahead without its recording rules, and
// the ledger has the first timestamp that they lack (ledger.Group.Deferred).

const (
	// maxPause is the longest time for which all rules wait for senders that are still delivering.
	maxPause = 5 * time.Minute
	// gainTimeout is how long a backlog may go without gaining on the present. It spans the restart of a node.
	gainTimeout = 3 * time.Minute
	// maxWaitRatio limits the wait for a backlog to this multiple of its size. Any sender that keeps gaining is done sooner.
	maxWaitRatio = 100
)

// withBacklog returns an outage that is not over, updated with a report about its samples.
func withBacklog(now int64, o ledger.Outage, a arrival.Report, grace gracePeriod) ledger.Outage {
	quiet := min(max(o.End-o.Begin, arrives.Milliseconds()), longestQuiet.Milliseconds())
	if o.Promotion { // Senders may take a while to find this site, and one may be faster than another.
		quiet = longestQuiet.Milliseconds()
	}
	complete := max(a.Last, o.End) + quiet // when the samples of the outage itself count as complete
	until := backlogDeadline(o, a, quiet)
	if o.Resumed != 0 { // The node that the backlog arrives at may be down.
		until = max(until, o.Until)
	}
	switch {
	case now >= max(until, min(complete, o.End+grace.length.Milliseconds())),
		grace.isLimit && now-o.End >= grace.length.Milliseconds(),
		now-o.End >= max(grace.length.Milliseconds(), maxWaitRatio*(o.End-o.Begin+arrival.Lead.Milliseconds())):
		o.Over = now
	case o.Resumed == 0 && a.Late >= min(complete, o.End+maxPause.Milliseconds()):
		o.Resumed = now
		o.Until = backlogDeadline(o, a, quiet)
	case o.Resumed != 0 && until-o.Until >= signs.Milliseconds():
		o.Until = until
	}
	return o
}

// backlogDeadline returns when the backlog of an outage counts as finished, unless it advances further. A node that has just
// started has yet to see it gain.
func backlogDeadline(o ledger.Outage, a arrival.Report, quiet int64) int64 {
	if o.Resumed != 0 && !o.Partial { // Only then has a slow backlog been seen.
		quiet = gainTimeout.Milliseconds()
	}
	return min(max(a.Late, o.End)+quiet, max(a.Gained, o.End, a.Newest)+gainTimeout.Milliseconds())
}

// gracePeriod has Options.Grace and Options.GraceIsLimit.
type gracePeriod struct {
	length  time.Duration
	isLimit bool
}

// firesEarly reports whether a rule is evaluated while a backlog arrives.
func firesEarly(r rules.Rule) bool { return r.Kind == rules.Alerting && !r.NeedsAllSeries() }

func records(g *rules.Group) bool {
	return slices.ContainsFunc(g.Rules, func(r rules.Rule) bool { return r.Kind == rules.Recording })
}

// goesAhead reports whether the group is evaluated although the backlog of an outage is still arriving. The rules of a global group
// would fail, since this region counts as missing.
func (u *runner) goesAhead(o *ledger.Outage) bool {
	return o.Resumed != 0 && u.group.Mode != rules.Global && slices.ContainsFunc(u.group.Rules, firesEarly)
}

// waitedFor returns for how long rules have waited for the samples of an outage, if a group that is at a timestamp may still be
// catching up with that wait. Catching up is allowed to take as long as the wait.
func waitedFor(o ledger.Outage, at, now int64) int64 {
	switch waited := o.Over - o.End; {
	case o.Over == 0:
		return max(0, now-o.End)
	case at < o.Over+waited:
		return max(0, waited)
	}
	return 0
}

// recordDeferred evaluates the recording rules for the first deferred timestamp. It returns false if the runner has to stop.
func (u *runner) recordDeferred(ctx, all context.Context) bool {
	at := u.firstCovered(u.group.Next(u.deferred-1), rules.Recording)
	e := u.newEvaluation(modeDeferred, at)
	defer u.finish(e)
	if at <= u.at {
		if !u.awaitRecorded(ctx, at) || !u.evaluate(ctx, e) {
			return false
		}
		u.state.series, u.fresh = e.after.series, false
	}
	e.out.At, e.out.Rules = u.at, nil
	if next := u.group.Next(at); next <= u.at {
		e.out.Deferred = next
	}
	u.resendIfDue()
	return u.commitDeferred(all, &e.out)
}

// awaitRecorded waits until other groups have caught up to a timestamp after a backlog, if this one reads their results. Otherwise
// it would overtake them and find these results missing. It gives up on a group that is stuck, and returns false when ctx has ended.
func (u *runner) awaitRecorded(ctx context.Context, at int64) bool {
	now := u.opts.Clock.Now().UnixMilli()
	if !slices.ContainsFunc(u.outages(), func(o ledger.Outage) bool { return o.Resumed != 0 && o.Over != 0 && waitedFor(o, at, now) > 0 }) {
		return true
	}
	for _, input := range u.inputGroups() {
		awaited := u.await(ctx, func(v *ledger.View, now time.Time) bool {
			g := v.Group(input.Key)
			if g == nil || g.Recorded() == 0 || input.Next(g.Recorded()) >= at {
				return true
			}
			if u.inputs[input.Key].at != g.Recorded() {
				u.inputs[input.Key] = position{g.Recorded(), now}
			}
			return now.Sub(u.inputs[input.Key].since) > u.opts.RetryTimeout+stalled
		})
		if !awaited {
			return false
		}
	}
	return true
}

// position is how far a group has come, and since when it has been there.
type position struct {
	at    int64
	since time.Time
}

// inputGroups returns the other groups that record metrics which this one may read.
func (u *runner) inputGroups() []*rules.Group {
	if reshaped := u.opts.Ledger.Reshaped(); u.shape != reshaped {
		u.shape, u.recorders, u.inputs = reshaped, nil, map[rules.Key]position{}
		view, _ := u.opts.Ledger.View()
		for _, g := range view.Groups {
			if p := u.parse(g); p.err == nil && g.Key != u.group.Key && u.reads(p.group) {
				u.recorders = append(u.recorders, p.group)
			}
		}
	}
	return u.recorders
}

// reads reports whether the group may read what another one records. As in writers.of, the groups of other owners do not count.
func (u *runner) reads(other *rules.Group) bool {
	if other.Owner != "" && other.Owner != u.group.Owner {
		return false
	}
	metrics := map[string]bool{}
	for i := range other.Rules {
		if r := &other.Rules[i]; r.Kind == rules.Recording {
			metrics[r.Name] = true
		}
	}
	return slices.ContainsFunc(u.group.Rules, func(r rules.Rule) bool { return r.Reads(metrics) })
}
