package site

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby"
)

// mergedRetention is how long a primary remembers a merge. A standby that has not heard of it by then is merged again.
const mergedRetention = 30 * 24 * time.Hour

// fetch merges the writes of a former primary into this site. Of a drill, it takes only the samples.
func (s *Site) fetch(ctx context.Context, former *Status) error {
	p, err := s.newPass(ctx, former)
	if err != nil {
		return err
	}

	m := s.cursor()
	if m.Primary != former.ID { // Nothing is known about its history.
		m.Cursor, m.Site.Fork = feed.Cursor{}, standby.Fork{}
	}
	changes, deletions, err := p.peer.Changes(ctx, m.Stamp)
	if err != nil {
		return fmt.Errorf("read the changes of the former primary: %w", err)
	}
	if former.Drill {
		deletions = nil
	}

	if m.Site.Merging.Resigned != former.Resigned {
		s.opts.Logger.Info("Fetching the last writes of the former primary", "site", former.Name)
		began := s.opts.Clock.Now()
		if !former.Drill {
			if err := p.applyChanges(ctx, m.Site.Fork, deletions, len(changes.Unverified) > 0); err != nil {
				return err
			}
		}

		// The old stamp stays until the end, since the deletions are needed once more.
		learned := m.Learn(changes, began, s.opts.Retention())
		err := p.commit(ctx, func(next *standby.Cursor) {
			next.Primary, next.Stamp = former.ID, m.Stamp
			next.MissedDeletions = next.MissedDeletions || p.peer.MissedDeletions() && !former.Drill
			next.At, next.Backlog, next.Stored = learned.At, learned.Backlog, learned.Stored
			next.Site.Merging = standby.Merging{Resigned: former.Resigned, Began: began.UnixMilli(), Stamp: learned.Stamp}
		})
		if err != nil {
			return err
		}
	}

	m = s.cursor()
	err = p.over(ctx, m.Backlog, m.Stored, func(done feed.TimeRange) error {
		return p.commit(ctx, func(next *standby.Cursor) { next.Cursor = next.Done(done) })
	})
	if err != nil {
		return err
	}
	return p.finishFetch(ctx, former, deletions)
}

// applyChanges takes over the silences, rule groups and deletions of the former primary. If that has lost its change log, it may
// have gone back in time, so only its new groups count.
func (p *pass) applyChanges(ctx context.Context, fork standby.Fork, deletions []*feed.Deletion, lostLog bool) error {
	if err := p.opts.MergeSilences(ctx, p.catalog.Alerting); err != nil {
		return fmt.Errorf("store the silences of the former primary: %w", err)
	}

	if err := p.applyRuleGroups(ctx, fork, p.catalog.RuleGroups, lostLog); err != nil {
		return err
	}

	for _, d := range deletions {
		if err := p.opts.Delete(ctx, d); err != nil {
			return fmt.Errorf("delete what was deleted at the former primary: %w", err)
		}
	}
	return nil
}

// finishFetch does what has to wait for the samples.
func (p *pass) finishFetch(ctx context.Context, former *Status, deletions []*feed.Deletion) error {
	pushed := p.catalog.PushedGroups
	if former.Drill {
		pushed = nil
	}
	if err := p.opts.Merger.AdoptGroups(ctx, pushed); err != nil {
		return fmt.Errorf("store the pushed groups of the former primary: %w", err)
	}

	if !former.Drill {
		if err := p.opts.InheritAlerts(ctx, p.catalog.Alerting, p.fork.Since-forkMargin.Milliseconds()); err != nil {
			return fmt.Errorf("store the alerts of the former primary: %w", err)
		}
	}

	// The former primary repeats these like any standby. Any earlier, that would erase what it has received after a deletion.
	began := time.UnixMilli(p.cursor().Site.Merging.Began)
	for _, d := range deletions {
		if err := p.opts.Replication.RecordDeletion(ctx, began, *d); err != nil {
			return err
		}
	}

	err := p.commit(ctx, func(m *standby.Cursor) {
		m.Stamp, m.Replaced = m.Site.Merging.Stamp, 0
		m.Site.Merging, m.Site.Merged, m.Site.Outstanding = standby.Merging{}, p.withMerged(m.Site.Merged, former), false
		m.Site.Merges++
	})
	if err == nil {
		p.opts.Logger.Info("This site has all writes of the former primary", "site", former.Name)
	}
	return err
}

// withMerged returns standby.Site.Merged after the merge of a former primary.
func (s *Site) withMerged(before map[string]int64, former *Status) map[string]int64 {
	merged := map[string]int64{}
	maps.Copy(merged, before)
	maps.DeleteFunc(merged, func(_ string, resigned int64) bool {
		return s.opts.Clock.Since(time.UnixMilli(resigned)) > mergedRetention
	})
	merged[former.ID] = former.Resigned
	return merged
}
