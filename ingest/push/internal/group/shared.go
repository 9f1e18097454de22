package group

import (
	"maps"
	"slices"

	"github.com/barograph-db/barograph/storage/series"
)

// When several processes share a group, each push leaves out the series of the others. A process that pauses for an interval
// after each push, as Flink does, is then a little late each time. So such a group waits for two intervals.

// lifetime returns how long a series lasts after a push has left it out.
func (g *Group) lifetime(every Schedule) int64 {
	if g.shared {
		return 2 * int64(every)
	}
	return int64(every)
}

// bringsBack reports whether a push has a series that was left out, and would still continue in a shared group.
func (g *Group) bringsBack(p *Push, every Schedule) bool {
	return slices.ContainsFunc(p.shape.members, func(m *member) bool {
		if m.stored != 0 || len(g.recentlyEnded) == 0 {
			return m.leftOut
		}
		end, ended := g.recentlyEnded[m.id()]
		return ended && p.t < end+int64(every)
	})
}

// becomeShared also gives the second interval to the series that are already left out.
func (g *Group) becomeShared(every Schedule) {
	g.shared, g.recentlyEnded = true, nil
	for _, m := range g.members {
		if m.leftOut {
			m.ends += int64(every)
			g.unsaved, g.holdsChanged = true, true
		}
	}
}

// rememberEnd records that a series that was left out has ended.
func (g *Group) rememberEnd(m *member) {
	if g.shared {
		return
	}
	if g.recentlyEnded == nil {
		g.recentlyEnded = map[series.Fingerprint]int64{}
	}
	g.recentlyEnded[m.id()] = m.ends
}

// forgetEnds forgets the series that have ended more than an interval ago.
func (g *Group) forgetEnds(at Timing) {
	maps.DeleteFunc(g.recentlyEnded, func(_ series.Fingerprint, end int64) bool { return end+int64(at.Every) <= at.Now })
	if len(g.recentlyEnded) == 0 {
		g.recentlyEnded = nil
	}
}
