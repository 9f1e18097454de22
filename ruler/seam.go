package ruler

import (
	"context"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/ledger"
	"github.com/barograph-db/barograph/ruler/rules"
)

// After a split brain, neither site may have evaluated the seconds around the promotion. The former primary yields before its last
// timestamps are due, and the promoted site skips them for lack of samples. It evaluates this seam once the merge has brought them.

// closeSeam records the results that are missing between those of the former primary and those of this cluster.
func (u *runner) closeSeam(ctx context.Context) {
	if u.seamClosed || u.opts.Takeover.At == 0 || !records(u.group) {
		return
	}
	resigned := u.opts.Sites.MergedUntil()
	skipped := u.seamTimestamps(resigned)
	if len(skipped) == 0 {
		return
	}

	// A primary that was down until just before it yielded has no samples of that time either.
	wasRunning, err := u.hasResultBefore(ctx, resigned-resultDelay.Milliseconds())
	if err != nil { // This is tried again after the next evaluation.
		return
	}
	u.seamClosed = true
	if !wasRunning {
		return
	}
	for _, at := range skipped {
		if !u.recordSkipped(ctx, at) {
			return
		}
	}
}

// seamTimestamps returns the timestamps that the recording rules have skipped at the takeover, and that were not yet due when the
// former primary resigned. There are none if this cluster's samples do not continue that primary's series.
func (u *runner) seamTimestamps(resigned int64) (skipped []int64) {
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
	e := u.evaluation(at)
	defer u.finish(e)
	ctx = u.authorize(ctx, e)

	from := e.queryTime() - u.group.Interval.Milliseconds()
	for _, r := range u.group.Rules {
		if r.Kind != rules.Recording || e.out.Paused {
			continue
		}
		results, err := u.last(ctx, labels.FromStrings(model.MetricNameLabel, r.Name), from, e.queryTime())
		if err != nil || len(results) > 0 {
			return err == nil, err
		}
	}
	return false, nil
}
