package site

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/sitestatus"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/base/redact"
	"github.com/barograph-db/barograph/storage/coverage"
)

// Report describes the role of this site for its operators. It must have barograph.follow.
func (s *Site) Report() *sitestatus.Report {
	m, v := s.cursor(), s.watcher.view()
	r := &sitestatus.Report{
		Region: s.opts.Region, Term: m.Site.Term, Phase: string(m.Site.Phase), Abandoned: m.Site.Abandoned,
		Unmerged: m.Site.Resigned != 0, BacklogSeconds: int64(m.BacklogLength().Seconds()), PromotionRisk: s.promotionRisk(m, v),
	}
	for _, text := range s.watcher.settings().URLs {
		r.Follows = append(r.Follows, redact.Text(text))
	}
	for _, o := range v.sites {
		r.Sites = append(r.Sites, sitestatus.OtherSite{
			Name: o.Name, URL: redact.Text(o.urls[0]), Primary: o.Primary, Term: o.Term, Drill: o.Primary && o.Drill,
			Active: o.Active, Silent: o.Silent, Reaches: slices.Contains(o.Reaches, s.opts.ClusterID()),
			LagSeconds: int64(o.Lag.Seconds()), EverySeconds: int64(o.Every.Seconds()),
		})
	}
	if s.writes() && m.IsPrimary() && !m.Site.Drill {
		r.SilentStandbys = s.watcher.silentStandbys(v, s.active())
	}
	if err := s.lastError(m, v); err != nil {
		r.Error = err.Error()
	}
	if s.keepsGroups(m) {
		r.KeepsGroupsUntil = m.KeepsGroupsUntil().UTC()
	}
	r.LostUntil, r.MissedDeletions = s.lostUntil(m), m.MissedDeletions

	if s.active() {
		s.reportActive(r, m, v)
		return r
	}
	if m.IsPrimary() != s.writes() && r.Phase == "" {
		r.Phase = sitestatus.Restarting
	}
	if s.writes() {
		r.Promoted = time.UnixMilli(cmp.Or(s.opts.Role.Promoted, s.opts.Role.First)).UTC()
		r.Drill, r.Unmerged = m.Site.Drill, v.unmerged(m) != nil
		r.Advice = s.advice(m, v)
		if r.Drill {
			r.PrimaryDown = s.health.current()
		}
		return r
	}

	if m.At != 0 {
		r.Until = time.UnixMilli(m.Until()).UTC()
	}
	r.PrimaryDown = s.health.current()
	r.NoPrimary = r.Phase == "" && v.lacksPrimary(m)
	return r
}

// lostUntil returns the end of the warnings that may last until somebody acknowledges them, or zero if there are none.
func (s *Site) lostUntil(m standby.Cursor) time.Time {
	var ends []int64
	for _, loss := range m.InheritedLosses(s.retainedFrom()).Missing {
		if loss.Cause != coverage.Dropped {
			ends = append(ends, loss.Maxt)
		}
	}

	isMerging := m.Site.Merging.Resigned != 0 && s.watcher.view().unmerged(m) != nil
	if m.Site.Outstanding && !isMerging {
		for _, span := range m.Uncopied(s.retainedFrom()) {
			ends = append(ends, span.Maxt)
		}
	}

	if len(ends) == 0 {
		return time.Time{}
	}
	return time.UnixMilli(slices.Max(ends)).UTC()
}

// lastError returns what keeps this node from reading the other site.
func (s *Site) lastError(m standby.Cursor, v view) error {
	if err := cmp.Or(s.mergeErr.Load(), s.shareErr.Load(), s.fillErr.Load()); err != nil {
		return *err
	}
	if s.active() && !v.pending {
		_, err := s.partner()
		return err
	}
	if len(v.sites) == 0 || !s.writes() && v.source(m) == nil {
		return v.err
	}
	if f := s.follower.Load(); f != nil && s.decides() {
		return f.Err()
	}
	return nil
}

// PrimaryURL returns a URL of the site that this standby follows, or "".
func (s *Site) PrimaryURL() string {
	if primary := s.watcher.view().source(s.cursor()); primary != nil {
		return redact.Text(primary.urls[0])
	}
	return ""
}

// manualSteps are what is left to do after a promotion if the former primary cannot switch by itself.
const manualSteps = "Stop the former primary, run barograph import with its data directories, and start it with this site's URLs " +
	"under barograph.follow. If it has ever been promoted, also run barograph cluster demote there."

// advice returns what is left to do after a promotion, in sentences.
func (s *Site) advice(m standby.Cursor, v view) (all []string) {
	rival := v.primary()
	switch {
	case m.Promoted == 0:
		return nil
	case m.Site.Drill:
		return []string{"This is a drill, because notifications were disabled at the promotion: no site is demoted, and /-/primary does not send writers here. " +
			"End it with barograph cluster demote. To take over instead, enable notifications, and promote this site again."}
	case rival != nil && s.obstacle(rival) != "":
		all = append(all, "The other site is still a primary, because "+s.obstacle(rival)+".", s.remedy(rival))
	}

	if m.Site.Outstanding {
		text := fmt.Sprintf("Outstanding: what the former primary accepted after %s", time.UnixMilli(m.Site.Until).UTC().Format(time.RFC3339))
		if backlog := m.BacklogLength().Round(time.Second); backlog > 0 {
			text += fmt.Sprintf(", and %s of history that was still to be copied or compared", backlog)
		}
		text += ". This site fetches that once the former primary runs with this site's URLs under barograph.follow, and accepts its credentials."
		if !m.Site.PrimaryFinalized {
			text += " If its release is too old for that, or a proxy blocks its status, run barograph import with its data directories first."
		}
		all = append(all, text)
	}
	return all
}

// obstacle returns why a primary would not yield to this site, or "".
func (s *Site) obstacle(primary *Status) string {
	switch {
	case primary.clone:
		return "one site runs on a copy of the other's data directory, so both have the same cluster ID"
	case primary.PartlyFollows:
		return "only some of its nodes have been restarted with barograph.follow"
	case primary.ID == "":
		return "it does not answer at " + Path
	case !primary.Finalized:
		return "its release is too old"
	case !primary.Follows:
		return "it has no barograph.follow that names this site"
	case primary.omits(s.opts.ClusterID()):
		return "its barograph.follow does not name this site"
	case !slices.Contains(primary.Reaches, s.opts.ClusterID()):
		return "it has not reached this site through its barograph.follow"
	case primary.Leaderless:
		return "it has no Raft leader"
	}
	return ""
}

// remedy says how a primary with an obstacle becomes a standby.
func (s *Site) remedy(primary *Status) string {
	switch {
	case !primary.Finalized:
		return manualSteps
	case !primary.Follows:
		return "Restart it with this site's URLs under barograph.follow."
	case primary.omits(s.opts.ClusterID()):
		return "Add this site's URLs there, and reload. If this promotion was a mistake, run barograph cluster demote here."
	}
	return "It becomes a standby as soon as that has changed."
}
