package group

import (
	"math"

	"github.com/barograph-db/barograph/ingest/exposition"
)

const (
	// CatchUp is the age of the oldest repeat that is still stored if nobody did so when it was due, in milliseconds.
	CatchUp = 5 * 60 * 1000
	// RetryAfter is the time between two attempts at what is due, in milliseconds.
	RetryAfter = 1000
)

// Timing says when a group is repeated, and when it expires.
type Timing struct {
	Now   int64
	Every Schedule
	TTL   int64 // in milliseconds; 0: none
}

// Due describes the samples that AddDue or AddDeletion has added to a batch.
type Due struct {
	// Expired is set if the group ends because of its TTL.
	Expired  bool
	repeated int64 // timestamp of the last repeat; 0: none
	olderBy  int64 // It has the series whose newest samples are at least this much older.
	ended    int64 // the stale markers are up to this time
}

// Ended returns the time up to which the stale markers were added.
func (d Due) Ended() int64 { return d.ended }

// Expired reports whether the group has had no push for its TTL.
func (g *Group) Expired(at Timing) bool {
	return at.TTL > 0 && at.Now-max(g.pushed, g.failed) >= at.TTL
}

// firstRepeat returns the timestamp of the next repeat, which may be overdue.
func (g *Group) firstRepeat(at Timing) int64 {
	return at.Every.After(g.Hash, max(g.whole+int64(at.Every), at.Now-CatchUp)-1)
}

// HasDue reports whether there may be something to store. An outdated group without that need not be loaded, since pushes to
// other nodes can only have postponed its repeats.
func (g *Group) HasDue(at Timing, v *View) bool {
	relabeled := g.view != v || g.storedView != nil
	return g.state == Listed || relabeled || g.hasEnded(at.Now) || g.Expired(at) || g.firstRepeat(at) <= at.Now
}

func (g *Group) hasEnded(now int64) bool { return g.nextEnd != 0 && g.nextEnd <= now }

// Next returns when there is something to do at the latest, if no push comes.
func (g *Group) Next(at Timing) int64 {
	next := at.Every.After(g.Hash, at.Now)
	if g.nextEnd != 0 {
		next = min(next, g.nextEnd)
	}
	if g.outdated && g.HasDue(at, g.view) { // It could not be loaded yet.
		return at.Now + RetryAfter
	}
	return next
}

// NextEnd returns a time before which no series ends, or 0 if none has an end.
func (g *Group) NextEnd() int64 { return g.nextEnd }

// AddDue adds the repeats and the stale markers that are due to a batch. Finish must follow once that is stored.
func (g *Group) AddDue(b *exposition.Batch, at Timing) Due {
	g.forgetEnds(at)
	due := Due{ended: at.Now}
	switch {
	case g.outdated: // Another node may have stored newer values, also of the series that would end.
		return Due{}
	case g.Expired(at):
		g.endAll(g.Timestamp(at.Now, at.Every))
		due.Expired, due.ended = true, max(at.Now, g.newest)
	case g.storedView != nil: // Series with new labels take the place of others.
		due.repeated, due.olderBy = g.Timestamp(at.Now, at.Every), anyAge
		g.AddRepeat(b, due.repeated)
	default:
		for t := g.firstRepeat(at); t <= at.Now; t += int64(at.Every) {
			due.repeated, due.olderBy = t, int64(at.Every)
			g.addRepeat(b, t, due.olderBy)
		}
	}
	g.addMarkers(b, due.ended)
	return due
}

// AddDeletion ends all series, and adds their stale markers to a batch. If that is not stored, they stay due, unless they are
// pushed until then.
func (g *Group) AddDeletion(b *exposition.Batch, arrived int64, at Timing) Due {
	t := at.Every.timestamp(g.Hash, moment{arrived: arrived, now: at.Now}, g.newest)
	g.endAll(t)
	g.unconfirmed = nil
	g.addMarkers(b, t)
	return Due{ended: t}
}

// AddRepeat adds the current values under a timestamp.
func (g *Group) AddRepeat(b *exposition.Batch, t int64) { g.addRepeat(b, t, anyAge) }

// anyAge makes a repeat include series whose newest samples are later, because a clock was ahead.
const anyAge = math.MinInt64

// addRepeat is AddRepeat for the series whose newest samples are at least olderBy before t.
func (g *Group) addRepeat(b *exposition.Batch, t, olderBy int64) {
	g.opts.Overlaps.markSuperseded(g)
	if g.state == Packed && t-g.packed.stored >= olderBy {
		b.AddColumn(g.packed.column, g.packed.values, t)
	}
	for _, m := range g.members {
		if m.repeated() && t-m.stored >= olderBy {
			addSample(b, m.series, t, m.value, m.native)
		}
	}
}

func (m *member) repeated() bool { return m.ends == 0 && !m.superseded }

// addMarkers adds the stale markers up to a time, except for series that other groups continue.
func (g *Group) addMarkers(b *exposition.Batch, until int64) {
	if !g.hasEnded(until) {
		return
	}
	addEnd := g.endMarker(b)
	for _, m := range g.members {
		if m.ends != 0 && m.ends <= until {
			addEnd(m, m.ends)
		}
	}
}

func (g *Group) setEnd(m *member, t int64) {
	m.ends = t
	if g.nextEnd == 0 || t < g.nextEnd {
		g.nextEnd = t
	}
}

func (g *Group) endAll(t int64) {
	g.open()
	for _, m := range g.members {
		g.setEnd(m, t)
		m.leftOut = false
	}
	g.newest, g.whole, g.continuing, g.holdsChanged = t, t, nil, true
	g.forgetSharing()
	g.register()
}

// Finish records that what was due has been stored.
func (g *Group) Finish(due Due) {
	if due.repeated != 0 {
		if g.state == Packed && due.repeated-g.packed.stored >= due.olderBy {
			g.packed.stored = due.repeated
		}
		for _, m := range g.members {
			if m.repeated() && due.repeated-m.stored >= due.olderBy {
				m.stored = due.repeated
			}
		}
		g.newest, g.whole, g.storedView = max(g.newest, due.repeated), max(g.whole, due.repeated), nil
	}
	if g.hasEnded(due.ended) {
		g.removeEnded(func(m *member) bool { return m.ends <= due.ended })
	}
}

// removeEnded takes out the members whose markers have been stored.
func (g *Group) removeEnded(hasEnded func(*member) bool) {
	g.nextEnd = 0
	removed := g.remove(func(m *member) bool {
		switch {
		case m.ends == 0:
			return false
		case !hasEnded(m):
			g.setEnd(m, m.ends)
			return false
		case m.leftOut:
			g.rememberEnd(m)
		}
		return true
	})
	if g.nextEnd == 0 { // Only one process is left.
		g.returns = 0
	}
	g.unsaved = g.unsaved || removed > 0 || g.turns() != g.listedTurns
	if removed == 0 {
		return
	}

	g.forgetShapes(func(s *shape) bool { return s.joining() > 0 })
	g.pruneFamilies()
	g.register()
}
