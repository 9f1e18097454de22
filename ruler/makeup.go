package ruler

import (
	"context"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// The recording rules of an active site skip the time for which it lacks samples (othersite.go). Once these have been copied from
// the other site, each group evaluates the skipped timestamps between its current evaluations, and stores the results that are
// still missing.
//
// A stored result is never replaced, so a group must not overtake those whose results it reads. Each publishes its progress in the
// ledger, and waits until its inputs have made up for their earlier timestamps. The earliest timestamp of all never waits, so groups
// may also read each other.

// makeUpWindow is how long after a fill a group that has moved to another node is still made up for there. It also limits
// the wait for inputs, which may be stuck.
const makeUpWindow = 15 * time.Minute

// fillCheckInterval is how often a group that waits for its next evaluation looks for a fill. Its readers wait for it.
const fillCheckInterval = 15 * time.Second

// makeUpUntil makes up for each fill that ends before the next current evaluation is due. It returns shortly before that.
func (u *runner) makeUpUntil(ctx context.Context, due time.Time) {
	if !u.opts.Sites.Paired() || !records(u.group) {
		return
	}
	for {
		u.makeUp(ctx, due)

		// The caller notices a clock that was set back.
		left := u.opts.Clock.Until(due)
		if left <= fillCheckInterval || left > u.group.Interval+setBack || !backoff.Sleep(ctx, fillCheckInterval) {
			return
		}
	}
}

// makeUp evaluates recording rules for the time in which samples were missing. It waits for inputs only until due.
func (u *runner) makeUp(ctx context.Context, due time.Time) {
	other := u.opts.Sites.OtherSite()
	if other.History != nil || len(other.unfilled(u.outages())) > 0 {
		return
	}
	if u.madeUp == 0 && u.opts.Clock.Since(time.UnixMilli(other.Incomplete.Maxt)) > makeUpWindow {
		u.madeUp = other.Incomplete.Maxt
	}

	defer u.publishMadeUp(ctx, other)
	offset := u.group.QueryOffset.Milliseconds()
	for {
		at, skipped := u.nextSkipped(other, u.group, max(u.madeUp+offset, u.since))
		if !skipped || at > u.at {
			return
		}

		// From here on, the end of makeUpWindow no longer drops this timestamp.
		u.madeUp = at - offset - 1
		if !u.awaitMadeUp(ctx, other, at, due) || !u.recordMissing(ctx, at) {
			return
		}
		u.madeUp = at - offset
	}
}

// nextSkipped returns the next timestamp that a group has to make up for after a given one, if there is one.
func (r *Ruler) nextSkipped(other OtherSite, g *rules.Group, after int64) (at int64, ok bool) {
	offset := g.QueryOffset.Milliseconds()
	oldest := max(other.Incomplete.Mint, other.Filled-r.opts.CatchUp.Milliseconds())
	at = g.Next(max(after, oldest+offset))
	return at, at-offset <= other.Incomplete.Maxt
}

// makesUpInOrder reports whether groups wait for their inputs. At a site that fills no holes yet, Incomplete has no beginning.
func (r *Ruler) makesUpInOrder(other OtherSite) bool {
	return other.Incomplete.Mint != 0 && r.opts.Clock.Since(time.UnixMilli(other.Incomplete.Maxt)) <= makeUpWindow
}

// awaitMadeUp waits until the inputs of the group have made up for their timestamps before at. It returns false when the next
// current evaluation is due, or ctx has ended.
func (u *runner) awaitMadeUp(ctx context.Context, other OtherSite, at int64, due time.Time) bool {
	for published := false; ctx.Err() == nil && u.opts.Clock.Now().Before(due); published = true {
		view, changed := u.opts.Ledger.View()
		if !u.makesUpInOrder(other) || !u.inputIsBehind(view, other, at) {
			return true
		}

		// That input may be waiting for this group.
		if !published {
			u.publishMadeUp(ctx, other)
		}
		select {
		case <-changed:
		case <-time.After(u.opts.Clock.Until(due)):
		case <-ctx.Done():
		}
	}
	return false
}

// inputIsBehind reports whether a group that this one reads has yet to make up for a timestamp before at.
func (u *runner) inputIsBehind(view *ledger.View, other OtherSite, at int64) bool {
	return slices.ContainsFunc(u.inputGroups(), func(input *rules.Group) bool {
		g := view.Group(input.Key)
		if g == nil {
			return false
		}
		next, skipped := u.nextSkipped(other, input, max(g.MadeUp+input.QueryOffset.Milliseconds(), g.Since))
		return skipped && next < at
	})
}

// publishMadeUp brings the group's progress in the ledger up to date.
func (u *runner) publishMadeUp(ctx context.Context, other OtherSite) {
	if u.at == 0 || u.madeUp == 0 || !u.makesUpInOrder(other) {
		return
	}
	key := u.group.Key
	view, _ := u.opts.Ledger.View()
	if g := view.Group(key); g == nil || g.MadeUp == u.madeUp {
		return
	}

	// If this fails, it is tried again after the next evaluation.
	_, _ = u.propose(ctx, time.Time{}, &ledger.Evaluated{
		Owner: key.Owner, Namespace: key.Namespace, Name: key.Name, Lease: u.lease, Edit: u.edit, MadeUp: u.madeUp,
	})
}

// recordMissing is recordSkipped, except at the timestamps that a cluster of its own would skip too: those for which no sender has
// delivered samples.
func (u *runner) recordMissing(ctx context.Context, at int64) bool {
	if coverageAt(u.outages(), at-u.group.QueryOffset.Milliseconds(), u.opts.Grace, false).noRecords {
		return true
	}
	return u.recordSkipped(ctx, at)
}

// recordSkipped evaluates the recording rules for a skipped timestamp. It returns false when ctx has ended.
func (u *runner) recordSkipped(ctx context.Context, at int64) bool {
	e := u.evaluation(at)
	defer u.finish(e)
	e.coverage = coverageAt(u.outages(), e.queryTime(), u.opts.Grace, false)
	e.coverage.noRecords = false

	// The group's current series did not exist at that time, so they get no stale markers.
	e.coverage.noAlerts, e.before, e.makesUp = true, memory{}, true
	if !e.enter(ctx) {
		return false
	}
	e.run(u.authorize(ctx, e))
	e.leave()
	return ctx.Err() == nil
}
