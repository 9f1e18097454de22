package alertmanager

import (
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

// leftoverTimeout is how long a new leader takes to commit the entries of its predecessor.
const leftoverTimeout = time.Second

// liveness follows the dispatcher's signs of life.
type liveness struct {
	seen state.Dispatcher
	// since is the time from which takeoverTimeout counts.
	since time.Time

	leader  placement.NodeID
	elected time.Time
}

func (l *liveness) observe(d state.Dispatcher, leader placement.NodeID, now time.Time) {
	if leader != l.leader {
		l.leader, l.elected = leader, now
	}
	if d == l.seen {
		return
	}

	// A new leader also commits the last step of a dispatcher that has died with the old one. Such a step only earns the time
	// for another, or else the election and the takeover would add up.
	mayBeLeftOver := d.Term == l.seen.Term && d.Node == l.seen.Node && now.Sub(l.elected) < leftoverTimeout
	l.seen = d
	if !mayBeLeftOver {
		l.since = now
	} else if extended := now.Add(minStepTimeout - takeoverTimeout); extended.After(l.since) {
		l.since = extended
	}
}
