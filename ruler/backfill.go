package ruler

import (
	"context"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

// The recording rules of an active site skip the time for which it lacks samples (othersite.go). Once these have been copied from
// the other site, each group backfills the skipped timestamps between its regular evaluations. It stores only the results that
// are still missing.
//
// A stored result is never replaced, so a group must not overtake those whose results it reads. Each publishes its progress in the
// ledger, and waits until its inputs have backfilled their earlier timestamps. The earliest timestamp of all never waits, so groups
// may also read each other.

// backfillWindow is how long after a fill a group that has moved to another node is still backfilled there. It also limits
// the wait for inputs, which may be stuck.
const backfillWindow = 15 * time.Minute

// fillCheckInterval is how often a group that waits for its next evaluation looks for a fill. Its readers wait for it.
const fillCheckInterval = 15 * time.Second

// backfillUntil backfills after each fill that ends before the next regular evaluation is due. It returns shortly before that.
func (u *runner) backfillUntil(ctx context.Context, due time.Time) {
	if !u.opts.Sites.Paired() || !records(u.group) {
		return
	}
	for {
		u.backfill(ctx, due)

		// The caller notices a clock that was set back.
		left := u.opts.Clock.Until(due)
		if left <= fillCheckInterval || left > u.group.Interval+setBack || !backoff.Sleep(ctx, fillCheckInterval) {
			return
		}
	}
}

// backfill evaluates recording rules for the time in which samples were missing. It waits for inputs only until due.
func (u *runner) backfill(ctx context.Context, due time.Time) {
	other := u.opts.Sites.OtherSite()
	if other.History != nil || len(other.unfilled(u.outages())) > 0 {
		return
	}
	if u.backfilled == 0 && u.opts.Clock.Since(time.UnixMilli(other.Incomplete.Maxt)) > backfillWindow {
		u.backfilled = other.Incomplete.Maxt
	}

	defer u.publishBackfilled(ctx, other)
	offset := u.group.QueryOffset.Milliseconds()
	for {
		at, skipped := u.nextSkipped(other, u.group, max(u.backfilled+offset, u.since))
		if !skipped || at > u.at {
			return
		}

		// From here on, the end of backfillWindow no longer drops this timestamp.
		u.backfilled = at - offset - 1
		if !u.awaitBackfilled(ctx, other, at, due) || !u.recordMissing(ctx, at) {
			return
		}
		u.backfilled = at - offset
	}
}

// nextSkipped returns the next timestamp that a group has to backfill after a given one, if there is one.
func (r *Ruler) nextSkipped(other OtherSite, g *rules.Group, after int64) (at int64, ok bool) {
	offset := g.QueryOffset.Milliseconds()
	oldest := max(other.Incomplete.Mint, other.Filled-r.opts.CatchUp.Milliseconds())
	at = g.Next(max(after, oldest+offset))
	return at, at-offset <= other.Incomplete.Maxt
}

// backfillsInOrder reports whether groups wait for their inputs. At a site that fills no holes yet, Incomplete has no beginning.
func (r *Ruler) backfillsInOrder(other OtherSite) bool {
	return other.Incomplete.Mint != 0 && r.opts.Clock.Since(time.UnixMilli(other.Incomplete.Maxt)) <= backfillWindow
}

// awaitBackfilled waits until the inputs of the group have backfilled their timestamps before at. It returns false when the next
// regular evaluation is due, or ctx has ended.
func (u *runner) awaitBackfilled(ctx context.Context, other OtherSite, at int64, due time.Time) bool {
	for published := false; ctx.Err() == nil && u.opts.Clock.Now().Before(due); published = true {
		view, changed := u.opts.Ledger.View()
		if !u.backfillsInOrder(other) || !u.inputIsBehind(view, other, at) {
			return true
		}

		// That input may be waiting for this group.
		if !published {
			u.publishBackfilled(ctx, other)
		}
		select {
		case <-changed:
		case <-time.After(u.opts.Clock.Until(due)):
		case <-ctx.Done():
		}
	}
	return false
}

// inputIsBehind reports whether a group that this one reads has yet to backfill a timestamp before at.
func (u *runner) inputIsBehind(view *ledger.View, other OtherSite, at int64) bool {
	return slices.ContainsFunc(u.inputGroups(), func(input *rules.Group) bool {
		g := view.Group(input.Key)
		if g == nil {
			return false
		}
		next, skipped := u.nextSkipped(other, input, max(g.Backfilled+input.QueryOffset.Milliseconds(), g.Since))
		return skipped && next < at
	})
}

// publishBackfilled brings the group's progress in the ledger up to date.
func (u *runner) publishBackfilled(ctx context.Context, other OtherSite) {
	if u.at == 0 || u.backfilled == 0 || !u.backfillsInOrder(other) {
		return
	}
	key := u.group.Key
	view, _ := u.opts.Ledger.View()
	if g := view.Group(key); g == nil || g.Backfilled == u.backfilled {
		return
	}

	// If this fails, it is tried again after the next evaluation.
	_, _ = u.propose(ctx, time.Time{}, &ledger.Evaluated{
		Owner: key.Owner, Namespace: key.Namespace, Name: key.Name, Lease: u.lease, Edit: u.edit, Backfilled: u.backfilled,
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

// recordSkipped evaluates the group in modeBackfill. It returns false when ctx has ended.
func (u *runner) recordSkipped(ctx context.Context, at int64) bool {
	e := u.newEvaluation(modeBackfill, at)
	defer u.finish(e)
	if !e.turn.acquire(ctx) {
		return false
	}
	e.run(u.authorize(ctx, e))
	e.turn.release()
	return ctx.Err() == nil
}

// After a split brain, neither site may have evaluated the seconds around the promotion. The former primary yields before its last
// timestamps are due, and the promoted site skips them for lack of samples. It backfills them once the merge has brought the samples.

// backfillPromotion records the results that are missing between those of the former primary and those of this cluster.
func (u *runner) backfillPromotion(ctx context.Context) {
	if u.promotionBackfilled || u.opts.Takeover.At == 0 || !records(u.group) {
		return
	}
	resigned := u.opts.Sites.MergedUntil()
	skipped := u.skippedAtPromotion(resigned)
	if len(skipped) == 0 {
		return
	}

	// A primary that was down until just before it yielded has no samples of that time either.
	wasRunning, err := u.hasResultBefore(ctx, resigned-resultDelay.Milliseconds())
	if err != nil { // This is tried again after the next evaluation.
		return
	}
	u.promotionBackfilled = true
	if !wasRunning {
		return
	}
	for _, at := range skipped {
		if !u.recordSkipped(ctx, at) {
			return
		}
	}
}

// skippedAtPromotion returns the timestamps that the recording rules have skipped at the takeover, and that were not yet due when the
// former primary resigned. There are none if this cluster's samples do not continue that primary's series.
func (u *runner) skippedAtPromotion(resigned int64) (skipped []int64) {
	view, _ := u.opts.Ledger.View()
	promotion := u.opts.Takeover.outageIn(view)
	if promotion == nil || resigned < promotion.Begin || u.opts.Clock.Since(time.UnixMilli(resigned)) > u.opts.CatchUp {
		return nil
	}

	unrecorded := func(queryTime int64) bool {
		return coverageAt([]ledger.Outage{*promotion}, queryTime, u.opts.Grace, false).noRecords
	}
	if unrecorded(resigned + continued.Milliseconds()) {
		return nil
	}

	offset := u.group.QueryOffset.Milliseconds()
	for at := u.group.Next(resigned - resultDelay.Milliseconds()); at-offset <= promotion.End; at = u.group.Next(at) {
		if unrecorded(at - offset) {
			skipped = append(skipped, at)
		}
	}
	return skipped
}

// hasResultBefore reports whether a recording rule of the group has a result for the interval that ends at a timestamp.
func (u *runner) hasResultBefore(ctx context.Context, at int64) (bool, error) {
	e := u.newEvaluation(modeRegular, at)
	defer u.finish(e)
	ctx = u.authorize(ctx, e)

	from := e.queryTime() - u.group.Interval.Milliseconds()
	for _, r := range u.group.Rules {
		if r.Kind != rules.Recording || e.out.Paused {
			continue
		}
		results, err := e.last(ctx, labels.FromStrings(model.MetricNameLabel, r.Name), from, e.queryTime())
		if err != nil || len(results) > 0 {
			return err == nil, err
		}
	}
	return false, nil
}

// omitMerged removes the samples for the time of an outage whose series already have a result for that interval. The former primary
// may have gone on evaluating, and its results may have been merged while this cluster was waiting for senders. Those of
// another active site fill holes.
func (e *evaluation) omitMerged(ctx context.Context, res *result) error {
	hasOtherSite := e.opts.Takeover.At != 0 || e.opts.Sites.Paired()
	inOutage := e.mode == modeBackfill || slices.ContainsFunc(e.coverage.away, func(s alert.Span) bool { return e.queryTime() <= s.To })
	if !hasOtherSite || !inOutage || len(res.samples) == 0 {
		return nil
	}

	// Its timestamps differ from this cluster's by at most half an interval, while the previous evaluation is a whole one away.
	radius := e.group.Interval.Milliseconds() / 2
	stored, err := e.last(ctx, labels.FromStrings(model.MetricNameLabel, res.rule.Name), e.queryTime()-radius, e.queryTime()+radius)
	if err != nil {
		return err
	}
	merged := seriesOf(stored).all
	res.samples = slices.DeleteFunc(res.samples, func(s Sample) bool {
		_, found := merged[s.Labels]
		return found && !value.IsStaleNaN(s.Value)
	})
	return nil
}
