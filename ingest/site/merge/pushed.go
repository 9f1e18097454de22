package merge

import (
	"cmp"

	"github.com/barograph-db/barograph/storage/series"
)

// pushReplay merges two histories of a pushed series, by replaying the pushes of both sites as one gateway would have seen them.
//
// A repeat is outdated if the last push before it has another value. The loser's outdated repeats are dropped. The winner's get the
// right value, so that the series has no hole, unless the push is so recent that no repeat was due.
//
// The winner's stale markers end the series until its next push. The loser's stay only if the winner did not continue the series,
// since a group expires at a site that its pushes don't reach. If the winner was down, they end its repeats instead.
type pushReplay struct {
	grids         grids
	winner, loser history
	restores      bool // see class
	partial       bool // The loser may have copied outdated repeats whose value neither history reaches back to.
	fills         bool // The loser's history fills a Hole.

	push  *series.Sample // the last real push, if one is known
	value *series.Sample // what a gateway would repeat
	ended bool
	// missedEnd is the stale marker after the last push, if it fills a hole.
	missedEnd *series.Sample
	inferred  bool // A sample on the grid was taken for a push.
}

func (r *pushReplay) merge() history {
	merged := make(history, 0, max(len(r.winner), len(r.loser)))
	for w, l := range zip(r.winner, r.loser) {
		if s := r.next(w, l); s != nil {
			merged = append(merged, *s)
			merged[len(merged)-1].T = cmp.Or(w, l).T
		}
	}
	return merged
}

// next returns the merged value for the samples of one timestamp, or nil if there is none.
func (r *pushReplay) next(w, l *series.Sample) *series.Sample {
	if push := resolve(r.asPush(w), r.asPush(l)); push != nil {
		r.push, r.value, r.ended, r.missedEnd = push, push, false, nil
		return push
	}
	if r.fills && l != nil && l.Stale() {
		r.missedEnd = l
		return l
	}
	if r.missedEnd != nil && (w == nil || !w.Stale()) {
		return nil
	}
	if w == nil {
		return r.nextOfLoser(l)
	}

	r.ended = w.Stale()
	if r.ended {
		return w
	}
	r.value = cmp.Or(r.value, w)
	if sameValue(w, r.value) || sameValue(l, r.value) || r.grids.repeatIsDue(r.push, w.T) {
		return r.value
	}
	return nil
}

// nextOfLoser is next for a repeat or stale marker at a time at which the winner has no sample.
func (r *pushReplay) nextOfLoser(l *series.Sample) *series.Sample {
	// The first repeat comes less than two intervals after a push.
	maxSilence := 2 * r.grids.longestInterval()

	if l.Stale() {
		if len(r.winner.within(series.Span{Mint: l.T, Maxt: l.T + maxSilence})) > 0 {
			return nil
		}
		return l
	}

	// A restore sends the newest day first, so the push behind its first repeats may be yet to come.
	if r.restores && (r.push == nil || r.push.T < r.loser[0].T) {
		if len(r.winner.within(series.Span{Mint: l.T - maxSilence, Maxt: l.T})) == 0 {
			return l
		}
	}

	r.value = cmp.Or(r.value, l)
	if r.ended || !sameValue(l, r.value) {
		return nil
	}
	return l
}

// asPush returns s if it is a real push, and otherwise nil.
func (r *pushReplay) asPush(s *series.Sample) *series.Sample {
	switch {
	case s == nil || s.Stale():
		return nil
	case r.grids.intervalAt(s.T) == 0:
		return s
	case r.value == nil || sameValue(s, r.value):
		return nil
	case len(r.loser) > 0 && s == &r.loser[0]: // It may repeat a value of any age.
		return nil
	case r.partial && !r.winner.contains(s): // Likewise.
		return nil
	}

	// A new value on the grid stands for a push that this site has yet to copy, or it was pushed to a release before 0.5.0.
	// The sample's own history is searched first, since it nearly always has the value just before.
	own, other := r.winner, r.loser
	if !own.contains(s) {
		own, other = other, own
	}
	if own.hadValue(s) || other.hadValue(s) {
		return nil
	}
	r.inferred = true
	return s
}

// repeatIsDue reports whether a gateway would repeat a push at t, which is on a grid. A nil push was long ago.
func (gs grids) repeatIsDue(push *series.Sample, t int64) bool {
	return push == nil || t-push.T >= gs.intervalAt(t)
}

// tail describes a series whose last push in the merged span is new to this site, which may have repeated an outdated value
// ever since.
type tail struct {
	push, outdated series.Sample
	wins           bool
}

// correctTail corrects the next samples after the merged span. It removes the tail when it finds the end of the repeats.
func (e *edit) correctTail(own history) {
	t := e.tail
	for i := range own {
		s := &own[i]
		onGrid := e.grids.intervalAt(s.T) != 0
		switch {
		case s.Stale() || onGrid && sameValue(s, &t.push):
			e.keep(s.T)
		case !onGrid || !sameValue(s, &t.outdated):
			e.tail = nil
			return
		case t.wins && e.grids.repeatIsDue(&t.push, s.T):
			e.correct(s.T, &t.push)
		default:
			e.correct(s.T, nil)
		}
	}
}
