package group

import (
	"errors"
	"slices"

	"github.com/barograph-db/barograph/ingest/exposition"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/storage/frame"
)

// ErrOvertaken rejects a push that has waited while another node stored newer samples of its group.
var ErrOvertaken = errors.New("the group had another owner while the push was waiting")

// lateAfter is the wait after which the sender of a push may have given up and sent a newer one, in milliseconds.
const lateAfter = 1000

// Overtaken reports whether storing a push could put older values after newer ones. If it has not waited, newer samples only
// mean that another node's clock is ahead.
func (g *Group) Overtaken(p *Push, now int64) bool {
	return g.foreign > p.Arrived && now-p.Arrived >= lateAfter
}

// CanStageMore reports whether another ordinary push may be stored together with the staged ones.
func (g *Group) CanStageMore() bool {
	return !slices.ContainsFunc(g.staged, func(p *Push) bool { return p.provisional || p.Imported != nil })
}

// Stage gives a push that was read its timestamp, after those of the other staged pushes.
func (g *Group) Stage(p *Push, now int64, every Schedule) {
	p.provisional = !p.isRefused() && (p.covers != nil || g.state == Open && len(g.members) == 0)
	if p.covers != nil {
		g.replaceMembers(p)
	}
	if p.joining > 0 {
		g.members = slices.Grow(g.members, p.joining)
		for _, m := range p.shape.members {
			if !m.joined {
				g.join(m)
			}
		}
	}
	if g.state != Packed && !p.isRefused() {
		p.replaced = g.findReplaced(p.shape)
	}

	newest, pushed, failed := g.newest, g.pushed, g.failed
	if n := len(g.staged); n > 0 {
		newest, pushed, failed = g.staged[n-1].t, g.staged[n-1].pushed, g.staged[n-1].failed
	}
	p.t = every.timestamp(g.Hash, moment{arrived: p.Arrived, now: now}, newest)
	if g.opts.MarkPuts {
		p.t = g.withMethod(p.t, p.Replaces, every)
	}
	switch {
	case p.isRefused():
		p.pushed, p.failed, p.refusal.t = pushed, p.t, p.t
	case p.Imported != nil:
		p.pushed, p.failed = p.Imported.Pushed, max(failed, p.Imported.Failed)
	default:
		p.pushed, p.failed = p.t, failed
	}

	for rule, n := range p.shape.dropped {
		if rule != relabeling.Kept {
			g.view.rules.Count(rule, n)
		}
	}
	p.shape.used = now
	g.staged = append(g.staged, p)
}

// Claim makes other groups stop repeating the series of the staged pushes. It comes before these are stored, since such repeats
// would get later timestamps.
func (g *Group) Claim() {
	g.register()
	for _, p := range g.staged {
		if !p.isRefused() {
			p.claimed = g.opts.Overlaps.claim(g, p.shape.members, p.t)
		}
	}
}

// AddPush adds the samples, the stale markers and the new metadata of a staged push to a batch.
func (g *Group) AddPush(b *exposition.Batch, p *Push) {
	g.addSamples(b, p, true)
	g.addReplaced(b, p)
	b.AddMetadata(p.shape.metadata...)
}

// addSamples adds the samples of a staged push. Without all, it leaves out series that the group has never stored.
func (g *Group) addSamples(b *exposition.Batch, p *Push, all bool) {
	if g.state == Packed {
		b.AddColumn(g.packed.column, p.columnValues(), p.t)
		return
	}
	for i, m := range p.shape.members {
		if all || m.stored != 0 {
			v, n := p.value(p.shape.sources[i])
			addSample(b, m.series, p.t, v, n)
		}
	}
}

func addSample(b *exposition.Batch, s *exposition.Series, t int64, v float64, n *native) {
	if n != nil {
		b.AddHistogram(s, t, 0, n.h, n.fh)
		return
	}
	b.Add(s, t, v)
}

// Commit applies the staged pushes that were stored, in their order, and takes back the others.
func (g *Group) Commit(every Schedule) {
	var unsent []frame.Metadata
	anyFailed := false
	for _, p := range g.staged {
		if p.Outcome == Stored {
			g.apply(p, every)
		} else {
			unsent, anyFailed = append(unsent, p.shape.metadata...), true
		}
	}

	if anyFailed {
		g.reader = nil
		for _, p := range slices.Backward(g.staged) {
			if p.Outcome != Stored {
				g.opts.Overlaps.unclaim(g, p.claimed, p.t)
				p.shape.metadata = unsent // A text has only the metadata that those before it lacked.
			}
		}
		for _, p := range g.staged {
			if p.Outcome != Stored {
				g.takeBack(p)
			}
		}
		g.remove(func(m *member) bool { return m.stored == 0 })
	}
	holdsChanged := g.holdsChanged
	g.removeReplaced()

	if holdsChanged { // Series that had an end may be back.
		g.register()
		for _, p := range g.staged {
			if p.Outcome == Stored && !p.isRefused() {
				g.opts.Overlaps.claim(g, p.shape.members, p.t)
			}
		}
	}
	if p := g.staged[0]; p.provisional && p.Outcome != Stored {
		g.keepPattern(p)
	}
	clear(g.staged)
	g.staged = g.staged[:0]
}

// apply makes a stored push part of the group.
func (g *Group) apply(p *Push, every Schedule) {
	s := p.shape
	g.pushed, g.failed, g.newest, g.foreign = p.pushed, p.failed, p.t, 0
	g.refusal = p.refusal
	if p.covers != nil {
		g.outdated = false
	}
	s.metadata = nil

	if !p.isRefused() {
		g.noteReturns(p, every)
	}
	g.setValues(p)
	for _, m := range p.replaced {
		m.ends, m.leftOut, g.unsaved = p.t, false, true
	}
	if g.state == Packed {
		g.packed.pushed = p.pushed
	} else {
		g.leaveOutOthers(s, p.t+g.lifetime(every))
		for _, part := range s.families {
			if !part.family.own() {
				part.family.pushed = p.pushed
			}
		}
	}

	// The families that a POST lacks, and all after a refused push, still need their repeats.
	if g.state == Packed || len(g.continuing) == len(s.families) {
		g.whole = p.t
	}
	if !p.isRefused() {
		g.countAlike(s)
		g.posted = !s.replaces || g.posted && g.takesTurns()
	}
	g.unsaved = g.unsaved || g.turns() != g.listedTurns
	p.NeedsList = g.unsaved
}

// setValues gives the members of a push its values, and marks them.
func (g *Group) setValues(p *Push) {
	if g.state == Packed {
		copy(g.packed.values, p.columnValues())
		g.packed.stored = p.t
		return
	}

	g.marks++
	for i, m := range p.shape.members {
		if m.stored == 0 && p.covers == nil {
			g.unsaved = true
		}
		if !g.stays(m) {
			g.unsaved, g.holdsChanged = true, true
		}
		m.value, m.native = p.value(p.shape.sources[i])
		m.stored, m.ends, m.leftOut, m.mark = p.t, 0, false, g.marks
	}
}

// leaveOutOthers gives an end to the members that a push replaces but lacks. The members of the push are marked. It looks only at
// members without an end, which in a shared group are those of the previous push.
func (g *Group) leaveOutOthers(s *shape, end int64) {
	leaveOut := func(members []*member) {
		for _, m := range members {
			if m.mark == g.marks || m.ends != 0 {
				continue
			}
			g.setEnd(m, end)
			m.leftOut = true
			if !g.stays(m) {
				g.unsaved, g.holdsChanged = true, true
			}
		}
	}

	continuing := g.continuingMembers()
	if s.replaces {
		for _, members := range continuing {
			leaveOut(members)
		}
		clear(continuing)
	}
	for _, part := range s.families {
		leaveOut(continuing[part.family])
		continuing[part.family] = part.members
	}
}

// takeBack handles a push that was not stored.
func (g *Group) takeBack(p *Push) {
	if p.provisional {
		// The group has no values to lose. It keeps these members, so that it can be packed with their pattern.
		g.setValues(p)
		g.outdated, g.acked = true, 0
	} else if p.Outcome == Unconfirmed && !p.isRefused() {
		g.keepUnconfirmed(p)
	}
}

// keepPattern packs a group after its provisional push has failed. The next push is then cheap, but finds it outdated.
func (g *Group) keepPattern(p *Push) {
	g.last = p.shape
	g.pack()
	if p.covers != nil && p.Outcome == Unconfirmed {
		p.column = p.column[:0]
		g.keepUnconfirmed(p)
	}
}

// Acknowledge records that pushes have been answered with success.
func (g *Group) Acknowledge(now int64) {
	g.acked = now
	g.Shrink(now)
}
