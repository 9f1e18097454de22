package repair

import (
	"math"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
)

// Backlog is the remaining work for the known gaps.
type Backlog struct {
	Gaps int
	// Days is the total length of these gaps, without the finished part of the gap that is being repaired. Samples that
	// another node has discarded count once this node has asked for their time range.
	Days float64
}

// hand is the progress of the gap that is being repaired, in days.
type hand struct {
	all, left float64
	own       bool // It was found by this node.
}

// Backlog returns how much there is to repair.
func (r *Repairer) Backlog() Backlog {
	now := r.opts.Clock.Now()
	kept := r.opts.Store.KeptFrom(now)
	r.mu.Lock()
	defer r.mu.Unlock()
	l := Backlog{Gaps: len(r.mu.state.Gaps) + r.mu.tellers, Days: r.mu.hand.left}
	for _, g := range r.mu.state.Gaps {
		l.Days += days(reach(g.From, g.To, kept, now))
	}
	if r.mu.hand.own {
		l.Days -= r.mu.hand.all
	}
	l.Days = max(l.Days, 0)
	return l
}

// reach returns the time range that is compared for a gap.
func reach(from, to, kept int64, now time.Time) (mint, maxt int64) {
	if to == math.MaxInt64 {
		to = now.Add(young).UnixMilli()
	}
	return max(from, kept), to
}

func days(mint, maxt int64) float64 {
	return max(float64(maxt-mint+1), 0) / float64(dayMillis)
}

// take records that the repair of a gap has started. giveBack records its end.
func (r *Repairer) take(t task, mint, maxt int64) (giveBack func()) {
	set := func(h hand) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.mu.hand = h
	}
	all := days(mint, maxt)
	set(hand{all: all, left: all, own: t.teller == placement.NodeID{}})
	return func() { set(hand{}) }
}

// come records the progress: everything before mint is left, and a part of the days from mint to maxt.
func (r *Repairer) come(gap, mint, maxt int64, share float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.hand.left = days(gap, maxt) - share*days(mint, maxt)
}
