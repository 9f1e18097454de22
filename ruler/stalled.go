package ruler

import (
	"time"

	"github.com/barograph-db/barograph/ruler/ledger"
)

// Stalled reports whether the cluster has stopped evaluating rules, as far as this node knows.
func (r *Ruler) Stalled() bool {
	// The ledger of a node that has just started still ends before the outage.
	if time.Since(r.created) < silent {
		return false
	}
	view, _ := r.opts.Ledger.View()
	return noProgress(r.opts.Clock.Now().UnixMilli(), view, func(g *ledger.Group) (time.Duration, bool) {
		p := r.parse(g)
		if p.err != nil {
			return 0, false
		}
		return p.group.Interval, true
	})
}

// noProgress reports whether the leader's heartbeats have stopped, or no group at all was evaluated in a time in which one should have
// been. The wait for senders after an outage does not count. intervalOf returns false for an invalid group.
func noProgress(now int64, v *ledger.View, intervalOf func(*ledger.Group) (time.Duration, bool)) bool {
	lived := v.Lived(now + setBack.Milliseconds())
	if lived != 0 && now-lived > silent.Milliseconds() {
		return true
	}
	if v.Waiting() != nil {
		return false
	}

	progress := int64(0)
	for _, o := range v.Outages {
		progress = max(progress, o.Over)
	}
	for _, g := range v.Groups {
		progress = max(progress, g.Since, g.Began)
	}

	for _, g := range v.Groups {
		interval, valid := intervalOf(g)
		if !valid || g.Paused || g.Since == 0 {
			continue
		}
		// The ledger learns of an evaluation only at its end, so two of them may pass.
		took := time.Duration(g.Seconds * float64(time.Second))
		if now-progress > (interval + 2*took + silent).Milliseconds() {
			return true
		}
	}
	return false
}
