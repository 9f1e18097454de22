package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/base/backoff"
)

const (
	// stampTimeout limits how long a failing node delays a promotion.
	stampTimeout = 3 * time.Second
	// unseenTerms is how far a standby's term rises with a drill that becomes a failover.
	unseenTerms = 2
)

// RefusedError is an error that a repeated promotion or demotion would meet too.
type RefusedError struct{ error }

// PromoteOptions are the flags of a promotion.
type PromoteOptions struct {
	// Force accepts a shorter retention than the primary's, missed deletions, a primary that rejects this site's credentials, or a
	// standby without samples. At a primary, it outranks the sites that do not respond.
	Force bool
	// Now skips catching up, as if the primary were down.
	Now bool
}

// Promote makes this site the primary, or begins a planned switch if there is a primary to catch up with.
func (s *Site) Promote(ctx context.Context, o PromoteOptions) error {
	v := s.watcher.refresh(ctx, probeInterval, request{Details: true, Configuration: true})
	drill := s.watcher.settings().Silent && !s.active()
	if m := s.cursor(); !drill && !o.Force && !m.IsPrimary() && m.Site.Phase == "" {
		if err := s.needsForce(v); err != nil {
			return RefusedError{err}
		}
	}
	if s.active() {
		return s.promoteActive(ctx, v, o)
	}
	if primary := v.primary(); primary != nil && primary.PartlyFollows && !o.Now {
		return RefusedError{errors.New("the primary cannot hand over, because " + s.obstacle(primary))}
	}
	if !drill && !o.Force && !s.cursor().IsPrimary() && v.hasActivePair(s.opts.ClusterID()) {
		return RefusedError{errors.New("the region has two active sites, which would not yield to this standby; promote the secondary, or add --force")}
	}
	return s.change(ctx, func(m *standby.Cursor) error { return s.begin(ctx, m, v, o, drill) })
}

// needsForce returns the harm that a promotion would do, or nil.
func (s *Site) needsForce(v view) error {
	if s.cursor().MissedDeletions {
		return errors.New("this site has missed deletions of the other one, so deleted samples would come back; " +
			"rebuild it with empty data directories, or add --force and repeat the deletions")
	}
	primary := v.primary()
	if primary == nil && v.rejected {
		return fmt.Errorf("the other site is running, but rejects the credentials of this one, so both could become primaries; "+
			"correct them under barograph.follow, or add --force: %w", v.err)
	}
	if primary == nil {
		return nil
	}
	if shorter := s.shorterRetention(primary); shorter != "" {
		return fmt.Errorf("this site %s, so queries would lose history; to switch all the same, add --force", shorter)
	}
	return nil
}

// promotionRisk returns a harm of which an operator is only warned, or "".
func (s *Site) promotionRisk(m standby.Cursor, v view) string {
	isDrill := s.watcher.settings().Silent && !s.active()
	if m.IsPrimary() || m.Site.Phase != "" || isDrill {
		return ""
	}

	if primary := v.primary(); primary != nil {
		if obstacle := s.obstacle(primary); obstacle != "" {
			return "the primary may not hand over, because " + obstacle + ". Both sites would then be primaries."
		}
	} else if former := v.site(m.Primary); former != nil {
		if shorter := s.shorterRetention(former); shorter != "" {
			return "this site " + strings.Replace(shorter, "the primary", "the former primary", 1) + ", so queries would lose history."
		}
	}
	return ""
}

// begin takes the first step of a promotion.
func (s *Site) begin(ctx context.Context, m *standby.Cursor, v view, o PromoteOptions, drill bool) error {
	now := s.opts.Clock.Now().UnixMilli()
	primary, former := v.source(*m), v.site(m.Primary)
	switch {
	case m.Site.Phase == standby.HandingOver && o.Now:
		abandon(m, "barograph cluster promote --now has cancelled it")
		m.Site.Term = v.nextTerm(m.Site.Term + 1) // The other site has the next term, even if it does not respond.

	case m.Site.Phase == standby.HandingOver:
		return RefusedError{errors.New("this site is handing over to another one; if that does not take over, this one resumes within minutes, or at once with --now")}

	case m.IsPrimary():
		// This settles a contest between two primaries, or turns a drill into a failover.
		switch {
		case drill:
		case o.Force && v.err != nil: // A site that does not respond may have been promoted meanwhile.
			m.Site.Term = v.nextTerm(m.Site.Term + unseenTerms)
		case m.Site.Drill || v.primary() != nil:
			m.Site.Term = v.nextTerm(m.Site.Term)
		}
		if !drill && m.Site.Drill {
			s.endDrill(ctx, m)
		}

	case m.Site.Phase != "" && !o.Now: // The switch is under way.

	case primary != nil && !primary.Leaderless && !primary.RulesStalled && !o.Now:
		m.Site.Switch = standby.Switch{Phase: standby.CatchingUp, PhaseSince: now, Partner: primary.ID, AsDrill: drill}

	case former != nil && former.Resigned != 0 && !former.Drill && m.Site.Resigned == 0 && !o.Now: // It has been demoted.
		m.Site.Term = v.nextTerm(m.Site.Term)
		m.Site.Switch = standby.Switch{Phase: standby.TakingOver, PhaseSince: now, Partner: former.ID}

	case m.At != 0 || m.Site.Resigned != 0:
		s.promote(ctx, m, v, promotion{drill: drill})

	case s.writes() || o.Force || v.find(func(o *Status) bool { return o.Source == s.opts.ClusterID() }) != nil:
		// This is the first primary, which may have got barograph.follow without start_as.
		m.Site.First, m.Site.Term = now, v.nextTerm(m.Site.Term)

	default:
		return RefusedError{fmt.Errorf("%w; promote the site that has them, or add --force to make this one the primary all the same", standby.ErrEmpty)}
	}
	return nil
}

// shorterRetention compares this site's retention with another's if it is shorter, as the predicate of a sentence.
func (s *Site) shorterRetention(other *Status) string {
	own := s.opts.Retention()
	switch {
	case own.Longest < other.Retention:
		return fmt.Sprintf("keeps data for %s, and the primary for %s", model.Duration(own.Longest), model.Duration(other.Retention))
	case own.Samples < other.RawRetention:
		return fmt.Sprintf("keeps raw samples for %s, and the primary for %s", model.Duration(own.Samples), model.Duration(other.RawRetention))
	}
	return ""
}

type promotion struct {
	drill bool
	// complete is set if the former primary has stopped, and everything was read.
	complete bool
}

// promote turns the cursor of a standby into that of a primary.
func (s *Site) promote(ctx context.Context, m *standby.Cursor, v view, p promotion) {
	now := s.opts.Clock.Now().UnixMilli()
	until := m.Until()
	if m.At < m.Site.Resigned { // It has not followed anybody since it was the primary itself.
		until = m.Site.Resigned
	}

	if m.Site.Drill && !p.drill { // It was demoted after a drill, which the primary has not undone yet.
		s.endDrill(ctx, m)
	}

	// A site with unmerged writes keeps its earlier fork.
	if m.Site.Resigned == 0 {
		m.Site.Fork = standby.Fork{At: now, Until: until, By: s.opts.ClusterID(), From: m.Primary, Stamp: s.stamp(ctx)}
		if m.Replaced == 0 { // Otherwise it also has data that the primary has lost.
			m.Site.Fork.FromStamp, m.Site.Fork.RuleGroups = m.Stamp, hashRuleGroups(s.opts.Groups().RuleGroups)
		}
	}

	if m.Site.Phase != standby.TakingOver {
		m.Site.Term = v.nextTerm(m.Site.Term)
	}
	m.Promoted, m.Site.Until = now, until
	if former := v.site(m.Primary); former != nil && former.Phase == standby.HandingOver {
		// The outage began with its restart, which may have been minutes before the last poll.
		m.Site.Until = min(until, now-former.PhaseAge.Milliseconds())
	}
	m.Site.Drill, m.Site.Outstanding = p.drill, !p.complete && m.At != 0
	m.Site.RemoteWrite = s.watcher.remoteWrite(m.Primary)
	m.Site.Switch = standby.Switch{}
	m.Site.Resigned, m.Site.Diverged = 0, false
}

// stamp returns the present moment in this site's change feed, or nil.
func (s *Site) stamp(ctx context.Context) []byte {
	ctx, cancel := context.WithTimeout(ctx, stampTimeout)
	defer cancel()

	report, err := s.opts.Report(ctx, nil)
	if err != nil {
		s.opts.Logger.Warn("Could not read this site's change feed; the other site will have to compare its whole history", "err", err)
	}
	return report.Stamp
}

// endDrill turns a drill into a failover. What the drill has deleted comes back with the former primary.
func (s *Site) endDrill(ctx context.Context, m *standby.Cursor) {
	m.Site.Drill = false
	fork := &m.Site.Fork
	if fork.By != s.opts.ClusterID() {
		return
	}

	// The new stamp hides the drill's deletions from the other site, but also its writes.
	fork.DrillEnd, fork.Stamp, fork.FromStamp = s.opts.Clock.Now().UnixMilli(), s.stamp(ctx), nil
	fork.At = fork.DrillEnd // The other site may have adopted the old stamp.
	s.recheckDeletions(m)

	present := hashRuleGroups(s.opts.Groups().RuleGroups)
	fork.RuleGroups = maps.Clone(fork.RuleGroups)
	maps.DeleteFunc(fork.RuleGroups, func(name, _ uint64) bool { return present[name] == 0 })
}

// AwaitPromotion waits for the end of a planned switch, which goes on if ctx ends first.
func (s *Site) AwaitPromotion(ctx context.Context) error {
	for {
		m := s.cursor()
		switch {
		case m.IsPrimary():
			return nil
		case m.Site.Phase == "":
			return errors.New("the switch was abandoned: " + cmp.Or(m.Site.Abandoned, "another site is the primary"))
		case ctx.Err() != nil:
			return errors.New("the switch goes on in the background; see barograph cluster status")
		}
		backoff.Sleep(ctx, tickInterval/5)
	}
}

// Demote makes this site a standby. On a standby, it cancels a planned switch.
func (s *Site) Demote(ctx context.Context) error {
	v := s.watcher.refresh(ctx, startTimeout, request{Details: true})
	silentDrill := v.primary() == nil && v.find(func(o *Status) bool { return o.Primary && o.ownDrill && o.Silent }) != nil
	return s.change(ctx, func(m *standby.Cursor) error {
		primary := m.IsPrimary() || m.Number == 0 && s.startedAsPrimary()
		switch {
		case primary && !m.Site.Drill && silentDrill:
			return RefusedError{errors.New("the other site is in a drill, with notifications disabled, so nobody would be paged; " +
				"to end the drill, demote that site; to switch, enable its notifications, and promote it")}
		case primary || m.Site.Phase == standby.HandingOver:
			resign(m, s.opts.Clock.Now())
		case m.Site.Phase != "":
			abandon(m, "barograph cluster demote has cancelled it")
		}
		return nil
	})
}
