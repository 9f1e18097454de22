package group

import (
	"slices"

	"github.com/barograph-db/barograph/ingest/exposition"
)

// A push does not say who has sent it. But the processes that share a group have no series in common, whereas one that replaces
// its own push keeps some. So pushes with a common series count as those of one process, and what a process leaves out of its own
// series ends at once, as in a Pushgateway. What it leaves out of the series of others gets a lifetime (shared.go).

// process identifies a sender within its group.
type process uint32

const (
	unknownProcess process = iota
	// loadedProcess has the series of a group that was not shared when it was loaded. Several processes may have posted them, so
	// no push joins it: that would make them end each other's series for good.
	loadedProcess
)

func (g *Group) newProcess() process {
	g.lastProcess = max(g.lastProcess, loadedProcess) + 1
	return g.lastProcess
}

// identifies reports whether a member shows who has sent a text. Relabeling may store the series of several processes as one,
// which then counts only for the one that was parsed last.
func (s *shape) identifies(m *member) bool { return !m.family.own() && m.pushedSince <= s.built }

// findReplaced gives the members of a push to its process, and returns the other members of that process that the push replaces.
func (g *Group) findReplaced(s *shape) (replaced []*member) {
	sender, former, gains := g.takeOver(s)
	if gains {
		for _, other := range g.shapes.all {
			if other.settledFor == sender {
				other.settledFor = unknownProcess
			}
		}
	}
	if s.settledFor == sender {
		return nil
	}

	inherits := former[loadedProcess] || g.heirs[sender]
	for p := range former {
		inherits = inherits || g.heirs[p]
	}
	families := make(map[*family]bool, len(s.families))
	for _, part := range s.families {
		families[part.family] = true
	}

	g.markAll(s.members)
	anyLoaded := false
	for _, m := range g.members {
		isLoaded := m.process == loadedProcess
		anyLoaded = anyLoaded || isLoaded
		if !isLoaded && former[m.process] {
			m.process = sender
		}
		isSenders := m.process == sender || isLoaded && inherits
		if isSenders && m.mark != g.marks && (s.replaces || families[m.family]) {
			replaced = append(replaced, m)
		}
	}

	switch {
	case !anyLoaded:
		g.heirs = nil
	case inherits && g.heirs == nil:
		g.heirs = map[process]bool{sender: true}
	case inherits:
		g.heirs[sender] = true
	}
	if len(replaced) == 0 {
		s.settledFor = sender
	}
	return replaced
}

// takeOver gives the members of a text to one process. former are the others that some of them had, and gains reports whether
// the process had members before, and now has more.
func (g *Group) takeOver(s *shape) (sender process, former map[process]bool, gains bool) {
	known := slices.IndexFunc(s.members, func(m *member) bool { return m.process > loadedProcess && s.identifies(m) })
	if known >= 0 {
		sender = s.members[known].process
	} else {
		sender = g.newProcess()
		s.settledFor = sender // It has nothing else, unless it takes over loaded series.
	}

	for _, m := range s.members {
		if m.process == sender || !s.identifies(m) {
			continue
		}
		if m.process != unknownProcess {
			if former == nil {
				former = map[process]bool{}
			}
			former[m.process], s.settledFor = true, unknownProcess
		}
		m.process, gains = sender, known >= 0
	}
	return sender, former, gains
}

// addReplaced adds the stale markers of the series that a staged push replaces.
func (g *Group) addReplaced(b *exposition.Batch, p *Push) {
	if len(p.replaced) == 0 {
		return
	}
	addEnd := g.endMarker(b)
	for _, m := range p.replaced {
		addEnd(m, p.t)
	}
}

// removeReplaced takes out the members that the stored pushes have ended, unless a later one has brought them back.
func (g *Group) removeReplaced() {
	var ended []*member
	for _, p := range g.staged {
		for _, m := range p.replaced {
			if p.Outcome == Stored && m.ends == p.t {
				ended = append(ended, m)
			}
		}
	}
	if len(ended) > 0 {
		g.markAll(ended)
		g.removeEnded(func(m *member) bool { return m.mark == g.marks })
	}
}

// guessProcesses finds the processes of the members that a load has left without one.
func (g *Group) guessProcesses(every Schedule) {
	isUnknown := func(m *member) bool { return m.process == unknownProcess && !m.family.own() }
	if !slices.ContainsFunc(g.members, isUnknown) {
		return
	}
	for _, s := range g.shapes.all {
		s.settledFor = unknownProcess
	}

	// While lists can't say that processes take turns, any group may be a shared one.
	isUnshared := g.opts.ListsTurns() && !g.takesTurns() && !slices.ContainsFunc(g.members, func(m *member) bool { return m.leftOut })
	if isUnshared {
		g.heirs = nil
		for _, m := range g.members {
			if !m.family.own() {
				m.process = loadedProcess
			}
		}
		return
	}

	// The series of one push have its timestamp, until they are repeated together with those of others.
	byTime := map[int64]process{}
	for _, m := range g.members {
		if !isUnknown(m) || every.isRepeat(g.Hash, m.stored) {
			continue
		}
		if byTime[m.stored] == unknownProcess {
			byTime[m.stored] = g.newProcess()
		}
		m.process = byTime[m.stored]
	}
}
