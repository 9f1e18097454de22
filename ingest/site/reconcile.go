package site

import (
	"context"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/site/merge"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/series"
)

// forkMargin covers what was written after a fork with a timestamp before it.
const forkMargin = time.Minute

// reconcile removes those samples of this standby that have lost against the primary's.
func (s *Site) reconcile(ctx context.Context, primary *Status) error {
	before := s.cursor().Site
	wasPrimary := before.Diverged && before.Resigned != 0
	if wasPrimary {
		if err := s.opts.ForgetAlerts(ctx); err != nil {
			return fmt.Errorf("forget the alerts of this site: %w", err)
		}
	}

	p, err := s.newPass(ctx, primary)
	if err != nil {
		return err
	}

	// Only raw samples can be told apart.
	now := s.opts.Clock.Now()
	raw := s.opts.Retention().Samples
	if primary.RawRetention > 0 {
		raw = min(raw, primary.RawRetention)
	}
	span := series.Span{Mint: max(p.fork.Since-merge.LateResults, now.Add(-raw).UnixMilli()), Maxt: now.UnixMilli()}
	todo := feed.Backlog(nil).With(feed.BacklogRange{Span: span, Unverified: feed.AllPartitions()})
	if err := p.over(ctx, todo, span.Mint, func(feed.TimeRange) error { return nil }); err != nil {
		return err
	}

	// A site that has come back from an older copy of its disks lacks more than the time since the fork.
	var own feed.Report
	if wasPrimary && before.Fork.From == s.opts.ClusterID() {
		if own, err = s.opts.Report(ctx, before.Fork.FromStamp); err != nil {
			return fmt.Errorf("read the changes of this site: %w", err)
		}
	}

	return p.commit(ctx, func(m *standby.Cursor) {
		if own.Unknown {
			recheckAll(m, now, s.opts.Retention().Longest)
		}
		m.Site.Diverged, m.Site.Revision = false, primary.Revision
	})
}
