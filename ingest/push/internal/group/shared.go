package group

import (
	"maps"
	"slices"

	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/series"
)

// When several processes share a group (process.go), each push leaves out the series of the others. A process that pauses for an interval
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

// turnsAfter is the number of pushes in a row that bring back a series when processes take turns. A process that only interrupts
// another once gets no further than one.
const turnsAfter = 2

// takesTurns reports whether the next push can be expected to bring back what the last one has left out. Only then may the list
// omit those ends, which a load finds again by the timestamps.
func (g *Group) takesTurns() bool { return g.returns == turnsAfter }

// turns returns what the list should say about the group's processes.
func (g *Group) turns() grouping.Turns {
	switch {
	case !g.takesTurns() || !g.opts.ListsTurns():
		return grouping.NoTurns
	case g.posted:
		return grouping.TurnsWithPost
	}
	return grouping.TurnsByPut
}

// resumeTurns takes over what a saved list says about the group's processes.
func (g *Group) resumeTurns(listed grouping.Turns) {
	g.listedTurns = listed
	if listed != grouping.NoTurns {
		g.shared, g.returns, g.posted = true, turnsAfter, listed == grouping.TurnsWithPost
	}
}

// leaveOutEarlier gives an end to the loaded series that a later push has left out, which the list omits while processes take
// turns. Such a series is older than the last push. After a POST, it must also be older than another of its family.
func (g *Group) leaveOutEarlier(end int64) {
	newest := map[*family]int64{}
	for _, m := range g.members {
		if m.ends == 0 {
			newest[m.family] = max(newest[m.family], m.stored)
		}
	}
	for _, m := range g.members {
		isEarlier := m.stored < g.pushed && (!g.posted || m.stored < newest[m.family])
		if m.ends == 0 && !m.family.own() && isEarlier {
			g.setEnd(m, end)
			m.leftOut = true
		}
	}
}

// noteReturns learns from a push whether the group is shared. It must come before the push changes the members.
func (g *Group) noteReturns(p *Push, every Schedule) {
	if g.takesTurns() {
		return
	}
	if !g.bringsBack(p, every) {
		g.returns = 0
		return
	}

	g.returns++
	for _, m := range g.members {
		if m.leftOut && !g.shared { // It gets the second interval too.
			m.ends += int64(every)
		}
		if m.leftOut && g.takesTurns() {
			g.unsaved, g.holdsChanged = true, true
		}
	}
	g.shared, g.recentlyEnded = true, nil
}

func (g *Group) forgetSharing() { g.shared, g.returns, g.recentlyEnded = false, 0, nil }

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
