package site

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

var (
	errOwnURLs   = errors.New("the URLs in barograph.follow lead only to this site itself")
	errNotActive = errors.New("the site at the URLs in barograph.follow runs without mode: active")
	errNoStatus  = errors.New("the other site does not report its role: its release is too old, or a proxy blocks " + Path)
	errThirdSite = errors.New("barograph.follow names more than one other active site, but a region can have only two")
)

// active reports whether this site is one of two active ones.
func (s *Site) active() bool { return s.opts.Active != nil }

// partner returns the site with which an active one shares its state, or nil. A primary may have yet to get mode: active.
func (v view) partner() *Status {
	if p := v.primary(); p != nil && p.Finalized {
		return p
	}
	return v.find(func(o *Status) bool { return o.Active && o.Finalized })
}

func (v view) whyNoPartner() error {
	switch {
	case v.err != nil:
		return v.err
	case v.pending:
		return errors.New("the other site has not responded yet")
	case len(v.sites) == 0:
		return errOwnURLs
	case v.find(func(o *Status) bool { return o.Active || o.Primary }) == nil:
		return errNotActive
	}
	return errNoStatus
}

// partner returns the other active site, or why there is none.
func (s *Site) partner() (*Status, error) {
	v := s.watcher.view()
	other := v.partner()
	switch {
	case other == nil:
		return nil, v.whyNoPartner()
	case v.find(func(o *Status) bool { return o.Active && o != other }) != nil:
		return nil, errThirdSite
	}
	return other, nil
}

// connect returns a client for the change feed of another site.
func (s *Site) connect(other *Status) *standby.Peer {
	settings := s.watcher.settings().Settings
	settings.URLs = other.urls
	return s.opts.Connect(settings, s.writes())
}

// NotifiesFirst reports whether this active site sends notifications without waiting for the other one.
func (s *Site) NotifiesFirst() bool {
	m, other := s.cursor(), s.watcher.view().partner()
	switch {
	case other == nil:
		return m.IsPrimary()
	case other.Silent:
		return true
	case other.Primary: // Even one with a lower term may not know of this site's promotion.
		return false
	}
	// If neither is the primary, as after the loss of its disks, one must still go first.
	return m.IsPrimary() || other.Active && s.opts.ClusterID() > other.ID
}

// decideActive is decide for an active site.
func (s *situation) decideActive(m *standby.Cursor) step {
	if m.Site.Pair.Since == 0 {
		activate(m, s.now)
	}
	queueHoles(&m.Site.Pair, s.outages, s.now, s.retention)

	if m.IsPrimary() {
		other := s.successor(s.self, m.Site.Term)
		if other == nil {
			return step{}
		}
		resign(m, s.now)
		if other.Fork.At > m.Site.Fork.At {
			m.Site.Fork = other.Fork
		}
		return step{event: "Another site is the primary with a higher term; this site becomes its secondary"}
	}

	if primary := s.primary(); primary != nil {
		m.Site.Term = max(m.Site.Term, primary.Term)
		if primary.Merged[s.self] == m.Site.Resigned {
			m.Site.Resigned = 0
		}
	}
	return step{}
}

// activate begins the record of an active site. It has the whole history of the other site to copy, or at least to compare.
func activate(m *standby.Cursor, now time.Time) {
	started := now.UnixMilli()
	pair := standby.Pair{
		Since: started, Queued: started, Filled: started, Incomplete: started,
		History: &series.Span{Mint: standby.UnknownStart, Maxt: started + holeMargin.Milliseconds()},
	}
	if !m.IsPrimary() && m.At != 0 { // As a standby, it has repeated the deletions up to then.
		pair.Since = m.At
	}

	// From now on, the site keeps track of what it has to copy.
	m.Coverage = m.Coverage.Filter(func(missing coverage.Missing) bool { return missing.Cause.Permanent() })

	m.Cursor = feed.Cursor{Number: m.Number, Stamp: []byte{}}
	m.Site.Pair, m.Site.Switch, m.Site.Merging = pair, standby.Switch{}, standby.Merging{}
	m.Site.Drill, m.Site.Outstanding = false, false
}

// deactivate ends the record of a site that runs without mode: active. A secondary has a history of its own, like a former primary.
func deactivate(m *standby.Cursor, now time.Time) {
	if !m.IsPrimary() {
		resign(m, now)
	}
	m.Site.Fork = standby.Fork{Until: m.Site.Pair.Since}
	m.Site.Pair = standby.Pair{}
}

// promoteActive makes this active site the primary. Both sites go on working, so there is nothing to catch up with.
func (s *Site) promoteActive(ctx context.Context, v view, o PromoteOptions) error {
	if primary := v.primary(); primary != nil && !primary.Active && !o.Force && !s.cursor().IsPrimary() {
		return RefusedError{errors.New("the primary runs without mode: active, so it would become a standby, and stop accepting writes; " +
			"give it that mode, or add --force")}
	}

	return s.change(ctx, func(m *standby.Cursor) error {
		if m.IsPrimary() {
			if v.primary() != nil { // This settles a contest between two primaries.
				m.Site.Term = v.nextTerm(m.Site.Term)
			}
			return nil
		}

		now := s.opts.Clock.Now().UnixMilli()
		fork := standby.Fork{At: now, Until: now, By: s.opts.ClusterID(), From: m.Primary, Stamp: s.stamp(ctx), RuleGroups: m.Site.Fork.RuleGroups}
		switch {
		case s.keepsGroups(*m): // The groups that the other site has lost must not count as removed there.
			fork.RuleGroups = nil
		case m.Site.Resigned == 0: // Otherwise some of its groups have not been the other site's.
			fork.RuleGroups = hashRuleGroups(s.opts.Groups().RuleGroups)
		}

		m.Promoted, m.Site.Term, m.Site.Fork = now, v.nextTerm(m.Site.Term), fork
		m.Site.Until, m.Site.RemoteWrite = cmp.Or(m.Site.Pair.Seen, now), s.watcher.remoteWrite(m.Primary)
		m.Site.Resigned, m.Site.Diverged = 0, false
		m.Replaced = 0 // The other site now gets back the groups that it has lost.
		return nil
	})
}

// yielding reports whether the former primary is about to learn of this active site's promotion.
func (s *Site) yielding(m standby.Cursor, v view) bool {
	rival := v.primary()
	recent := s.opts.Clock.Since(time.UnixMilli(m.Promoted)) < yieldWindow
	return m.IsPrimary() && recent && rival != nil && rival.Term < m.Site.Term && slices.Contains(rival.Reaches, s.opts.ClusterID())
}
