package ruler

import (
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// An active site lacks samples until it has copied them from the other site. While that one evaluates the rules on complete data,
// this one leaves to it whatever the missing samples would falsify. For a rule that reads the missing time, this means:
//
//	recording rule                          skipped, and backfilled later (backfill.go)
//	alert that missing series can trigger   skipped
//	any other alert                         can begin, but none ends, and those from before the outage stay as they are
//
// The results of recording rules are missing too then, so every rule that reads them is skipped.
// A rule that also reads a time which the other site lacks is not left to it.
// As soon as the other site stops responding, all rules run on the samples that are there.

// lookback is how far an instant selector is assumed to look back.
const lookback = 5 * time.Minute

// OtherSite is what an active site knows about the other one. Times are in Unix milliseconds.
type OtherSite struct {
	// Notifies is set if it evaluates rules and sends alerts, and Covers if it also stands in for what this site lacks. UpSince is the
	// end of its last outage.
	Notifies, Covers bool
	UpSince          int64
	// LacksUntil is the time up to which it has samples to copy itself, or 0.
	LacksUntil int64

	// History is the time before this site's existence that has yet to be copied, or nil.
	History *series.Span
	// Filled is the end of the last outage whose hole is no longer waited for.
	Filled int64
	// Copied is the end of the last outage whose hole has been filled.
	Copied int64
	// Incomplete is the last period in which this site lacked samples. Its end is out of date while it still does.
	Incomplete series.Span
}

// otherSite returns the zero value unless this is an active site.
func (r *Ruler) otherSite() OtherSite {
	if !r.opts.Sites.Paired() {
		return OtherSite{}
	}
	return r.opts.Sites.OtherSite()
}

// breaksSeries reports whether an outage is too long for the lookback of queries to bridge it.
func breaksSeries(o ledger.Outage) bool { return o.End-o.Begin > continued.Milliseconds() }

// holeOf returns the time for which an outage leaves series without samples. It takes up to a minute until all targets have been
// scraped again.
func holeOf(o ledger.Outage) series.Span {
	return series.Span{Mint: o.Begin + 1, Maxt: o.End + outage.Milliseconds()}
}

// unfilled returns the holes that are still waited for.
func (s OtherSite) unfilled(outages []ledger.Outage) (holes []series.Span) {
	for _, o := range outages {
		if o.End > s.Filled {
			holes = append(holes, holeOf(o))
		}
	}
	return holes
}

// missing returns the times that this site lacks, and for which the other one stands in.
func (s OtherSite) missing(outages []ledger.Outage) []series.Span {
	if !s.Covers {
		return nil
	}
	all := s.unfilled(outages)
	if s.History != nil {
		all = append(all, *s.History)
	}
	return all
}

// outlasted reports whether the other site is sending the alerts that it has evaluated through this site's last outage.
func (s OtherSite) outlasted(outages []ledger.Outage) bool {
	return s.Notifies && s.UpSince < lastEnd(outages)
}

// healed reports whether this site has the samples of an outage from the other one, which was up throughout.
func (s OtherSite) healed(o ledger.Outage) bool {
	return s.Notifies && s.UpSince < o.Begin && o.End <= s.Copied
}

// lastEnd returns the end of the last outage, or 0.
func lastEnd(outages []ledger.Outage) int64 {
	if len(outages) == 0 {
		return 0
	}
	return outages[len(outages)-1].End
}

// leaveToOtherSite changes the coverage of an evaluation at an active site.
func (u *runner) leaveToOtherSite(c *ruleCoverage, outages []ledger.Outage) {
	for _, o := range outages {
		if hole := holeOf(o); breaksSeries(o) && hole.Mint <= c.queryTime && c.queryTime <= hole.Maxt {
			c.noRecords, c.noAlerts = true, true
		}
	}

	other := u.opts.Sites.OtherSite()
	c.missing, c.otherLacksUntil = other.missing(outages), other.LacksUntil
	if len(c.missing) > 0 {
		u.lacked = time.Now()
		if u.group.Mode.IsGlobal() { // This region counts as missing.
			c.noRecords, c.noAlerts = true, true
		}
	}

	// After a fill, other groups take a moment to record again.
	if other.Covers && time.Since(u.lacked) < outage {
		c.unrecorded = u.recordedMetrics()
	}

	// With the other site's samples of the last minute, lookback finds every series that has not ended.
	if other.Covers && c.holdBefore <= other.Filled && other.UpSince < c.holdBefore-outage.Milliseconds() {
		c.holdBefore = 0
	}
}

// recordedMetrics returns the names of all recorded metrics that the group may read.
func (u *runner) recordedMetrics() map[string]bool {
	names := map[string]bool{}
	for _, g := range append([]*rules.Group{u.group}, u.inputGroups()...) {
		for i := range g.Rules {
			if r := &g.Rules[i]; r.Kind == rules.Recording {
				names[r.Name] = true
			}
		}
	}
	return names
}

// leaves reports whether only the other site evaluates a rule.
func (c *ruleCoverage) leaves(r *rules.Rule) bool {
	// Once nothing is missing, a recording rule that is skipped would not be backfilled.
	maySkip := r.Kind == rules.Alerting || len(c.missing) > 0
	readsUnrecorded := maySkip && len(c.unrecorded) > 0 && r.Reads(c.unrecorded) && c.otherHasTimeOf(r)
	return readsUnrecorded || !firesEarly(*r) && c.readsMissing(r)
}

// lackIfLeft returns what a skipped rule lacks, if it is skipped because the other site evaluates it.
func (c *ruleCoverage) lackIfLeft(r *rules.Rule) ledger.Lack {
	skipsAll := c.noAlerts && c.noRecords
	if !c.leaves(r) && (!skipsAll || len(c.missing) == 0) {
		return ledger.Lack{}
	}

	var covered coverage.Coverage
	for _, span := range c.missing {
		covered.Missing = append(covered.Missing, coverage.Missing{Cause: coverage.Copying, Span: span})
	}
	lack := ledger.LackOf(covered)
	lack.Left = true
	return lack
}

// readsMissing reports whether a rule reads a time that this site lacks, and for which the other one stands in.
func (c *ruleCoverage) readsMissing(r *rules.Rule) bool {
	if len(c.missing) == 0 {
		return false
	}
	read := c.timeOf(r)
	readsNothing := read.Maxt == 0
	return !readsNothing && slices.ContainsFunc(c.missing, read.Overlaps) && c.otherHasTimeOf(r)
}

// otherHasTimeOf reports whether the other site has all the time that a rule reads.
func (c *ruleCoverage) otherHasTimeOf(r *rules.Rule) bool {
	return c.otherLacksUntil == 0 || c.otherLacksUntil < c.timeOf(r).Mint
}

// timeOf returns the time range that a rule reads. It is zero for a rule without selectors.
func (c *ruleCoverage) timeOf(r *rules.Rule) series.Span {
	at := time.UnixMilli(c.queryTime)
	mint, maxt := promql.FindMinMaxTime(&parser.EvalStmt{Expr: r.Expr, Start: at, End: at, LookbackDelta: lookback})
	return series.Span{Mint: mint, Maxt: maxt}
}

// withoutEarlier returns what a rule has found, without the alerts that were active before a time. Across a hole, lookback finds
// the values that their series had back then.
func withoutEarlier(found []alert.Found, alerts []*alert.Alert, t int64) []alert.Found {
	earlier := map[labels.Labels]bool{}
	for _, a := range alerts {
		earlier[a.Labels] = a.State != alert.Inactive && a.ActiveAt < t
	}
	return slices.DeleteFunc(slices.Clone(found), func(f alert.Found) bool { return earlier[f.Labels] })
}

// An alert that an active site merely keeps, through an outage or a fill, may have ended, and the other site may have sent its end.
// So it is marked as sent only by an evaluation that finds it. The built-in Alertmanager relies on that mark too.

// unconfirmed reports whether a firing alert of an active site has not been found since the last outage.
func unconfirmed(a *alert.Alert, outages []ledger.Outage) bool {
	return a.State == alert.Firing && a.LastSentAt != 0 && a.LastSentAt <= lastEnd(outages)
}

// seen returns Alerting.Seen.
func (r *Ruler) seen(g *ledger.Group, interval time.Duration, rule *Alerting) (seen []*alert.Alert) {
	if !r.opts.Sites.Paired() || rule.Undecided || g.Paused {
		return nil
	}

	// An alert that evaluations find is marked again by the first one after the resend delay.
	outages, oldest := r.outages(), g.At-(r.opts.Resend+interval).Milliseconds()
	for _, a := range rule.Alerts {
		if a.State == alert.Firing && !unconfirmed(a, outages) && a.LastSentAt >= oldest {
			seen = append(seen, a)
		}
	}
	return seen
}

// dueAtActiveSite is alert.Due for an active site. It repeats the alerts that are merely kept only if the other site is not sending
// its own.
func (e *evaluation) dueAtActiveSite(r *rules.Rule, alerts []*alert.Alert, found []alert.Found) (after, due []*alert.Alert) {
	outages := e.cluster.outages()
	left := e.coverage.leaves(r) || e.coverage.readsMissing(r)
	if !left && !slices.ContainsFunc(alerts, func(a *alert.Alert) bool { return unconfirmed(a, outages) }) {
		return alert.Due(e.sending(), alerts)
	}

	isFound := make(map[labels.Labels]bool, len(found))
	for _, f := range found {
		isFound[f.Labels] = true
	}
	confirming := slices.Clone(alerts)
	for i, a := range alerts {
		if unconfirmed(a, outages) && isFound[a.Labels] {
			expired := *a
			expired.ValidUntil = 0 // This makes it due.
			confirming[i] = &expired
		}
	}

	after, _ = alert.Due(e.sending(), confirming)
	otherSends := left || e.cluster.otherSite().outlasted(outages)
	for i, a := range confirming {
		kept := a.State == alert.Firing && !isFound[a.Labels] && (left || unconfirmed(a, outages))
		if after[i] != a && (!kept || !otherSends) {
			due = append(due, after[i])
		}
		if kept {
			after[i] = a
		}
	}
	return after, due
}
