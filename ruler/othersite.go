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
	"github.com/barograph-db/barograph/storage/series"
)

// An active site lacks samples until it has copied them from the other site. While that one evaluates the rules on complete data,
// this one leaves to it whatever the missing samples would falsify. For a rule that reads the missing time, this means:
//
//	recording rule                          skipped, and made up for later (makeup.go)
//	alert that missing series can trigger   skipped
//	any other alert                         fires, but does not resolve
//
// As soon as the other site stops responding, all rules run on the samples that are there.

// lookback is how far an instant selector is assumed to look back.
const lookback = 5 * time.Minute

// OtherSite is what an active site knows about the other one. Times are in Unix milliseconds.
type OtherSite struct {
	// Covers is set if it has all samples, evaluates rules and notifies. UpSince is the end of its last outage.
	Covers  bool
	UpSince int64

	// History is the time before this site's existence that has yet to be copied, or nil.
	History *series.Span
	// Filled is the end of the last outage whose hole is no longer waited for.
	Filled int64
	// Incomplete is the last period in which this site lacked samples. Its end is out of date while it still does.
	Incomplete series.Span
}

// otherSite returns the zero value unless this is an active site.
func (r *Ruler) otherSite() OtherSite {
	if r.opts.OtherSite == nil {
		return OtherSite{}
	}
	return r.opts.OtherSite()
}

// leavesHole reports whether an outage is too long for the lookback of queries to bridge it.
func leavesHole(o ledger.Outage) bool { return o.End-o.Begin > continued.Milliseconds() }

// holeOf returns the time for which an outage leaves series without samples. It takes up to a minute until all targets have been
// scraped again.
func holeOf(o ledger.Outage) series.Span {
	return series.Span{Mint: o.Begin + 1, Maxt: o.End + outage.Milliseconds()}
}

// unfilled returns the holes that are still waited for.
func (s OtherSite) unfilled(outages []ledger.Outage) (holes []series.Span) {
	for _, o := range outages {
		if leavesHole(o) && o.End > s.Filled {
			holes = append(holes, holeOf(o))
		}
	}
	return holes
}

// adjust changes the coverage of an evaluation at an active site.
func (s OtherSite) adjust(c *coverage, outages []ledger.Outage) {
	for _, o := range outages {
		if hole := holeOf(o); leavesHole(o) && hole.Mint <= c.looks && c.looks <= hole.Maxt {
			c.noRecords, c.noAlerts = true, true
		}
	}
	if !s.Covers {
		return
	}

	c.missing = s.unfilled(outages)
	if s.History != nil {
		c.missing = append(c.missing, *s.History)
	}

	// With the other site's samples of the last minute, lookback finds every series that has not ended.
	if c.holdBefore <= s.Filled && s.UpSince < c.holdBefore-outage.Milliseconds() {
		c.holdBefore = 0
	}
}

// readsMissing reports whether a rule reads a time that has yet to be copied from the other site.
func (c *coverage) readsMissing(r *rules.Rule) bool {
	if len(c.missing) == 0 {
		return false
	}
	at := time.UnixMilli(c.looks)
	mint, maxt := promql.FindMinMaxTime(&parser.EvalStmt{Expr: r.Expr, Start: at, End: at, LookbackDelta: lookback})
	readsNothing := maxt == 0
	return !readsNothing && slices.ContainsFunc(c.missing, series.Span{Mint: mint, Maxt: maxt}.Overlaps)
}

// An alert that was firing before an outage may have ended meanwhile, and the other site may have sent its end. So it counts as
// unconfirmed until an evaluation finds it, and only then is it marked as sent. The built-in Alertmanager relies on that mark too.

// Unconfirmed reports whether a firing alert of an active site has not been found since the last outage.
func Unconfirmed(a *alert.Alert, outages []ledger.Outage) bool {
	return a.State == alert.Firing && len(outages) > 0 && a.LastSentAt != 0 && a.LastSentAt <= outages[len(outages)-1].End
}

// dueAtActiveSite is alert.Due for an active site. It repeats unconfirmed alerts only if the other site does not.
func (e *evaluation) dueAtActiveSite(alerts []*alert.Alert, found []alert.Found) (after, due []*alert.Alert) {
	outages := e.outages()
	if !slices.ContainsFunc(alerts, func(a *alert.Alert) bool { return Unconfirmed(a, outages) }) {
		return alert.Due(e.sending(), alerts)
	}

	isFound := make(map[labels.Labels]bool, len(found))
	for _, f := range found {
		isFound[f.Labels] = true
	}
	confirming := slices.Clone(alerts)
	for i, a := range alerts {
		if Unconfirmed(a, outages) && isFound[a.Labels] {
			expired := *a
			expired.ValidUntil = 0 // This makes it due.
			confirming[i] = &expired
		}
	}

	after, _ = alert.Due(e.sending(), confirming)
	covered := e.otherSite().Covers
	for i, a := range confirming {
		kept := Unconfirmed(a, outages) && !isFound[a.Labels]
		if after[i] != a && !(kept && covered) {
			due = append(due, after[i])
		}
		if kept {
			after[i] = a
		}
	}
	return after, due
}
