package ruler

import (
	"cmp"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ruler/arrival"
	"github.com/barograph-db/barograph/ruler/ledger"
)

// A request has series of many shards. So while some shards have no write quorum, senders fall behind with all their series, although
// Raft may have a leader and most nodes work. That is a partial outage. It begins in the state that others reach only if their
// backlog is slow (backlog.go): no alert resolves, and the rules that missing series can't trigger go on firing.
//
//	quorum lost          recorded                      quorum is back            the backlog has arrived
//	   Begin ─── 30 s ─── Resumed, End ─── nothing changes ─── End is moved here ─────────── Over
//
// End stays behind while the quorum is missing, because no alert is evaluated for a time before it.

// minPartialOutage is how long shards must lack a write quorum.
const minPartialOutage = 30 * time.Second

// partialOutage returns the outage to record if shards have lost or regained their write quorum, or nil.
func partialOutage(now int64, v *ledger.View, a arrival.Report) *ledger.Outage {
	gap, waiting := a.NoQuorum, v.Waiting()
	if waiting != nil && waiting.Partial {
		if gap.Ongoing || gap.To <= waiting.End || gap.To > now {
			return nil
		}
		ended := *waiting
		ended.End = gap.To
		return &ended
	}

	// Nodes that have never seen a quorum may just be forming their cluster.
	if gap.From == 0 && !gap.Ongoing || v.Alive.At == 0 {
		return nil
	}
	from := cmp.Or(gap.From, a.Since)
	if gap.Ongoing && slices.ContainsFunc(v.Outages, func(o ledger.Outage) bool { return o.Partial && o.End-from >= minPartialOutage.Milliseconds() }) {
		return nil // An explicit grace period has ended the wait.
	}
	unrecorded := gap.To - max(from, lastEnd(v.Outages))
	isRecent := gap.To <= now && now-gap.To < maxPause.Milliseconds()
	if unrecorded < minPartialOutage.Milliseconds() || !isRecent {
		return nil
	}

	// Writes begin to fail some seconds before gossip notices a death.
	o := &ledger.Outage{Begin: from - signs.Milliseconds(), End: gap.To, Resumed: now, Partial: true}
	if waiting != nil { // Its backlog is still to arrive too.
		o.Begin = min(o.Begin, waiting.Begin)
		o.Promotion = waiting.Promotion
	}
	return o
}
