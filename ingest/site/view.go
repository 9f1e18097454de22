package site

import (
	"slices"
	"time"

	"github.com/barograph-db/barograph/ingest/standby"
)

// view is what this node knows of the other sites.
type view struct {
	// sites are those that responded to their last probes.
	sites []*Status
	// err has the errors of the other URLs, and pending is set if some have no result yet.
	err     error
	pending bool
	// starting is set if one of them belongs to a node that is starting.
	starting bool
	// rejected is set if one of them belongs to a node that refuses this site's credentials.
	rejected bool
}

// site returns the site with an ID, or nil.
func (v view) site(id string) *Status {
	return v.find(func(s *Status) bool { return s.ID == id })
}

func (v view) find(matches func(*Status) bool) *Status {
	if i := slices.IndexFunc(v.sites, matches); i >= 0 {
		return v.sites[i]
	}
	return nil
}

// primary returns the primary with the best claim, or nil. A drill is none.
func (v view) primary() (best *Status) {
	for _, s := range v.sites {
		if s.Primary && !s.Drill && (best == nil || best.ID == "" || s.outranks(best.Term, best.ID)) {
			best = s
		}
	}
	return best
}

// source returns the site that a standby follows, or nil. It turns to a drill only if it has no other primary to wait for. A
// demoted primary waits until its standby has ended the drill, or it would repeat the drill's deletions.
func (v view) source(m standby.Cursor) *Status {
	if p := v.primary(); p != nil {
		return p
	}
	return v.find(func(s *Status) bool { return s.Primary && !s.ownDrill && (m.Primary == "" || m.Primary == s.ID) })
}

// successor returns the site to which a primary must yield, or nil. The status of one without a Raft leader may be outdated.
func (v view) successor(self string, term uint64) *Status {
	return v.find(func(s *Status) bool {
		takesOver := s.Phase == standby.TakingOver && s.Partner == self && s.PhaseAge < yieldWindow
		return (s.Primary || takesOver) && !s.Leaderless && s.outranks(term, self)
	})
}

// nextTerm returns the term of a promotion. Term 1 belongs to the first primary, even if it has not recorded that.
func (v view) nextTerm(own uint64) uint64 {
	highest := max(own, 1)
	for _, s := range v.sites {
		highest = max(highest, s.Term)
	}
	return highest + 1
}

// hasActivePair reports whether an active site responds whose partner is not this one.
func (v view) hasActivePair(self string) bool {
	return v.find(func(s *Status) bool {
		return s.Active && s.Source != "" && s.Source != self && !slices.Contains(s.Reaches, self)
	}) != nil
}

// switching reports whether another site is in a planned switch.
func (v view) switching() bool {
	return v.find(func(s *Status) bool { return s.Phase != "" }) != nil
}

// lacksPrimary reports whether all other sites respond, and none is the primary or about to be.
func (v view) lacksPrimary(m standby.Cursor) bool {
	return v.err == nil && !v.pending && v.source(m) == nil && !v.switching()
}

// detailed reports whether the view suffices for decisions, which it does not right after this node has become the leader.
func (v view) detailed() bool {
	return v.find(func(s *Status) bool { return s.ID != "" && !s.Detailed }) == nil
}

// stopwatch measures for how long a condition has held.
type stopwatch struct{ since time.Time }

func (w *stopwatch) observe(holds bool, now time.Time) time.Duration {
	if !holds {
		w.since = time.Time{}
		return 0
	}
	if w.since.IsZero() {
		w.since = now
	}
	return now.Sub(w.since)
}
