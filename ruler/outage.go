package ruler

import (
	"context"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/arrival"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/series"
)

// An outage is a time in which no node could ingest samples. Senders deliver these samples later. Until then an evaluation
// would write wrong values and send false alerts, so rules wait, and only some of the missed evaluations are made up for.
// The leader records in the ledger when there was an outage, and when its samples have arrived:
//
//	last sign of life      a node takes samples        samples come            8 s to 1 min without any, or Grace
//	       Begin ─────────────────── End ──────────────── ... ─────────────────── Over
//	                                                                                │ recording rules: from the oldest sample on
//	                                                                                │ alerts: after End
//
// If senders are still behind by then, the wait goes on: see backlog.go.
//
// The leader detects an outage by comparing the last heartbeat in the ledger, its own or an evaluation, with the times since
// when the nodes can ingest. If any node could ingest all the time there was no outage: evaluations are late because of a
// failover or a lost quorum, and all of them are made up for. But with the quorum, some shards may have become unwritable while
// others still work. So if it was lost for minutes, one node whose writes kept failing is enough for an outage.
// partialoutage.go covers the shards that lose too many replicas.

const (
	// asks is how often the leader asks the nodes which samples have arrived.
	asks = 2 * time.Second
	// answers is how long the leader waits for all live nodes before it decides without the missing answers.
	answers = 10 * time.Second
	// signs is the interval of heartbeats in the ledger.
	signs = 10 * time.Second
	// silent is the time without a heartbeat after which nodes may have been unable to ingest although they ran.
	silent = 30 * time.Second
	// longestQuiet is the longest time without another sample of an outage after which no more are expected.
	longestQuiet = time.Minute
	// quietAfter is the time without new samples from outside after which rules stop waiting for them.
	quietAfter = 10 * time.Minute
	// continued is how long after the start of an outage, which is the last heartbeat, the first sample may be that still
	// continues the series: scrape intervals are up to a minute.
	continued = signs + time.Minute
	// unbridged is how long after the last heartbeat a series that could not be written may leave the lookback of queries.
	unbridged = lookback - continued
)

// watchArrivals records outages and heartbeats in the ledger while this node leads, until ctx ends.
func (r *Ruler) watchArrivals(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var asked, whole time.Time // last request to the nodes; last complete answer, or start of this leadership
	for {
		now := r.opts.Clock.Now()
		r.opts.Log.Since(now.UnixMilli()) // This tells the log that the process runs.
		view, _ := r.opts.Ledger.View()
		switch {
		case !r.leads():
			asked, whole = time.Time{}, time.Time{}
		case now.Sub(asked) >= asks || !r.goesOn(view, now.UnixMilli()):
			if whole.IsZero() {
				whole = now
			}
			asked = now
			report, all := r.arrivals(ctx, view.Waiting())
			if all {
				whole = now
			}
			if all || now.Sub(whole) > answers {
				r.say(ctx, view.Waiting(), r.nextRecord(view, report))
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// watchQuorum tells the log whether all shards are writable, until ctx ends. It is apart from watchArrivals, which may wait for Raft.
func (r *Ruler) watchQuorum(ctx context.Context) {
	for {
		r.opts.Log.ObserveQuorum(r.opts.Clock.Now().UnixMilli(), r.opts.Writable())
		if !backoff.Sleep(ctx, time.Second) {
			return
		}
	}
}

// arrivals returns the nodes' merged report, including the samples of an outage.
func (r *Ruler) arrivals(ctx context.Context, o *ledger.Outage) (_ arrival.Report, all bool) {
	if o == nil {
		o = &ledger.Outage{}
	}
	report := r.opts.Log.Report(r.opts.Clock.Now().UnixMilli(), o.Begin, o.End)
	others, all := r.opts.Cluster.Arrivals(ctx, o.Begin, o.End)
	for _, other := range others {
		report = report.Merge(other)
	}
	return report, all
}

// say proposes the command that judge returned. waiting is the outage that was not over before, if any.
func (r *Ruler) say(ctx context.Context, waiting *ledger.Outage, c *ledger.Command) {
	if c == nil {
		return
	}
	if _, err := r.change(ctx, c); err != nil {
		if ctx.Err() == nil {
			r.opts.Logger.Warn("Could not record whether the nodes ingest samples; retrying", "err", err)
		}
		return
	}
	switch o := c.Outage; {
	case o == nil:
	case o.Over != 0:
		r.opts.Logger.Info("Resumed rule evaluation after an outage", "from", time.UnixMilli(o.Begin).UTC(), "to", time.UnixMilli(o.End).UTC(), "samples", o.Samples != 0)
	case o.Partial:
		if waiting == nil || !waiting.Partial {
			r.opts.Logger.Warn("Some shards have had no write quorum; until senders have caught up, no alert resolves and recording rules are deferred",
				"from", time.UnixMilli(o.Begin).UTC())
		}
	case o.Resumed != 0 && waiting != nil && o.End == waiting.End:
		if waiting.Resumed == 0 {
			r.opts.Logger.Warn("Senders are still catching up after an outage; until they have, no alert resolves and recording rules are deferred",
				"from", time.UnixMilli(o.Begin).UTC(), "to", time.UnixMilli(o.End).UTC())
		}
	case o.Samples == 0:
		r.opts.Logger.Info("No node could ingest samples for a while; rule evaluation waits for the samples that senders have buffered",
			"from", time.UnixMilli(o.Begin).UTC(), "to", time.UnixMilli(o.End).UTC())
	}
}

// nextRecord is judge for a cluster that may just have been promoted.
func (r *Ruler) nextRecord(v *ledger.View, a arrival.Report) *ledger.Command {
	now := r.opts.Clock.Now().UnixMilli()
	if t := &r.opts.Takeover; t.unrecorded(v, now) {
		return t.record(v, a)
	}
	return judge(now, v, a, gracePeriod{r.opts.Grace, r.opts.GraceIsLimit})
}

// judge returns what the leader has to record, nil if nothing.
func judge(now int64, v *ledger.View, a arrival.Report, grace gracePeriod) *ledger.Command {
	if slices.ContainsFunc(v.Outages, func(o ledger.Outage) bool { return o.EndsAfter(now) }) { // A heartbeat cuts it off.
		return &ledger.Command{Alive: &ledger.Alive{At: now, Quiet: v.Alive.Quiet}}
	}

	lived, waiting := v.Lived(now+setBack.Milliseconds()), v.Waiting()
	since := a.Since
	if now-lived > silent.Milliseconds() {
		since = a.Able
	}
	if a.Failed-lived > unbridged.Milliseconds() {
		since = max(since, a.Failed)
	}
	if lived != 0 && since > lived {
		o := ledger.Outage{Begin: lived, End: since}
		if waiting != nil { // Nothing has been recorded since, and the same backlog is still to arrive.
			o.Begin, o.Resumed = min(o.Begin, waiting.Begin), waiting.Resumed
			o.Promotion = waiting.Promotion
		}
		if v.Alive.Quiet && a.Recent == 0 {
			o.Over = max(now, since) // There are no senders, so none has buffered samples.
		}
		return &ledger.Command{Outage: &o}
	}
	if o := partialOutage(now, v, a); o != nil {
		return &ledger.Command{Outage: o}
	}
	quiet := waiting == nil && nothingComes(now, v.Alive.Quiet, a) // A backlog may have no new samples.
	if v.Alive.At < a.Newest || v.Alive.Quiet != quiet || now-lived >= signs.Milliseconds() {
		return &ledger.Command{Alive: &ledger.Alive{At: now, Quiet: quiet}}
	}
	if waiting == nil {
		return nil
	}
	isCapped := grace.isLimit && now-waiting.End >= grace.length.Milliseconds()
	if waiting.Partial && a.NoQuorum.Ongoing && !isCapped {
		return nil
	}
	o := *waiting
	if o.Samples == 0 || a.Oldest != 0 && a.Oldest < o.Samples {
		o.Samples = a.Oldest
	}
	if o = withBacklog(now, o, a, grace); o == *waiting {
		return nil
	}
	return &ledger.Command{Outage: &o}
}

// nothingComes reports whether no new sample has arrived from outside for long. A restarted node does not know of earlier
// ones.
func nothingComes(now int64, quiet bool, a arrival.Report) bool {
	last := a.Recent
	if !quiet {
		last = max(last, a.Newest)
	}
	return now-last >= quietAfter.Milliseconds()
}

// goesOn reports whether groups may be evaluated: according to the leader nodes have ingested samples since this node
// started, and the buffered samples of an outage have arrived.
func (r *Ruler) goesOn(v *ledger.View, now int64) bool {
	return v.Waiting() == nil && r.isCurrent(v, now)
}

// isCurrent reports whether the ledger has all outages up to now.
func (r *Ruler) isCurrent(v *ledger.View, now int64) bool {
	return r.isTold(v, now) && now-v.Lived(now+setBack.Milliseconds()) <= silent.Milliseconds()
}

// mayRun is goesOn for one group, which may go ahead of a backlog.
func (u *runner) mayRun(v *ledger.View, now time.Time) bool {
	if o := v.Waiting(); o != nil && u.goesAhead(o) {
		return u.isCurrent(v, now.UnixMilli())
	}
	return u.goesOn(v, now.UnixMilli())
}

// AwaitsSamples reports whether this cluster lacks samples up to a time, in Unix milliseconds, because of an outage: its rules
// are waiting for buffered samples, none have arrived for that time, or it has yet to copy samples from the other active site. Global
// rules must then ask that site, or treat the region as missing.
//
// It works on any node, and does not depend on whether there are groups or on their progress. A node that has just started
// returns true until its ledger is up to date.
func (r *Ruler) AwaitsSamples(at int64) bool {
	now := r.opts.Clock.Now().UnixMilli()
	view, _ := r.opts.Ledger.View()
	if !r.isCurrent(view, now) {
		return true
	}
	other := r.otherSite()
	if len(other.missing(view.Outages)) > 0 {
		return true
	}
	latest := now + setBack.Milliseconds()
	return slices.ContainsFunc(view.Outages, func(o ledger.Outage) bool { return o.End <= latest && lacksSamples(o, at) && !other.healed(o) })
}

// Outages returns the recent outages of this cluster, and whether they are known up to now.
func (r *Ruler) Outages() (_ []ledger.Outage, current bool) {
	view, _ := r.opts.Ledger.View()
	return view.Outages, r.isCurrent(view, r.opts.Clock.Now().UnixMilli())
}

// lacksSamples reports whether a query at a time may lack samples because of an outage.
func lacksSamples(o ledger.Outage, at int64) bool {
	switch {
	case o.Over == 0:
		return at > o.Begin-arrives.Milliseconds()
	case o.Samples != 0: // Senders may have dropped their oldest samples.
		return o.Samples > o.Begin+continued.Milliseconds() && at > o.Begin && at < o.Samples
	case o.End-o.Begin > outage.Milliseconds(): // It takes up to a minute until all targets have been scraped again.
		return at > o.Begin && at <= o.End+outage.Milliseconds()
	}
	return at > o.Begin && at <= o.End
}

// isTold reports whether the leader has written to the ledger since this node started. Before that this node's ledger may be
// out of date.
func (r *Ruler) isTold(v *ledger.View, now int64) bool {
	last := v.Alive.At
	if n := len(v.Outages); n > 0 {
		last = max(last, v.Outages[n-1].End)
	}
	return last >= r.opts.Log.Since(now)
}

// await waits for a condition on the ledger, and returns false when ctx has ended. Meanwhile it repeats firing alerts.
func (u *runner) await(ctx context.Context, holds func(*ledger.View, time.Time) bool) bool {
	for {
		view, changed := u.opts.Ledger.View()
		now := u.opts.Clock.Now()
		if holds(view, now) {
			return ctx.Err() == nil
		}
		if u.isTold(view, now.UnixMilli()) {
			u.resendIfDue()
		}
		timer := time.NewTimer(time.Second)
		select {
		case <-changed:
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return false
		}
		timer.Stop()
	}
}

// ruleCoverage says which rules of a group are evaluated at a timestamp, and how. The zero value means all.
type ruleCoverage struct {
	noAlerts, noRecords bool
	// hold keeps alerts that are not found.
	hold bool
	// holdBefore keeps alerts that were active before that time.
	holdBefore int64
	// backlog is set while senders are behind. It keeps firing alerts, and leaves out the rules that missing series would affect.
	backlog bool
	away    []alert.Span // outages, in which no alert could be evaluated

	// queryTime is the time of the queries. missing has the times for which the other active site stands in.
	queryTime int64
	missing   []series.Span
	// otherLacksUntil is OtherSite.LacksUntil.
	otherLacksUntil int64
	// unrecorded has the metrics whose recording rules may have been skipped because of the missing times.
	unrecorded map[string]bool
}

func (s *ruleCoverage) has(r *rules.Rule) bool {
	if s.backlog && !firesEarly(*r) || s.leaves(r) {
		return false
	}
	if r.Kind == rules.Alerting {
		return !s.noAlerts
	}
	return !s.noRecords
}

// outages returns the past outages, by the cluster's time.
func (r *Ruler) outages() (past []ledger.Outage) {
	view, _ := r.opts.Ledger.View()
	latest := r.opts.Clock.Now().Add(setBack).UnixMilli()
	for _, o := range view.Outages {
		if o.End <= latest {
			past = append(past, o)
		}
	}
	return past
}

// coverage returns the coverage of an evaluation.
func (u *runner) coverage(at int64) ruleCoverage {
	view, _ := u.opts.Ledger.View()
	outages := u.outages()
	s := coverageAt(outages, at-u.group.QueryOffset.Milliseconds(), u.opts.Grace, view.Alive.Quiet)
	s.holdBefore = max(s.holdBefore, u.unwritable.holdBefore(at, u.opts.Grace))
	if u.opts.Sites.Paired() {
		u.leaveToOtherSite(&s, outages)
	}
	return s
}

// coverageAt returns the coverage of an evaluation that queries at a time. If nothing arrives from outside, all series come from
// our own scrapes, which find them again, or not, within a minute.
func coverageAt(outages []ledger.Outage, queryTime int64, grace time.Duration, quiet bool) (s ruleCoverage) {
	s.queryTime = queryTime
	if quiet {
		grace = min(grace, outage)
	}
	for _, o := range outages {
		s.away = append(s.away, alert.Span{From: o.Begin, To: o.End})
		if queryTime > o.End {
			long := o.End-o.Begin > outage.Milliseconds() // After a short outage lookback still finds the series.
			if (long || o.Promotion) && queryTime <= o.End+grace.Milliseconds() {
				s.holdBefore = o.End
				// Some targets were not scraped yet, so absent() would return a false result.
				unscraped := quiet && !o.Partial || o.Promotion && queryTime <= o.End+outage.Milliseconds()
				s.noAlerts = s.noAlerts || long && unscraped
			}
			continue
		}
		s.noAlerts = true
		goesOn := o.Begin + continued.Milliseconds() // A short outage may fit between two samples.
		if o.End > goesOn && (o.Samples == 0 || o.Samples > goesOn) {
			s.noRecords = s.noRecords || queryTime > o.Begin && (o.Samples == 0 || queryTime < o.Samples)
		}
	}
	return s
}

// firstCovered returns the first timestamp from at on at which any rule of these kinds is evaluated, or which is outside of outages.
func (u *runner) firstCovered(at int64, kinds ...rules.Kind) int64 {
	outages := u.outages()
	if len(outages) == 0 {
		return at
	}
	first, end := at, outages[len(outages)-1].End
	for at <= end {
		s := u.coverage(at)
		if slices.ContainsFunc(u.group.Rules, func(r rules.Rule) bool { return slices.Contains(kinds, r.Kind) && s.has(&r) }) {
			break
		}
		at = u.group.Next(at)
	}
	if left := (at - first) / u.group.Interval.Milliseconds(); left > 0 {
		u.opts.Logger.Debug("Skipped rule evaluations during an outage", "group", u.group.Key.String(), "timestamps", left)
	}
	return at
}
