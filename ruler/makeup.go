package ruler

import (
	"context"
	"time"
)

// The recording rules of an active site skip the time for which it lacks samples (othersite.go). Once these have been copied from
// the other site, each group evaluates the skipped timestamps between its current evaluations, and stores the results that are
// still missing.
//
// The ledger does not record that progress: doing it again changes nothing.

// makeUpWindow is how long after a fill a group that has moved to another node is still made up for there.
const makeUpWindow = 15 * time.Minute

// makeUp evaluates recording rules for the time in which samples were missing, until the next current evaluation is due.
func (u *runner) makeUp(ctx context.Context, due time.Time) {
	if u.opts.OtherSite == nil || !u.records() {
		return
	}
	other := u.opts.OtherSite()
	if other.History != nil || len(other.unfilled(u.outages())) > 0 {
		return
	}
	if u.madeUp == 0 && u.opts.Clock.Since(time.UnixMilli(other.Incomplete.Maxt)) > makeUpWindow {
		u.madeUp = other.Incomplete.Maxt
	}

	offset := u.group.QueryOffset.Milliseconds()
	from := max(u.madeUp, u.since-offset, other.Incomplete.Mint, other.Filled-u.opts.CatchUp.Milliseconds())
	for at := u.group.Next(from + offset); at-offset <= other.Incomplete.Maxt && at <= u.at; at = u.group.Next(at) {
		if !u.opts.Clock.Now().Before(due) || !u.recordMissing(ctx, at) {
			return
		}
		u.madeUp = at - offset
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
	e.coverage.noAlerts, e.before, e.makesUp = true, memory{}, true
	if !e.enter(ctx) {
		return false
	}
	e.run(u.authorize(ctx, e))
	e.leave()
	return ctx.Err() == nil
}
