package site

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ingest/standby"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	tickInterval  = 500 * time.Millisecond
	commitTimeout = 30 * time.Second
)

var errNoPrimary = errors.New("none of the URLs in barograph.follow belongs to a primary, and a standby can't be followed")

// Site is one node's part in choosing the primary.
type Site struct {
	opts     Options
	watcher  watcher
	health   health
	follower atomic.Pointer[standby.Follower] // nil on a primary
	mergeErr atomic.Pointer[error]            // of the last attempt to fetch or reconcile; nil after a success
	// committed is a cursor from this node that it has not applied yet. After a change of role, the leader may restart first.
	committed atomic.Pointer[standby.Cursor]

	// These are for an active site. The errors are like mergeErr.
	created           time.Time
	metrics           *metrics
	lastCatalog       atomic.Pointer[partnerCatalog]
	shareErr, fillErr atomic.Pointer[error]

	// These belong to the goroutine that decides.
	lost, yielded, stopped stopwatch
}

// New registers the method for other nodes.
func New(opts Options) *Site {
	s := &Site{opts: opts, created: time.Now()}
	s.watcher.opts = &s.opts
	if s.active() {
		s.metrics = newMetrics(opts.Active.Registerer, s)
		opts.Peers.Handle(rpc.Method{Name: refusalsMethod, Class: rpc.Interactive, MaxMessage: maxRequestBytes},
			peers.ServeJSON(func(context.Context, struct{}) ([]series.Span, error) { return opts.Active.Refusals.Periods(), nil }))
	}
	if opts.Standalone {
		s.watcher.instance = rand.Text()
	}
	opts.Peers.Handle(rpc.Method{Name: writesMethod, Class: rpc.Interactive, MaxMessage: maxRequestBytes},
		peers.ServeJSON(func(context.Context, struct{}) (nodeRole, error) { return nodeRole{s.writes(), opts.Follows}, nil }))
	return s
}

// Set changes the settings.
func (s *Site) Set(settings Settings) { s.watcher.set(settings) }

// Attach gives a standby's Site the follower, which must use Target and Mirror.
func (s *Site) Attach(f *standby.Follower) { s.follower.Store(f) }

func (s *Site) startedAsPrimary() bool { return !s.opts.Follows || s.opts.Role.IsPrimary() }

// writes reports whether this node accepts writes.
func (s *Site) writes() bool { return s.active() || s.startedAsPrimary() }

// decides reports whether this node takes the steps for its site.
func (s *Site) decides() bool {
	return peers.IsLeader(s.opts.Peers) && s.opts.State.Cursor().Number >= s.opts.Role.Number
}

// cursor returns the committed cursor, or what the node's role says if Raft is not that far.
func (s *Site) cursor() standby.Cursor {
	m := s.opts.State.Cursor()
	if own := s.committed.Load(); own != nil && own.Number > m.Number {
		m = *own
	}
	if m.Number == 0 || m.Number < s.opts.Role.Number {
		return s.opts.Role.Cursor()
	}
	return m
}

// IsPrimary reports whether this node is to act as one of the primary. Unlike its role, that needs no Raft quorum to change.
func (s *Site) IsPrimary() bool {
	if !s.opts.Follows {
		return true
	}
	m := s.cursor()
	other := s.watcher.view().primary()
	outranked := other != nil && !other.Leaderless && other.outranks(m.Site.Term, s.opts.ClusterID())
	return s.writes() && m.IsPrimary() && !m.Site.Drill && !outranked
}

// ServesSuccessor reports whether this standby has writes of its own that the next primary may read.
func (s *Site) ServesSuccessor() bool {
	m := s.cursor()
	return m.Site.Phase == standby.HandingOver || m.Site.Resigned != 0
}

func (s *Site) change(ctx context.Context, edit func(*standby.Cursor) error) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	next, err := s.opts.Replication.Change(ctx, edit)
	if err == nil && next.Number > s.cursor().Number {
		s.committed.Store(&next)
	}
	return err
}

// Run watches the other sites, and acts while this node is the leader, until ctx ends.
func (s *Site) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { s.runMerges(ctx) })
	running.Go(func() { s.runSteps(ctx) })
	if s.active() {
		running.Go(func() { s.runSharing(ctx) })
		running.Go(func() { s.runFills(ctx) })
		running.Go(func() { s.runRefusals(ctx) })
	}

	for {
		m, v, decides := s.cursor(), s.watcher.view(), s.decides()
		if s.active() {
			s.health.observeActive(m, v, s.opts.Clock.Now())
		} else {
			s.health.observe(m, v, s.opts.Clock.Now())
		}

		interval := min(probeInterval, s.watcher.settings().Every)
		if m.Site.Phase != "" || v.switching() || s.active() && s.yielding(m, v) || decides && !v.detailed() {
			interval = 0
		}
		s.watcher.startDue(ctx, &running, interval, request{Details: decides})
		if !backoff.Sleep(ctx, tickInterval) {
			return nil
		}
	}
}

func (s *Site) runSteps(ctx context.Context) {
	failing := false
	for backoff.Sleep(ctx, tickInterval) {
		now := s.observe()
		if !s.decides() || !now.detailed() {
			continue
		}
		err := s.advance(ctx, now)
		if err != nil && !failing && ctx.Err() == nil {
			s.opts.Logger.Warn("Could not record the role of this site; retrying", "err", err)
		}
		failing = err != nil
	}
}

// observe returns the present situation.
func (s *Site) observe() *situation {
	m := s.cursor()
	now := &situation{view: s.watcher.view(), self: s.opts.ClusterID(), now: s.opts.Clock.Now(), retention: s.opts.Retention().Longest}
	if s.active() {
		now.outages, _ = s.opts.Active.Outages()
	}

	switching := m.Site.Phase != ""
	partner := now.site(m.Site.Partner)
	now.lostFor = s.lost.observe(switching && partner == nil, now.now)
	now.yieldedFor = s.yielded.observe(switching && partner != nil && !partner.Primary, now.now)
	stopped := m.Site.Phase == standby.TakingOver && partner != nil && partner.ReadOnly
	s.stopped.observe(stopped, now.now)

	if f := s.follower.Load(); f != nil && stopped {
		now.caughtUp = f.CaughtUp(s.stopped.since.Add(feed.SettleTime))
	} else if f != nil && m.Site.Phase == standby.CatchingUp {
		now.caughtUp = f.CaughtUp(time.UnixMilli(m.Site.PhaseSince))
	}
	return now
}

// advance commits the next step.
func (s *Site) advance(ctx context.Context, now *situation) error {
	var next step
	err := s.change(ctx, func(m *standby.Cursor) error {
		if m.Number == 0 && s.startedAsPrimary() { // start_as takes effect.
			m.Site.First, m.Site.Term = s.opts.Role.First, 1
		}
		now.recordFollowed(m)
		if s.active() {
			next = now.decideActive(m)
			return nil
		}

		unmerged := m.Site.Resigned != 0
		next = now.decide(m)
		if unmerged && m.Site.Resigned == 0 {
			s.recheckDeletions(m)
		}
		if next.endDrill {
			s.endDrill(ctx, m)
		}
		if next.promote {
			s.promote(ctx, m, now.view, promotion{drill: m.Site.AsDrill, complete: next.complete})
			next.event = "This site has been promoted"
		}
		return nil
	})
	if err == nil && next.event != "" {
		s.opts.Logger.Info("The state of this site has changed", "event", next.event, "term", s.cursor().Site.Term)
	}
	return err
}

// Target implements standby.Options.Target.
func (s *Site) Target() (standby.Target, error) {
	m, v := s.cursor(), s.watcher.view()
	if m.IsPrimary() || m.Site.Phase == standby.HandingOver {
		return standby.Target{}, standby.ErrPaused
	}
	if m.Site.Phase == standby.TakingOver {
		partner := v.site(m.Site.Partner)
		if partner == nil { // It restarts.
			return standby.Target{}, standby.ErrPaused
		}
		return standby.Target{URLs: partner.urls, Hurry: true, Takeover: true}, nil
	}

	primary := v.source(m)
	if primary == nil && v.pending {
		return standby.Target{}, standby.ErrPaused
	}
	if primary == nil {
		return standby.Target{}, cmp.Or(v.err, errNoPrimary)
	}

	// Conflicting samples go first. If that fails, current samples matter more, and the next attempt removes them.
	reconciling := m.Site.Diverged && s.mergeErr.Load() == nil
	if reconciling || !v.detailed() || v.newFork(s.opts.ClusterID(), m) != nil {
		return standby.Target{}, standby.ErrPaused
	}
	return standby.Target{URLs: primary.urls, Hurry: m.Site.Phase == standby.CatchingUp}, nil
}
