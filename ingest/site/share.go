package site

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// shareInterval is the time between two requests of an active site for the other's silences, rule groups and deletions.
	shareInterval = 10 * time.Second
	// seenInterval is how often standby.Pair.Seen is committed.
	seenInterval = 30 * time.Second
	// maxSharedDeletions is the number of deletions in one Status.
	maxSharedDeletions = 100
)

var errStalled = errors.New("the other site has stopped evaluating rules")

// partnerCatalog is the last catalog of the other active site. It has no pushed groups.
type partnerCatalog struct {
	id        string
	recovered int64 // see standby.Peer.Recovered
	*catalog.Catalog
}

// readCatalog returns the current catalog of the other active site. Only what has changed crosses the link.
func (s *Site) readCatalog(ctx context.Context, other *Status) (*partnerCatalog, error) {
	known := &catalog.Catalog{}
	if last := s.lastCatalog.Load(); last != nil && last.id == other.ID {
		known = last.Catalog
	}

	peer := s.connect(other)
	id, current, err := peer.UpdateCatalog(ctx, known)
	if err != nil {
		return nil, err
	}
	if id != other.ID {
		return nil, errors.New("another cluster has taken the place of the other site")
	}

	theirs := &partnerCatalog{id: id, recovered: peer.Recovered(), Catalog: current}
	s.lastCatalog.Store(theirs)
	return theirs, nil
}

// Alerting implements alertmanager.Pair.
func (s *Site) Alerting(ctx context.Context) (own, other string, records map[string][]byte, _ error) {
	if s.watcher.view().partner() == nil { // The link may just have come back, and the receivers with it.
		s.watcher.recheck(ctx, request{Details: s.decides()})
	}
	partner, err := s.partner()
	if err != nil {
		return "", "", nil, err
	}
	if partner.RulesStalled { // Its alerts would never end.
		return "", "", nil, errStalled
	}
	theirs, err := s.readCatalog(ctx, partner)
	if err != nil {
		return "", "", nil, err
	}
	return s.opts.ClusterID(), partner.ID, theirs.Alerting, nil
}

// runSharing takes over what users change at the other active site while this node leads, until ctx ends.
func (s *Site) runSharing(ctx context.Context) {
	var next, lost time.Time
	for backoff.Sleep(ctx, tickInterval) {
		other, err := s.partner()
		s.logLink(&lost, other, err)
		if err != nil || !s.decides() || !other.Detailed || s.cursor().Site.Pair.Since == 0 {
			s.shareErr.Store(nil)
			continue
		}
		if time.Now().Before(next) {
			continue
		}

		next = time.Now().Add(shareInterval)
		err = s.share(ctx, other)
		if err == nil || ctx.Err() != nil {
			s.shareErr.Store(nil)
			continue
		}
		s.metrics.shareFailures.Inc()
		if s.shareErr.Swap(&err) == nil {
			s.opts.Logger.Warn("Could not take over the changes of the other site; retrying", "err", err)
		}
	}
}

// logLink logs when the other site stops responding, and when it is back. lost is zero while it responds.
func (s *Site) logLink(lost *time.Time, other *Status, err error) {
	switch {
	case other == nil && lost.IsZero() && s.watcher.view().err != nil:
		*lost = time.Now()
		s.opts.Logger.Warn("The other site does not respond", "err", err)
	case other != nil && !lost.IsZero():
		s.opts.Logger.Info("The other site responds again", "site", other.Name, "after", time.Since(*lost).Round(time.Second))
		*lost = time.Time{}
	}
}

// share makes one round. A kind of change that fails does not hold up the others.
func (s *Site) share(ctx context.Context, other *Status) error {
	theirs, err := s.readCatalog(ctx, other)
	if err != nil {
		return fmt.Errorf("read the silences and rule groups of the other site: %w", err)
	}
	if err := s.recordPartner(ctx, other, theirs.recovered); err != nil {
		return err
	}

	return errors.Join(
		s.opts.Active.ShareSilences(ctx, theirs.Alerting),
		s.shareRuleGroups(ctx, other, theirs.Catalog),
		s.repeatDeletions(ctx, other),
	)
}

// recordPartner commits that the other site has been read, and any gap since the last time.
func (s *Site) recordPartner(ctx context.Context, other *Status, recovered int64) error {
	return s.change(ctx, func(m *standby.Cursor) error {
		now := s.opts.Clock.Now()
		settled := true
		if m.Primary == other.ID && other.FillsGaps {
			var c contact
			c, settled = s.contactWith(other)
			if settled {
				queueLinkGaps(&m.Site.Pair, c)
			}
		}
		if settled && now.Sub(time.UnixMilli(m.Site.Pair.Seen)).Abs() >= seenInterval {
			m.Site.Pair.Seen = now.UnixMilli()
		}
		*m = m.WithRecovery(recovered, now)
		if m.Primary == other.ID {
			return nil
		}

		// A primary that is new to this site has never had its rule groups, so it takes them over before they are mirrored.
		m.Primary, m.Site.Pair.Deleted = other.ID, 0
		if !m.IsPrimary() && len(s.opts.Groups().RuleGroups) > 0 {
			m.Site.Resigned, m.Site.Fork.RuleGroups = now.UnixMilli(), nil
		}
		return nil
	})
}

// shareRuleGroups gives a secondary the groups of the primary, and a primary the changes of its predecessor.
func (s *Site) shareRuleGroups(ctx context.Context, other *Status, theirs *catalog.Catalog) error {
	m := s.cursor()
	mirror := s.opts.Active.MirrorRuleGroups
	switch {
	case m.IsPrimary():
		if other.Active && other.Resigned != 0 && other.Resigned != m.Site.Merged[other.ID] {
			return s.takeRuleGroups(ctx, other, theirs)
		}

	case !other.Primary:
		if len(s.opts.Groups().RuleGroups) == 0 { // The primary has lost its disks, and returned as this site.
			return mirror(ctx, theirs.RuleGroups, false)
		}

	case m.Site.Resigned == 0:
		return mirror(ctx, theirs.RuleGroups, !s.keepsGroups(m))

	case s.opts.Clock.Since(time.UnixMilli(m.Site.Resigned)) >= mergeGrace:
		return mirror(ctx, additions(theirs, s.opts.Groups(), m.Site.Fork.RuleGroups).RuleGroups, false)
	}
	return nil
}

// takeRuleGroups applies what has changed at an active former primary since both sites had the same groups.
func (s *Site) takeRuleGroups(ctx context.Context, former *Status, theirs *catalog.Catalog) error {
	self := s.opts.ClusterID()
	var last standby.Fork
	for _, fork := range []standby.Fork{s.cursor().Site.Fork, former.Fork} {
		ofThisPair := fork.By == self && fork.From == former.ID || fork.By == former.ID && fork.From == self
		if ofThisPair && fork.At > last.At {
			last = fork
		}
	}

	if err := s.applyRuleGroups(ctx, last, theirs.RuleGroups, false); err != nil {
		return err
	}
	return s.change(ctx, func(m *standby.Cursor) error {
		m.Site.Merged = s.withMerged(m.Site.Merged, former)
		return nil
	})
}

// repeatDeletions carries out the next deletions that users have made at the other site.
func (s *Site) repeatDeletions(ctx context.Context, other *Status) error {
	pair := s.cursor().Site.Pair
	if other.LastDeletion == pair.Deleted {
		return nil
	}
	status, err := s.watcher.ask(ctx, other.urls[0], request{DeletedAfter: &pair.Deleted})
	if err != nil {
		return fmt.Errorf("read the deletions of the other site: %w", err)
	}
	if status.ID != other.ID || status.Deletions == nil {
		return errors.New("the other site cannot list its deletions at the moment")
	}

	for _, d := range status.Deletions.List {
		if d.At < pair.Since { // This site has only what was left of those samples.
			continue
		}
		if err := s.repeatDeletion(ctx, d); err != nil {
			return fmt.Errorf("delete what was deleted at the other site: %w", err)
		}
	}
	return s.change(ctx, func(m *standby.Cursor) error {
		if m.Primary == other.ID {
			m.Site.Pair.Deleted = status.Deletions.Through
			m.MissedDeletions = m.MissedDeletions || status.Deletions.Forgotten.Concerns(pair.Deleted, pair.Since)
		}
		return nil
	})
}

func (s *Site) repeatDeletion(ctx context.Context, d catalog.Deletion) error {
	matchers, err := series.RestoreMatchers(d.Matchers)
	if err != nil {
		return err
	}
	began := s.opts.Clock.Now()
	deletion := feed.Deletion{Mint: d.Mint, Maxt: d.Maxt, Matchers: matchers, Mirrored: true}
	if err := s.opts.Delete(ctx, &deletion); err != nil {
		return err
	}
	s.opts.Logger.Info("Repeated a deletion of the other site", "matchers", fmt.Sprint(matchers))
	return s.opts.Replication.RecordDeletion(ctx, began, deletion)
}
