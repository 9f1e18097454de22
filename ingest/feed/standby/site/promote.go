package site

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest/feed"
	"github.com/barograph-db/barograph/ingest/feed/standby"
	"github.com/barograph-db/barograph/storage/backoff"
)

// stampTimeout limits how long a failing node delays a promotion.
const stampTimeout = 3 * time.Second

// RefusedError is an error that a repeated promotion would meet too.
type RefusedError struct{ error }

// PromoteOptions are the flags of a promotion.
type PromoteOptions struct {
	// Force accepts a shorter retention than the primary's.
	Force bool
	// Now skips catching up, as if the primary were down.
	Now bool
}

// Promote makes this site the primary, or begins a planned switch if there is a primary to catch up with.
func (s *Site) Promote(ctx context.Context, o PromoteOptions) error {
	if !s.finalized() {
		if s.cursor().IsPrimary() {
			return nil
		}
		err := s.opts.Replication.Promote(ctx)
		if errors.Is(err, standby.ErrEmpty) {
			return RefusedError{err}
		}
		return err
	}

	v := s.watcher.refresh(ctx, probeInterval, request{Details: true})
	drill := s.watcher.settings().Silent
	if primary := v.primary(); primary != nil && primary.switches() && !drill && !o.Force && s.cursor().Site.Phase == "" {
		if shorter := s.shorterRetention(primary); shorter != "" {
			return RefusedError{fmt.Errorf("this site %s, so queries would lose history; to switch all the same, add --force", shorter)}
		}
	}
	return s.change(ctx, func(m *standby.Cursor) error { return s.begin(ctx, m, v, o, drill) })
}

// begin takes the first step of a promotion.
func (s *Site) begin(ctx context.Context, m *standby.Cursor, v view, o PromoteOptions, drill bool) error {
	now := time.Now().UnixMilli()
	primary, former := v.source(*m), v.site(m.Primary)
	switch {
	case m.Site.Phase == standby.HandingOver:
		return RefusedError{errors.New("this site is handing over to another one; if that does not take over, this one resumes within minutes")}

	case m.IsPrimary():
		// This settles a contest between two primaries, or turns a drill into a failover.
		if !drill && (m.Site.Drill || v.primary() != nil) {
			m.Site.Term, m.Site.Drill = v.nextTerm(m.Site.Term), false
		}

	case m.Site.Phase != "" && !o.Now: // The switch is under way.

	case primary != nil && !primary.Leaderless && !primary.RulesStalled && !o.Now:
		m.Site.Switch = standby.Switch{Phase: standby.CatchingUp, PhaseSince: now, Partner: primary.ID, AsDrill: drill}

	case former != nil && former.Resigned != 0 && !former.Drill && m.Site.Resigned == 0 && !o.Now: // It has been demoted.
		m.Site.Term = v.nextTerm(m.Site.Term)
		m.Site.Switch = standby.Switch{Phase: standby.TakingOver, PhaseSince: now, Partner: former.ID}

	case m.At != 0 || m.Site.Resigned != 0:
		s.promote(ctx, m, v, promotion{drill: drill})

	case s.writes() || v.find(func(o *Status) bool { return o.Source == s.opts.ClusterID() }) != nil:
		// This is the first primary, which may have got barograph.follow without start_as.
		m.Site.First, m.Site.Term = now, v.nextTerm(m.Site.Term)

	default:
		return RefusedError{fmt.Errorf("%w; a first primary needs start_as: primary under barograph.follow, and a restart", standby.ErrEmpty)}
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
	now := time.Now().UnixMilli()
	until := m.Until()
	if m.At < m.Site.Resigned { // It has not followed anybody since it was the primary itself.
		until = m.Site.Resigned
	}

	// A site with unmerged writes keeps its earlier fork.
	if m.Site.Resigned == 0 {
		ctx, cancel := context.WithTimeout(ctx, stampTimeout)
		defer cancel()
		stamp, err := s.opts.Stamp(ctx)
		if err != nil {
			s.opts.Logger.Warn("Could not read this site's change feed; the other site will have to compare its whole history", "err", err)
		}
		m.Site.Fork = standby.Fork{
			At: now, Until: until, By: s.opts.ClusterID(), From: m.Primary, Stamp: stamp, RuleGroups: hashRuleGroups(s.opts.Groups().RuleGroups),
		}
	}

	if m.Site.Phase != standby.TakingOver {
		m.Site.Term = v.nextTerm(m.Site.Term)
	}
	former := v.site(m.Primary)
	idle := former != nil && !former.Primary && former.Source == s.opts.ClusterID() && former.Resigned == 0 && former.Phase == ""
	m.Promoted, m.Site.Until = now, until
	m.Site.Drill, m.Site.Outstanding = p.drill, !p.complete && !idle && m.At != 0
	m.Site.RemoteWrite = s.watcher.remoteWrite(m.Primary)
	m.Site.Switch = standby.Switch{}
	m.Site.Resigned, m.Site.Diverged = 0, false
}

// AwaitPromotion waits for the end of a planned switch, which goes on if ctx ends first.
func (s *Site) AwaitPromotion(ctx context.Context) error {
	for s.finalized() {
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
	return nil
}

// Demote makes this site a standby. On a standby, it cancels a planned switch.
func (s *Site) Demote(ctx context.Context) error {
	return s.change(ctx, func(m *standby.Cursor) error {
		primary := m.IsPrimary() || m.Number == 0 && s.writes()
		switch {
		case primary && !s.finalized(): // It will compare all of its samples.
			*m = standby.Cursor{Cursor: feed.Cursor{Number: m.Number, Stamp: []byte{}}}
		case primary || m.Site.Phase == standby.HandingOver:
			resign(m, time.Now())
		case m.Site.Phase != "":
			abandon(m, "barograph cluster demote has cancelled it")
		}
		return nil
	})
}
