package site

import (
	"context"
	"math"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/series"
)

// After an outage, a gateway would repeat the values that its groups had before, and alerts would go by these. So an active site
// first fetches the last minutes of its pushed series. They have no senders to wait for. If that fails, the outdated repeats are
// corrected when the hole is filled.

const (
	// primeWindow is how much of the end of an outage is fetched.
	primeWindow = 15 * time.Minute
	// primeTimeout is how long after an outage repeats wait for that. Rules resume after a minute.
	primeTimeout = 45 * time.Second
)

// unprimed returns the last outage, and whether repeats are still waiting for its pushes.
func unprimed(p standby.Pair, outages []Outage, now time.Time) (last Outage, waiting bool) {
	if len(outages) == 0 {
		return Outage{}, false
	}
	last = outages[len(outages)-1]
	return last, last.Maxt > p.Primed && now.Sub(time.UnixMilli(last.Maxt)).Abs() < primeTimeout
}

// HoldsRepeats reports whether the pushed groups of this active site may have newer values at the other one.
func (s *Site) HoldsRepeats() bool {
	outages, current := s.opts.Active.Outages()
	if !current { // There may have been one.
		return time.Since(s.created) < primeTimeout
	}
	_, waiting := unprimed(s.cursor().Site.Pair, outages, s.opts.Clock.Now())
	return waiting
}

// primeIfDue makes one attempt to fetch the pushes of the last outage, and then lets the repeats go on.
func (f *filler) primeIfDue(ctx context.Context, outages []Outage) error {
	last, waiting := unprimed(f.cursor().Site.Pair, outages, f.opts.Clock.Now())
	if v := f.watcher.view(); !waiting || v.partner() == nil && v.pending {
		return nil
	}

	if other, err := f.partner(); err == nil && len(f.opts.Groups().PushedGroups) > 0 {
		if !other.Detailed {
			return nil
		}
		if err := f.prime(ctx, other, last); err != nil && ctx.Err() == nil {
			f.opts.Logger.Warn("Could not fetch the pushes of an outage from the other site; pushed groups have older values until its hole is filled", "err", err)
		}
	}
	return f.change(ctx, func(m *standby.Cursor) error {
		m.Site.Pair.Primed = last.Maxt
		return nil
	})
}

func (f *filler) prime(ctx context.Context, other *Status, o Outage) error {
	ctx, cancel := context.WithDeadline(ctx, time.UnixMilli(o.Maxt).Add(primeTimeout))
	defer cancel()

	span := series.Span{Mint: max(o.Mint-holeMargin.Milliseconds(), o.Maxt-primeWindow.Milliseconds()), Maxt: f.opts.Clock.Now().UnixMilli()}
	hole := f.hole(piece{Span: span, outage: o.Span}, other)
	hole.OnlyPushed = true

	// Like the polls of a standby, this is not limited by barograph.follow.rate.
	settings := f.watcher.settings().Settings
	settings.URLs, settings.Rate = other.urls, math.MaxInt32
	return f.copy(ctx, f.opts.Connect(settings, true), hole, new(feed.AllPartitions()))
}
