package ruler

import (
	"context"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ruler/ledger"
)

// An active site that has been down lacks the samples that it would have scraped, so its recording rules would get wrong results
// for that time. They skip it, and the hole is filled from the other site. Since that may have been down as well, each group then
// evaluates the skipped timestamps between its current evaluations, and stores the results that are still missing.
//
// The ledger does not record that progress: doing it again changes nothing.

// makeUpWindow is how long after a fill a group that has moved to another node is still made up for there.
const makeUpWindow = 15 * time.Minute

// leavesHole reports whether an outage is too long for the lookback of queries to bridge it.
func leavesHole(o ledger.Outage) bool { return o.End-o.Begin > continued.Milliseconds() }

// awaitsFill reports whether recording rules leave a time to makeUp.
func (r *Ruler) awaitsFill(looks int64) bool {
	return r.opts.Filled != nil && slices.ContainsFunc(r.outages(), func(o ledger.Outage) bool {
		return leavesHole(o) && o.Begin < looks && looks <= o.End
	})
}

// makeUp evaluates recording rules for the outages whose holes have been filled, until the next current evaluation is due.
func (u *runner) makeUp(ctx context.Context, due time.Time) {
	if u.opts.Filled == nil || !u.records() {
		return
	}
	filled, since := u.opts.Filled()
	if u.madeUp == 0 && time.Since(time.UnixMilli(since)) > makeUpWindow {
		u.madeUp = filled
	}

	offset := u.group.QueryOffset.Milliseconds()
	for _, o := range u.outages() {
		if !leavesHole(o) || o.End > filled || u.since > o.End {
			continue
		}
		from := max(u.madeUp, o.Begin, o.End-u.opts.CatchUp.Milliseconds())
		for at := u.group.Next(from + offset); at-offset <= o.End; at = u.group.Next(at) {
			if !time.Now().Before(due) || !u.recordMissing(ctx, at) {
				return
			}
			u.madeUp = at - offset
		}
	}
}

// recordMissing evaluates the recording rules for a skipped timestamp. It returns false when ctx has ended.
func (u *runner) recordMissing(ctx context.Context, at int64) bool {
	e := u.evaluation(at)
	defer u.finish(e)

	// A cluster of its own would skip the same timestamps: those for which no sender has delivered samples.
	e.coverage = coverageAt(u.outages(), e.looks(), u.opts.Grace, false)
	if e.coverage.noRecords {
		return true
	}

	// The group's current series did not exist at that time, so they get no stale markers.
	e.coverage.noAlerts, e.before = true, memory{}
	if !e.enter(ctx) {
		return false
	}
	e.run(u.authorize(ctx, e))
	e.leave()
	return ctx.Err() == nil
}
