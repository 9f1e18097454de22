package group

import (
	"cmp"
	"slices"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/check"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/series"
)

// A push that has all listed series replaces all values that a load would read. It covers the list, and the group needs only its
// newest timestamp and the time of its last failure, both of which are in its newest sample of check.FailureTime.

// coverage describes a push that covers the list.
type coverage struct {
	grows bool // it has further series
}

// Expect prepares a group that needs a load for a push that may cover its list. The scope must be that of the list.
func (g *Group) Expect(s *scope.Scope, v *View) {
	if g.view != v || g.scope.Key() != s.Key() {
		g.resetScope(s)
		g.forgetMembers()
		g.state, g.view, g.storedView = Listed, v, cmp.Or(g.storedView, g.view)
	}
}

// Covers reports whether a push that was read has all series of a list. If so, it may be staged without a load, after Resume.
func (g *Group) Covers(p *Push, list grouping.List) bool {
	if len(list.Ends) > 0 || list.Turns != grouping.NoTurns || len(p.shape.sources) < len(list.Stay) {
		return false
	}
	if g.state == Packed && slices.Equal(g.holds, list.Stay) {
		p.covers = &coverage{}
		return true
	}

	g.open()
	pushed := make([]series.Fingerprint, len(p.shape.members))
	for i, m := range p.shape.members {
		pushed[i] = m.id()
	}
	slices.Sort(pushed)
	listed := list.Stay
	for _, fp := range pushed {
		if len(listed) > 0 && listed[0] == fp {
			listed = listed[1:]
		}
	}
	if len(listed) > 0 {
		return false
	}
	p.covers = &coverage{grows: len(pushed) > len(list.Stay)}
	return true
}

// FailureSeries returns the fingerprint of the group's check.FailureTime as it is stored. ok is false if it is not stored.
func (g *Group) FailureSeries() (fp series.Fingerprint, ok bool) {
	s, err := g.view.stored(g.opts.Hasher, ownSeries(g.opts.Hasher, check.FailureTime, g.Key), g.scope)
	if s == nil || err != nil {
		return 0, false
	}
	return s.Labels().Fingerprint(), true
}

// Resume takes over the newest sample of FailureSeries.
func (g *Group) Resume(t int64, v float64) {
	g.observe(t)
	g.failed = max(g.failed, Milliseconds(v))
}

// replaceMembers removes all members that a covering push lacks. The list does not have them, so they have ended elsewhere.
func (g *Group) replaceMembers(p *Push) {
	g.outdated, g.unsaved, g.storedView = true, p.covers.grows, nil
	g.returns, g.listedTurns = 0, grouping.NoTurns
	if g.state == Packed {
		return
	}

	g.markAll(p.shape.members)
	g.remove(func(m *member) bool { return m.mark != g.marks })
	for _, m := range g.members {
		m.ends, m.leftOut = 0, false
	}
	g.state, g.nextEnd, g.continuing, g.holdsChanged = Open, 0, nil, true
}
