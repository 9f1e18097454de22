package site

import (
	"slices"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// contactTimeout is how long a switch waits for a primary that does not reach this site yet.
	contactTimeout = 3 * probeInterval
	// A primary hands over only within yieldWindow, and the standby waits for yieldTimeout.
	yieldWindow  = 45 * time.Second
	yieldTimeout = time.Minute
	// lastPollTimeout limits the pause of writes if the last poll keeps failing. The merge fetches the rest.
	lastPollTimeout = 2 * time.Minute
	// A standby waits for a silent partner for lostTimeout. The primary waits longer before it resumes, since the standby may
	// have gone on. Both wait for replayTimeout while the partner is starting.
	lostTimeout   = time.Minute
	resumeTimeout = 2 * time.Minute
	replayTimeout = 15 * time.Minute
	// followTimeout is how long a former primary keeps its groups for a successor without barograph.follow.
	followTimeout = 24 * time.Hour
)

// situation is everything beside the cursor on which the leader's next step depends.
type situation struct {
	view
	self      string
	now       time.Time
	retention time.Duration
	// lostFor is how long the partner of a switch has not responded, and yieldedFor how long it has not been the primary.
	lostFor, yieldedFor time.Duration
	// caughtUp is set if the follower has read everything: since the phase began or, when taking over, since the partner stopped.
	caughtUp bool
	// outages are those of an active site.
	outages []Outage
}

// step is the outcome of a decision.
type step struct {
	// event is a message for the log, if there is one.
	event string
	// promote asks for the promotion, which needs I/O. complete says that the former primary has nothing else.
	promote, complete bool
	// endDrill asks to turn a drill into a failover, which needs I/O too.
	endDrill bool
}

// decide changes the cursor by the next step, if one is due.
func (s *situation) decide(m *standby.Cursor) step {
	if m.Site.Pair.Since != 0 {
		deactivate(m, s.now)
	}
	s.adoptFork(m)
	switch {
	case m.Site.Phase == standby.HandingOver:
		return s.handOver(m)
	case m.IsPrimary():
		return s.lead(m)
	}

	s.follow(m)
	switch m.Site.Phase {
	case standby.CatchingUp:
		return s.catchUp(m)
	case standby.TakingOver:
		return s.takeOver(m)
	}
	return step{}
}

// newFork returns the site whose promotion this site has yet to take into account, or nil.
func (v view) newFork(self string, m standby.Cursor) *Status {
	return v.find(func(o *Status) bool {
		if o.ID == "" || o.Fork.By != o.ID || o.Fork.At == m.Site.Adopted {
			return false
		}
		// Of three sites, only the one that is to be read may take the cursor.
		if m.IsPrimary() {
			return o.Fork.From == self && o == v.unmerged(m)
		}
		return o == v.source(m) && (o.Fork.From == self || o.Fork.From == m.Primary)
	})
}

// unmerged returns a former primary whose writes this site has not fetched, or nil.
func (v view) unmerged(m standby.Cursor) *Status {
	return v.find(func(o *Status) bool { return o.Resigned != 0 && o.Resigned != m.Site.Merged[o.ID] })
}

// adoptFork points the cursor at the moment in which another site was promoted.
func (s *situation) adoptFork(m *standby.Cursor) {
	other := s.newFork(s.self, *m)
	if other == nil {
		return
	}

	fork := other.Fork
	switch {
	case fork.From == s.self:
		m.Cursor = feed.Cursor{Number: m.Number, At: fork.Until}
		m.Deltas = true
		// A primary without barograph.follow becomes a standby merely by getting that section.
		if !m.IsPrimary() && m.Site.Phase != standby.HandingOver && m.Site.Resigned == 0 {
			m.Site.Resigned = s.now.UnixMilli()
		}
	case other.Active:
		// The two active sites have the same history, but not the same timestamps, which a comparison would mix.
		missed := series.Span{Mint: m.Until() - forkMargin.Milliseconds(), Maxt: s.now.UnixMilli()}
		missed.Mint = max(missed.Mint, s.now.Add(-s.retention).UnixMilli())
		m.Cursor = m.Recheck(feed.TimeRange{Span: missed, Partitions: feed.AllPartitions()})
	default:
		// As a further standby, this site may have missed changes that the new primary has copied.
		recheckAll(m, s.now, s.retention)
	}
	m.Stamp, m.Primary = fork.Stamp, other.ID
	m.Site.Fork, m.Site.Adopted = fork, fork.At
	m.Site.Diverged, m.Site.Merging = !m.IsPrimary(), standby.Merging{}
}

// recheckAll has the follower compare the whole history.
func recheckAll(m *standby.Cursor, now time.Time, retention time.Duration) {
	all := series.Span{Mint: now.Add(-retention).UnixMilli(), Maxt: now.UnixMilli()}
	m.Cursor = m.Recheck(feed.TimeRange{Span: all, Partitions: feed.AllPartitions()})
}

func (s *situation) lead(m *standby.Cursor) step {
	if other := s.successor(s.self, m.Site.Term); other != nil {
		if other.Primary {
			resign(m, s.now)
			return step{event: "Another site is the primary with a higher term; this site becomes its standby"}
		}
		m.Site.Switch = standby.Switch{Phase: standby.HandingOver, PhaseSince: s.now.UnixMilli(), Partner: other.ID, PartnerNumber: other.Number}
		return step{event: "Another site is taking over; this site stops accepting writes"}
	}

	former := s.site(m.Primary)
	if m.Site.Drill && former != nil && !former.Primary && former.Phase == "" && s.primary() == nil {
		return step{endDrill: true, event: "The former primary has become a standby, so this site's promotion is no longer a drill"}
	}
	if former != nil && former.onlyMirrors(s.self) {
		*m = m.WithoutOutstanding()
	}
	if m.Site.Outstanding && former == nil && s.err == nil && !s.pending && len(s.sites) > 0 && s.site("") == nil {
		*m = m.WithoutOutstanding()
		return step{event: "Another cluster has replaced the former primary; only an import of its data directories can recover its last writes"}
	}
	return step{}
}

// resign turns a primary into a standby.
func resign(m *standby.Cursor, now time.Time) {
	m.Promoted, m.Site.First, m.Site.Until = 0, 0, 0
	m.Site.Switch, m.Site.Merging = standby.Switch{}, standby.Merging{}
	m.Site.RemoteWrite, m.Site.Outstanding = nil, false
	m.Site.Resigned, m.Site.Diverged = now.UnixMilli(), true
}

func (s *situation) handOver(m *standby.Cursor) step {
	if p := s.primary(); p != nil && p.outranks(m.Site.Term, s.self) {
		resign(m, s.now)
		return step{event: "The other site has taken over; this site is its standby"}
	}

	partner := s.site(m.Site.Partner)
	if partner != nil && partner.Number > m.Site.PartnerNumber && partner.Phase != standby.TakingOver {
		return abandon(m, "the other site has stopped taking over")
	}
	// The partner may also be stuck, for example without a Raft leader.
	stuck := partner != nil && s.yieldedFor > lastPollTimeout+lostTimeout
	if stuck || s.lost(resumeTimeout) {
		return abandon(m, "the other site has not taken over in time")
	}
	return step{}
}

// lost reports whether the partner has been silent for too long.
func (s *situation) lost(timeout time.Duration) bool {
	if s.starting {
		timeout = replayTimeout
	}
	return s.lostFor > timeout
}

func abandon(m *standby.Cursor, reason string) step {
	m.Site.Switch = standby.Switch{Abandoned: reason}
	return step{event: "The switch of sites was abandoned: " + reason}
}

// follow records what a standby learns from its primary.
func (s *situation) follow(m *standby.Cursor) {
	primary := s.source(*m)
	if primary == nil {
		return
	}
	if m.Site.Phase != standby.TakingOver { // That phase claims the term.
		m.Site.Term = max(m.Site.Term, primary.Term)
	}

	fetched := primary.Merged[s.self] == m.Site.Resigned
	// A primary may get its barograph.follow later. That is not awaited after a drill, or if this site was demoted by hand.
	awaited := primary.Finalized && !m.Site.Drill && m.Site.Fork.By != s.self && s.now.Sub(time.UnixMilli(m.Site.Resigned)) < followTimeout
	fetches := primary.switches() && !primary.omits(s.self)
	if !m.Site.Diverged && (fetched || !fetches && !awaited) {
		m.Site.Resigned, m.Site.Drill = 0, false
	}
}

func (s *situation) catchUp(m *standby.Cursor) step {
	primary := s.site(m.Site.Partner)
	switch {
	case primary == nil && s.lost(lostTimeout):
		return abandon(m, "the primary has stopped responding")
	case primary == nil:
		return step{}
	case !primary.Primary:
		return abandon(m, "the other site is no longer the primary")
	case !s.caughtUp:
		return step{}
	case m.Site.AsDrill || !primary.switches():
		return step{promote: true}
	case !slices.Contains(primary.Reaches, s.self):
		return step{promote: s.phaseAge(m) > contactTimeout}
	case m.Site.Resigned != 0 || m.Site.Revision != primary.Revision: // The last switch is still being merged.
		return step{}
	}

	m.Site.Term = s.nextTerm(m.Site.Term)
	m.Site.Phase, m.Site.PhaseSince = standby.TakingOver, s.now.UnixMilli()
	return step{event: "This standby has caught up, and waits for the primary to stop accepting writes"}
}

func (s *situation) takeOver(m *standby.Cursor) step {
	partner := s.site(m.Site.Partner)
	rival := s.primary()
	switch {
	case rival != nil && rival != partner, partner != nil && partner.Phase == standby.HandingOver && partner.Partner != s.self:
		return abandon(m, "another site has taken over")
	case partner == nil:
		return step{promote: s.lost(lostTimeout)}
	case !partner.Primary:
		return step{promote: s.caughtUp || s.yieldedFor > lastPollTimeout, complete: s.caughtUp}
	case partner.Term >= m.Site.Term:
		return abandon(m, "the primary has been promoted again")
	case s.phaseAge(m) > yieldTimeout:
		return abandon(m, "the primary has not handed over; check that it has a Raft leader, and reaches this site")
	}
	return step{}
}

func (s *situation) phaseAge(m *standby.Cursor) time.Duration {
	return s.now.Sub(time.UnixMilli(m.Site.PhaseSince))
}
