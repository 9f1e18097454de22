package merge

import (
	"cmp"
	"slices"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// LateResults is how far before a fork both sites may have rule results of their own, in milliseconds. Rules are evaluated some
// seconds late, or with a query offset.
const LateResults = margin

// edit turns this site's history of a series into the merged one.
type edit struct {
	corrections chunk.Corrections // without fingerprints
	additions   history
	tail        *tail // nil unless later samples may need corrections
	// tentative says that older samples of this site might change the decision.
	tentative bool

	grids      grids
	extendable bool // The last correction can grow without affecting a sample that stays.
}

// decider merges single series within a span. It does no I/O.
type decider struct {
	fork    Fork
	span    series.Span
	outages []series.Span // of the winner
	hole    *Hole         // nil unless only gaps are filled
}

// decide returns the edit for a series. theirs lies within the span, while own also has the samples around it.
func (d decider) decide(c class, own, theirs history) *edit {
	e := &edit{grids: c.repeats}
	var merged history
	switch {
	case c.repeats != nil:
		if d.hole != nil && d.hole.Running && c.expires {
			e.tentative = slices.ContainsFunc(theirs, series.Sample.Stale) // The missed push may be long ago.
			theirs = withoutExpiries(c.repeats, own, theirs, d.hole.Outage.Mint)
		}
		if d.hole != nil {
			theirs = missedPushes(c.repeats, own, theirs)
		}
		own = own.before(d.span.Maxt + 1)
		r := d.newReplay(c, own, theirs)
		merged = r.merge()
		e.tail = d.tailAfter(cmp.Or(r.missedEnd, r.push), own)
		e.tentative = e.tentative || r.inferred || len(own.before(d.span.Mint)) < 2 // A single sample may be a stale marker.
	case d.hole != nil && d.hole.Running:
		if c.rule != nil {
			theirs = sharedResults(c.rule, own, theirs)
		}
		merged = fillFailedScrapes(own, theirs)
	case d.hole != nil:
		merged = fillGaps(own, theirs)
	default:
		since := d.fork.Since
		if c.rule != nil {
			since -= LateResults
		}
		merged = slices.Concat(union(own.before(since), theirs.before(since)), d.mergeExclusive(c, own, theirs).from(since))
	}

	for have, want := range zip(own.within(d.span), merged.within(d.span)) {
		switch {
		case have == nil:
			e.additions = append(e.additions, *want)
		case sameValue(have, want):
			e.keep(have.T)
		case want != nil && have.Stale() && c.repeats == nil && d.hole != nil: // Storage prefers the value, so no pause is needed.
			e.additions = append(e.additions, *want)
		case want != nil && theirs.contains(want):
			// One correction can erase a whole run, while each new value would need its own.
			e.correct(have.T, nil)
			e.additions = append(e.additions, *want)
		default:
			e.correct(have.T, want)
		}
	}
	return e
}

func (d decider) newReplay(c class, own, theirs history) *pushReplay {
	r := &pushReplay{grids: c.repeats, winner: own, loser: theirs, restores: c.restores, partial: d.forkIsOld() && !d.fork.imported}
	r.fills = d.hole != nil
	if !d.fork.Wins {
		// Earlier times have been merged, so this site's samples stand for the winner's.
		r.winner, r.loser = slices.Concat(own.before(d.span.Mint), theirs), own
	}
	return r
}

// tailAfter returns the tail that follows the last push of the span, or nil if this site's later repeats are not affected.
func (d decider) tailAfter(push *series.Sample, own history) *tail {
	if push == nil || own.contains(push) {
		return nil
	}

	for _, last := range slices.Backward(own) {
		if sameValue(&last, push) {
			break
		}
		if !last.Stale() {
			return &tail{push: *push, outdated: last, wins: d.fork.Wins && !push.Stale()}
		}
	}
	return nil
}

// mergeExclusive merges a series that may be the result of a rule, or come from an HA pair.
func (d decider) mergeExclusive(c class, own, theirs history) history {
	// In a pass, the loser sees only the winner's samples in the span. The winner must not use more, or they would disagree.
	known := series.Always()
	if !d.fork.imported {
		known, own = d.span, own.within(d.span)
	}
	g := gapFill{winner: own, loser: theirs, known: known}
	if !d.fork.Wins {
		g.winner, g.loser = theirs, own
	}

	// A sender may write series with the name of a rule, but not with its timestamps.
	evaluated := func(s series.Sample) bool { return c.rule.grids.intervalAt(s.T) != 0 }
	switch {
	case c.rule != nil && (slices.ContainsFunc(own, evaluated) || slices.ContainsFunc(theirs, evaluated)):
		g.spacing = func(t int64) int64 { return cmp.Or(c.rule.grids.intervalAt(t), c.rule.grids.longestInterval()) }
		if d.fork.Other.known() {
			g.excluded = func(t int64) bool {
				return t >= c.rule.since && !slices.ContainsFunc(d.outages, series.Span{Mint: t, Maxt: t}.Overlaps)
			}
		}
	case c.paired:
		spacing := commonSpacing(own, theirs)
		g.spacing = func(int64) int64 { return spacing }
	default:
		return union(own, theirs)
	}
	return g.merge()
}

// keep notes that this site's next sample stays as it is.
func (e *edit) keep(t int64) {
	if e.reaches(t) {
		e.extendable = false
	}
}

// correct gives this site's next sample another value, or erases it if value is nil.
func (e *edit) correct(t int64, value *series.Sample) {
	if last := len(e.corrections) - 1; e.reaches(t) && sameValue(e.corrections[last].Value, value) {
		e.corrections[last].Maxt = t
		return
	}

	if value != nil {
		value = new(*value) // Otherwise it would keep its whole history in memory.
	}
	// With the step of the grid, a correction passes over the real pushes between repeats.
	step := max(1, e.grids.intervalAt(t))
	e.corrections = append(e.corrections, chunk.Correction{Mint: t, Maxt: t, Step: step, Value: value})
	e.extendable = e.grids == nil || step > 1
}

// reaches reports whether the last correction can be extended to a sample at t.
func (e *edit) reaches(t int64) bool {
	if !e.extendable {
		return false
	}
	last := e.corrections[len(e.corrections)-1]
	return (t-last.Mint)%last.Step == 0
}
